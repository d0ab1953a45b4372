import { raftPeersOf } from './raft-peers.ts'
import type { Host } from '../../base/host.ts'
import { RELEASE } from '../../base/release.ts'
import { endpointOf } from '../../base/written/address.ts'
import { Mesh, type MeshEvents } from '../../replication/raft/links/mesh.ts'
import type { Config } from '../../server/config/settings.ts'
import { isTrusted } from '../master-slave/replication-parts.ts'
import type { SharedParts } from '../../server/system/gateway.ts'
import { listenFor } from '../../server/system/listening.ts'

/** Creates the connections of a member from its settings. */
export function meshOf(
  { budget, config, host, turn }: SharedParts & { readonly host: Host },
  events: MeshEvents,
): Mesh {
  const { values } = config
  const { brokerClusterName, brokerName, dLegerGroup, dLegerSelfId, mappedFileSizeCommitLog } = values
  const shared = {
    brokerClusterName,
    brokerName,
    dLegerGroup,
    mappedFileSizeCommitLog: String(mappedFileSizeCommitLog),
  }
  const instance = host.random.bytes(8).toString('hex')
  return new Mesh({
    ...{ host, turn, events, pool: budget.pool, random: host.random, secret: values.haSecret },
    self: {
      name: dLegerSelfId,
      address: ownAddressOf(values),
      instance,
      shared,
      release: host.release ?? RELEASE,
    },
    isTrusted: (connection) => isTrusted(connection, values),
  })
}

/** @throws MqError portTaken, badSetting */
export function listenForMembers(mesh: Mesh, config: Config): Promise<void> {
  const at = { host: config.bindAddress, port: endpointOf(ownAddressOf(config)).port }
  return listenFor({ what: 'the Raft group', setting: 'dLegerPeers' }, at, () => mesh.listen(at))
}

/** `host:port` of this member for the others. */
export function ownAddressOf(config: Config): string {
  return raftPeersOf(config).get(config.dLegerSelfId) ?? ''
}
