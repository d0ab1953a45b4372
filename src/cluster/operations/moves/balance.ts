import { type GroupReport, rosterMemberOf } from '../../../protocol/catalogue/group-report.ts'
import { GROUPS } from '../../../protocol/catalogue/groups.ts'
import { MACHINES } from '../../../protocol/catalogue/machines.ts'
import type { JsonFields } from '../../../protocol/json/json-fields.ts'
import { type ClusterView, placedGroupsOf, reportsOf, targetsOf } from '../cluster-view.ts'
import type { OperationType, Proposal } from '../operation-type.ts'
import { balancedLeaders, type LedGroup } from '../planner/leader-planner.ts'
import { MemberPlanner, type PlacedGroup } from '../planner/member-planner.ts'
import { BALANCE, type Move, type MoveEndpoint, type MovePlan, readMovePlan } from './move-plan.ts'
import { memberMoves, proposalOf } from './move-proposal.ts'
import { stepMoves } from './move-steps.ts'

/** Maximum number of moves per plan, because each step writes the whole plan and every group copies it. */
const MOVES_MAX = 200

/** Balances the number of leaders per machine. With the option `members`, balances the members first. */
export function balance(view: ClusterView): OperationType<MovePlan> {
  return {
    name: BALANCE,
    readPlan: readMovePlan,
    propose: (options) => propose(view, options),
    step: (plan, isCancelled) => stepMoves(view, plan, isCancelled),
  }
}

async function propose(view: ClusterView, options: JsonFields): Promise<Proposal<MovePlan>> {
  const movesMembers = options.flag('members', false)
  const names = [...view.catalogue.all(GROUPS)].flatMap(([name, { isRaft, state }]) =>
    isRaft && state === 'active' ? name : [],
  )
  const [live, { failures, reports }] = await Promise.all([view.live(), reportsOf(view, names)])
  const unhealthy = names.filter((name) =>
    reports.get(name)?.members.some(({ isInSync, isSeated }) => isSeated && !isInSync),
  )
  const groups = placedGroupsOf(view, reports).map((group) => ({
    ...group,
    isMovable: reports.has(group.name) && !unhealthy.includes(group.name),
  }))
  const planned = movesMembers ? new MemberPlanner(targetsOf(view, live, true), groups).balance() : []
  const replacements = memberMoves(view, planned, reports)
  const led = groups.flatMap((group) => ledGroupOf(view, group, reports.get(group.name), replacements) ?? [])
  const moves = [...replacements, ...handOversOf(led)]
  const proposal = proposalOf(moves.slice(0, MOVES_MAX), options)
  const notes = [...failures, ...proposal.notes]
  if (unhealthy.length > 0)
    notes.push(`the result can be uneven, because members of ${unhealthy.join(', ')} are not in sync`)
  if (moves.length > MOVES_MAX)
    notes.push(`these are the first ${MOVES_MAX} of ${moves.length} moves. Repeat the command afterwards`)
  return { ...proposal, title: movesMembers ? 'balance members and leaders' : 'balance leaders', notes }
}

/** Returns a group as it will be after its planned member moves. A single broker counts as a fixed leader. */
function ledGroupOf(
  { catalogue }: ClusterView,
  { members, name }: PlacedGroup,
  report: GroupReport | undefined,
  replacements: readonly Move[],
): LedGroup | undefined {
  const moves = replacements.filter(({ group }) => group === name)
  const after = (seat: MoveEndpoint): MoveEndpoint =>
    moves.find(({ from }) => from.name === seat.name)?.to ?? { name: seat.name, machine: seat.machine }
  const leader = members.find((seat) => (report ? seat.name === report.leader : members.length === 1))
  const isFree = report !== undefined && !members.some(({ isPreferred }) => isPreferred)
  const candidates = members.filter(
    (seat) =>
      isFree &&
      rosterMemberOf(report, seat.name)?.isInSync &&
      catalogue.get(MACHINES, seat.machine)?.state !== 'draining',
  )
  return leader && { name, leader: after(leader), candidates: candidates.map(after) }
}

function handOversOf(groups: readonly LedGroup[]): Move[] {
  const leaders = balancedLeaders(groups)
  return groups.flatMap(({ leader: from, name: group }) => {
    const to = leaders.get(group)
    return to
      ? { kind: 'leader', group, from, to, phase: 'waiting', isSupervised: false, peerAddress: '', bytes: 0 }
      : []
  })
}
