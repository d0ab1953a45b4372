import { MAJORITY_LOST_ADVICE } from '../../protocol/body/replication-status.ts'
import type { MemberReport } from './links/member-report.ts'

/** The fields of a member's report that decide who founds a new Raft group. */
export type FoundingCandidate = Pick<
  MemberReport,
  'standing' | 'peers' | 'hasTables' | 'logEnd' | 'isLeader' | 'groupId' | 'features'
>

/** What a member whose store belongs to no group does next. */
export type BootstrapStep =
  | { readonly kind: 'found' }
  | { readonly kind: 'join'; readonly leader: FoundingCandidate }
  | { readonly kind: 'wait'; readonly problem: string }

/**
 * Decides whether a member founds a group, joins one or waits. Founding needs all members: with only a majority, two
 * empty stores could found a second group while the member with the messages is down.
 * @param others the running members, by name
 */
export function nextBootstrapStep(
  name: string,
  self: FoundingCandidate,
  others: ReadonlyMap<string, FoundingCandidate>,
): BootstrapStep {
  const leader = [...others.values()].find(({ isLeader }) => isLeader)
  const begun = [...others].filter(([, { standing }]) => standing !== 'new').map(([each]) => each)
  if (leader && self.logEnd > 0)
    return wait(
      'its store has messages, but the group exists already. Only the first member can bring messages. Compare both with ternmq broker replication; to join, move this store aside, and start with an empty folder',
    )
  if (leader) return { kind: 'join', leader }
  if (begun.length > 0) return wait(noLeaderProblem(self, begun.sort().join(' and ')))
  const missing = self.peers.filter((each) => each !== name && !others.has(each))
  if (missing.length > 0)
    return wait(
      `a new group begins when all its members run. Start ${missing.join(' and ')}, or correct dLegerPeers`,
    )
  // Consider only the members in dLegerPeers. Others join after the group is founded.
  const all = [[name, self] as const, ...[...others].filter(([each]) => self.peers.includes(each))]
  const other = all.find(([, { peers }]) => peers.join() !== self.peers.join())
  if (other)
    return wait(
      `a new group needs the same members in each dLegerPeers, but ${other[0]} has ${other[1].peers.join(', ')}. Correct that`,
    )
  const filled = all
    .filter(([, { logEnd }]) => logEnd > 0)
    .map(([each]) => each)
    .sort()
  if (filled.length > 1)
    return wait(
      `the stores of ${filled.join(' and ')} have messages, but only one can begin a group. Start the others with empty folders`,
    )
  const withTables = all
    .filter(([, { hasTables }]) => hasTables)
    .map(([each]) => each)
    .sort()
  const founder = filled[0] ?? withTables[0] ?? self.peers[0]
  return founder === name ? { kind: 'found' } : wait(`${founder} is about to begin the group`)
}

/** Explains why a new member cannot join a leaderless group. `begun` names the members already in that group. */
function noLeaderProblem(self: FoundingCandidate, begun: string): string {
  if (self.logEnd === 0)
    return `its store is empty, and the group has no leader that it could copy. Start the other members. ${MAJORITY_LOST_ADVICE}`
  return (
    `its store has messages, but the group exists already at ${begun}, without a leader. ` +
    `That group may have newer messages. To give them up and continue with this store, start ${begun} with an empty folder. ` +
    `Otherwise start this member with one. ${MAJORITY_LOST_ADVICE}`
  )
}

function wait(problem: string): BootstrapStep {
  return { kind: 'wait', problem }
}
