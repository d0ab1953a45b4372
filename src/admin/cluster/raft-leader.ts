import { MAJORITY_LOST_ADVICE, type RaftStatus } from '../../protocol/body/replication-status.ts'
import { majorityOf } from '../../protocol/model/majority.ts'

/** Whether a Raft group has a leader and so accepts messages. */
export function hasLeader(group: RaftStatus): boolean {
  return group.leader !== '' && !lacksMajority(group)
}

/** Explains why a Raft group has no leader. */
export function noLeaderReason(group: RaftStatus): string {
  const { reachableCount, term, voterCount } = group
  if (group.isFenced) return 'no leader, because these members are fenced: another group has the name'
  if (group.unreachedLeader) return `a leader, ${group.unreachedLeader}, that ${group.name} cannot reach`
  if (term === 0) return 'no leader, because none of the running members has joined a group yet'
  if (!lacksMajority(group)) return 'no leader, although a majority runs'
  return `no leader, because only ${reachableCount} of ${voterCount} voters can be reached, and ${majorityOf(voterCount)} are needed`
}

/** What to do about a group without a leader. */
export function adviceForLeader(group: RaftStatus): string {
  if (group.isFenced) return 'start that group if it is down. If it is lost, run: ternmq broker recover'
  if (group.unreachedLeader) return 'repair the network between their machines'
  const down = group.members.filter(({ role }) => role === 'DOWN')
  const names = down.map(({ name, raftAddress }) => `${name} (${raftAddress})`).join(', ')
  if (down.length > 0 && lacksMajority(group))
    return `start the members that are down, or open their ports for each other: ${names}. ${MAJORITY_LOST_ADVICE}`
  if (group.term > 0 && lacksMajority(group))
    return `repair the members that are not part of the group. ${MAJORITY_LOST_ADVICE}`
  if (group.members.some(({ problem, role }) => problem !== '' && role !== 'DOWN'))
    return 'solve the problems that its members report'
  return 'wait some seconds for the election. If no leader is elected, check the logs of the members, and whether the network between them is slow'
}

function lacksMajority(group: RaftStatus): boolean {
  return group.reachableCount < majorityOf(group.voterCount)
}
