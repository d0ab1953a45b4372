import { type CallTransport, takesCalls } from '../../calls/replica-calls.ts'
import { FrameKind } from './frame-link.ts'
import type { Peer } from './peer.ts'

/**
 * Carries calls between the members of a Raft group.
 * @param group returns the group of this store; empty if it is in none
 */
export function meshTransport(peers: ReadonlyMap<string, Peer>, group: () => string): CallTransport {
  // a member with a damaged Raft log reports no group. It refuses the calls of another one
  const isCallable = ({ isHeard, release, report }: Peer): boolean =>
    isHeard &&
    takesCalls(release) &&
    !report?.isDiverged &&
    (report?.groupId === group() || report?.standing === 'damaged')
  return {
    group,
    peers: () => (group() === '' ? [] : [...peers.values()].filter(isCallable).map(({ name }) => name)),
    send: (name, message) => {
      const peer = peers.get(name)
      return peer !== undefined && takesCalls(peer.release) && peer.send(FrameKind.CALL, [message])
    },
  }
}
