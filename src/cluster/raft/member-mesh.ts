import { RELEASE } from '../../base/release.ts'
import { endpointOf } from '../../base/written/address.ts'
import { Mesh, type MeshEvents } from '../../replication/raft/links/mesh.ts'
import type { Timing } from '../../replication/raft/timing.ts'
import type { ClusterSettings } from '../cluster-config.ts'
import type { ProcessParts } from '../process-parts.ts'
import { isTrusted } from '../replicas/trust.ts'
import { raftPeersOf } from './raft-peers.ts'

/** Creates a Raft member's connections to the other members from its settings. */
export function meshOf(
  { budget, config, host, turn }: ProcessParts,
  timing: Timing,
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
    ...{ host, turn, timing, events, pool: budget.pool, random: host.random, secret: values.haSecret },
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

/** Opens the port for the other Raft members. @throws MqError portTaken, badSetting */
export function listenForMembers(mesh: Mesh, { config: { values }, setup }: ProcessParts): Promise<void> {
  const at = { host: values.bindAddress, port: endpointOf(ownAddressOf(values)).port }
  return setup.listenFor({ what: 'the Raft group', setting: 'dLegerPeers' }, at, () => mesh.listen(at))
}

/** `host:port` of this member for the others. */
export function ownAddressOf(config: ClusterSettings): string {
  return raftPeersOf(config).get(config.dLegerSelfId) ?? ''
}
