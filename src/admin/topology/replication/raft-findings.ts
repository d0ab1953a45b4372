import { highestOf } from '../../../base/lists.ts'
import { hasSlowDisk, isInRaftConfig, type MemberStatus } from '../../../protocol/body/replication-status.ts'
import { partsOfProblem } from '../../cluster/problem-text.ts'
import { adviceForLeader, hasLeader, noLeaderReason } from '../../cluster/raft-leader.ts'
import { countText } from '../../output/rows.ts'
import type { RaftGroup } from './raft-groups.ts'

/** Leader changes in ten minutes that are still normal, as after a start and a rolling upgrade of three members. */
const ELECTIONS_MAX = 4

/** A diagnostic finding about a Raft group. `todo` is the remedy; without it, all is well. */
export interface RaftFinding {
  readonly what: string
  readonly finding: string
  readonly todo?: string
}

/** Lists the findings about a Raft group: its leader, each other member, and frequent elections. */
export function raftFindings(group: RaftGroup): RaftFinding[] {
  const { brokerName, leader, members, recentElectionCount } = group
  const elections: RaftFinding = {
    what: `elections of ${brokerName}`,
    finding: `the leader has changed ${recentElectionCount} times in the last ten minutes`,
    todo: 'unless you have caused that, look for restarts, pauses, slow or full disks and lost connections in the logs of the members. If their machines are short of CPU, raise raftElectionTimeoutMs',
  }
  return [
    leaderFinding(group),
    ...splitGroupFindings(group),
    ...members
      .filter(({ name, problem }) => name !== leader || problem !== '')
      .map((member) => memberFinding(group, member)),
    ...members
      .filter((member) => member.problem === '' && hasSlowDisk(member))
      .map((member) => diskFinding(group, member)),
    ...(recentElectionCount > ELECTIONS_MAX ? [elections] : []),
  ]
}

function diskFinding({ brokerName }: RaftGroup, { name, syncMs = 0 }: MemberStatus): RaftFinding {
  return {
    what: `syncs of member ${name} of ${brokerName}`,
    finding: `a sync takes ${Math.round(syncMs)} ms`,
    todo: 'check its disk, and whether it is short of CPU',
  }
}

/** Reports a split brain: Raft groups that share a broker name, each of which may have messages the others lack. */
export function splitGroupFindings(group: RaftGroup): RaftFinding[] {
  const { brokerName, rivals = [] } = group
  const recover = `ternmq broker recover ${brokerName} --from ADDRESS`
  return rivals.map((rival) => ({
    what: `name of ${brokerName}`,
    finding: `two Raft groups have it: ${groupText(group)}; and ${groupText(rival)}`,
    todo: hasLeader(group)
      ? `to keep the first, stop the members of the second, and move their stores aside: they can have messages that the first lacks. To keep the second, stop the first, and run: ${recover}`
      : `start the missing members of the first. If they are lost, choose a store with: ${recover}`,
  }))
}

/** Returns the running members whose store belongs to this Raft group. */
export function runningMembers({ members }: RaftGroup): MemberStatus[] {
  return members.filter(({ otherGroup, processId }) => processId > 0 && otherGroup === undefined)
}

function groupText(group: RaftGroup): string {
  const members = runningMembers(group)
  const state = group.isFenced ? 'fenced' : hasLeader(group) ? 'in service' : 'without a leader'
  const places = members.map(({ address, name }) => `${name} at ${address}`).join(', ')
  return `${group.lineage?.id || 'one without an id'} (${state}, log end ${highestOf(members.map(({ logEnd }) => logEnd))}, ${places})`
}

function leaderFinding(group: RaftGroup): RaftFinding {
  const { brokerName, leader, reachableCount, term, voterCount } = group
  const what = `Raft group ${brokerName}`
  if (hasLeader(group))
    return {
      what,
      finding: `${leader} is the leader in term ${term}, ${reachableCount} of ${countText(voterCount, 'voter')} can be reached`,
    }
  return { what, finding: noLeaderReason(group), todo: adviceForLeader(group) }
}

function memberFinding(group: RaftGroup, member: MemberStatus): RaftFinding {
  const { address, isInSync, lagBytes, lagMs, name, problem, raftAddress, role } = member
  const what = `member ${name} of ${group.brokerName}`
  const at = address || raftAddress
  const { advice, reason: cause } = partsOfProblem(problem)
  const reason = cause === '' ? '' : `: ${cause}`
  const remove = `ternmq broker remove-member ${name} --broker ${group.brokerName}`
  if (member.isCutOff) return { what, finding: cause, todo: 'repair the network between their machines' }
  if (role === 'DOWN') {
    const areOthersWell = group.members.every((each) => each === member || each.isInSync)
    const ifLost = hasLeader(group) && areOthersWell ? `. If it will not return, run: ${remove}` : ''
    const todo = `start it, or open ${raftAddress} for the other members${ifLost}`
    return { what, finding: `${at} is down${reason}`, todo }
  }
  if (!isInRaftConfig(member)) {
    const todo = advice ?? 'wait if it was started lately. Otherwise check its log and its dLegerPeers'
    return { what, finding: `${at} runs, but is not part of the group${reason}`, todo }
  }
  if (problem !== '')
    return { what, finding: `${at} has a problem${reason}`, todo: advice ?? 'check its log' }
  // Without a leader, a member's lag is unknown.
  if (!hasLeader(group)) return { what, finding: `${at} runs` }
  if (isInSync && role !== 'LEARNER') return { what, finding: `${at} is in sync` }
  return {
    what,
    finding: `${at} is ${lagBytes} bytes and ${Math.round(lagMs / 1000)} s behind the leader${role === 'LEARNER' ? ', and does not vote yet' : ''}`,
    todo: 'wait if it was started lately. Otherwise check its disk and network: its log must grow faster than that of the leader',
  }
}
