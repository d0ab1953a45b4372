import { type CallTransport, supportsReplicaCalls } from '../../calls/replica-calls.ts'
import { FrameKind } from './frame-link.ts'
import type { Peer } from './peer.ts'

/**
 * The `ReplicaCalls` transport between the members of a Raft group.
 * @param group returns this store's group id; empty if it is in none
 */
export function meshTransport(peers: ReadonlyMap<string, Peer>, group: () => string): CallTransport {
  // A damaged member reports no group id, but is safe to call: it refuses calls from another group.
  const isCallable = ({ isHeard, release, report }: Peer): boolean =>
    isHeard &&
    supportsReplicaCalls(release) &&
    !report?.isDiverged &&
    (report?.groupId === group() || report?.standing === 'damaged')
  return {
    group,
    peers: () => (group() === '' ? [] : [...peers.values()].filter(isCallable).map(({ name }) => name)),
    send: (name, message) => {
      const peer = peers.get(name)
      return peer !== undefined && supportsReplicaCalls(peer.release) && peer.send(FrameKind.CALL, [message])
    },
  }
}
