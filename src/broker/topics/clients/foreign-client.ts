import type { Peer } from '../../../base/peer.ts'
import { ClientVersion } from '../../../protocol/frame/client-version.ts'
import { languageNumber } from '../../../protocol/frame/language.ts'
import type { Client } from './consumer-group.ts'

/** What a client of another protocol says about itself. */
export interface ForeignClient extends Pick<Client, 'channel' | 'clientId' | 'user'> {
  readonly peer: Peer
  /** As in RocketMQ's lists of connections: JAVA, GO, NODE_JS ... */
  readonly language: string
  readonly versionText: string
}

/** Describes another protocol's client for RocketMQ's tools. It reports 5.0, as they restrict older versions. */
export function clientOf({ channel, clientId, language, peer, user, versionText }: ForeignClient): Client {
  return {
    clientId,
    channel,
    user,
    versionText,
    connectionId: peer.id,
    address: peer.address,
    language: languageNumber(language),
    version: ClientVersion.V5_0_0,
  }
}
