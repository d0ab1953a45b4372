import type { VhostAccounts } from '../../../../auth/vhost-accounts.ts'
import type { Random } from '../../../../base/host.ts'
import type { PeerConnection } from '../../../../transport/peer-connection.ts'
import type { SendWindow } from '../../../contract/send-window.ts'
import type { VhostGatewayParts } from '../../connections/vhost-gateway.ts'
import type { VhostPermit } from '../../model/access/vhost-permit.ts'
import type { Actor } from '../../model/types/clients.ts'
import type { VirtualHost } from '../../model/virtual-host.ts'
import type { Refusal } from './refusal.ts'
import type { HandshakeInfo } from './requests.ts'
import type { JmsSettings } from './settings.ts'

/** What the connections of a gateway share. */
export interface JmsParts extends VhostGatewayParts {
  readonly accounts: VhostAccounts
  readonly settings: JmsSettings
  readonly random: Random
}

/** A JMS connection that sends replies. A token identifies a request, for example by its command id. */
export interface ClientPeer<Token> extends PeerConnection {
  readonly isTls: boolean
  /** Sends the replies for these requests, in order. `tokens` is empty for a refused send that expects no reply. */
  answer(tokens: readonly Token[], refusal: Refusal | undefined): void
  fail(error: unknown): void
}

/** What the helper classes need from a JMS client in a virtual host. */
export interface Session extends Actor {
  readonly parts: JmsParts
  readonly peer: PeerConnection
  readonly greeting: HandshakeInfo
  readonly host: VirtualHost
  readonly permit: VhostPermit
  readonly window: SendWindow
  /** Identifies this client in its messages, so that no-local subscriptions can skip them. */
  readonly origin: string
  readonly isEnded: boolean
  /** Converts an error to a refusal for the client, and logs and audits it. */
  refusalOf(error: unknown): Refusal
  /** Logs a request that the broker accepts but ignores. */
  logIgnored(request: string): void
}
