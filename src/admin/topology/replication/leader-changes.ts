import { decodeLeaderChanges, type LeaderChange } from '../../../protocol/body/leader-changes.ts'
import { RequestCode } from '../../../protocol/frame/request-code.ts'
import type { Cluster } from '../../cluster/cluster.ts'

/** @throws ClientError */
export async function leaderChangesAt(cluster: Cluster, address: string): Promise<LeaderChange[]> {
  return decodeLeaderChanges((await cluster.broker(address, RequestCode.TERN_GET_LEADER_CHANGES)).body)
}

/**
 * Merges the leader changes seen by a group's brokers, the oldest first. Removes duplicates, as every Raft member
 * records each term, and again after a restart.
 */
export function mergedChanges(seen: readonly LeaderChange[]): LeaderChange[] {
  const merged: LeaderChange[] = []
  const terms = new Set<string>()
  for (const change of seen.toSorted((one, other) => one.atMs - other.atMs)) {
    const { before, leader, term } = change
    if (term !== undefined && terms.has(`${term} ${leader}`)) continue
    terms.add(`${term} ${leader}`)
    merged.push({ ...change, before: before ?? merged.at(-1)?.leader })
  }
  return merged
}
