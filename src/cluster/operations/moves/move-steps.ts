import { MqError } from '../../../base/errors.ts'
import type { CatalogueDraft } from '../../../broker/tables/catalogue/section.ts'
import { type GroupReport, rosterMemberOf } from '../../../protocol/catalogue/group-report.ts'
import { GROUPS } from '../../../protocol/catalogue/groups.ts'
import { freeSlot, MACHINES, peerAddressOf, withMember } from '../../../protocol/catalogue/machines.ts'
import { activeMachine, assignmentAt, reassign, safeguardProblem, startProblem } from '../assignments.ts'
import { type ClusterView, type LiveServers, reportsOf } from '../cluster-view.ts'
import type { Step } from '../operation-type.ts'
import type { Move, MovePlan } from './move-plan.ts'

interface MoveContext {
  readonly view: ClusterView
  readonly live: LiveServers
  readonly plan: MovePlan
  readonly isCancelled: boolean
}

interface MoveOutcome {
  readonly move: Move
  readonly edit?: (draft: CatalogueDraft) => void
  readonly waitsFor?: string
  /** Bytes still to copy. Default: the planned bytes, until the copy has ended. */
  readonly bytesLeft?: number
}

/**
 * The catalogue keeper's part of moves: starts and stops members through the catalogue, and records progress. It sends
 * no commands: each group's leader reads the plan and changes its own members (`nextAction`).
 */
export async function stepMoves<Plan extends MovePlan>(
  view: ClusterView,
  plan: Plan,
  isCancelled: boolean,
): Promise<Step<Plan>> {
  const situation = { view, plan, isCancelled, live: await view.live() }
  const due = runnableMoves(situation)
  const { failures, reports } = await reportsOf(
    view,
    due.map(({ group }) => group),
  )
  const outcomes = plan.moves.map((move) =>
    outcomeOf(situation, move, due.includes(move) ? reports.get(move.group) : undefined),
  )
  const moves = outcomes.map(({ move }) => move)
  const waits = outcomes.flatMap(({ move, waitsFor }) => (waitsFor ? `${move.group}: ${waitsFor}` : []))
  const progress = {
    doneCount: moves.filter(isOver).length,
    totalCount: moves.length,
    bytesLeft: outcomes.reduce((sum, outcome) => sum + bytesLeftOf(outcome), 0),
    waitsFor: [...failures, ...new Set(waits)],
  }
  const edit = (draft: CatalogueDraft): void => {
    for (const outcome of outcomes) outcome.edit?.(draft)
  }
  return {
    progress,
    ...(moves.some((move, index) => move !== plan.moves[index]) && { plan: { ...plan, moves }, edit }),
    ...(moves.every(isOver) && { end: isCancelled ? 'cancelled' : 'done' }),
  }
}

/** Returns the running moves and those that can begin. A machine gets one new member per step, to learn its port. */
function runnableMoves(situation: MoveContext): Move[] {
  const { isCancelled, plan } = situation
  const open = plan.moves.filter((move) => !isOver(move))
  const freeCount = isCancelled ? 0 : plan.runningMax - open.filter(({ phase }) => phase === 'running').length
  const [groups, machines] = [new Set<string>(), new Set<string>()]
  return open.filter((move) => {
    if (groups.has(move.group)) return false
    groups.add(move.group)
    if (move.phase !== 'waiting') return true
    if (machines.size >= freeCount || machines.has(move.to.machine) || obstacleOf(situation, move))
      return false
    machines.add(move.to.machine)
    return true
  })
}

function obstacleOf({ live, view }: MoveContext, { group, kind, to }: Move): string {
  if (!live.groups.has(group)) return 'it has no leader that follows the catalogue'
  return kind === 'leader' ? '' : startProblem(view, live, { group, ...to })
}

function outcomeOf(situation: MoveContext, move: Move, report: GroupReport | undefined): MoveOutcome {
  if (isOver(move)) return { move }
  if (situation.isCancelled && (move.phase === 'waiting' || move.kind === 'leader'))
    return { move: { ...move, phase: 'undone' } }
  if (!report) return { move, waitsFor: move.phase === 'waiting' ? obstacleOf(situation, move) : '' }
  if (move.kind === 'leader') return handOverOutcome(move, report)
  if (move.phase === 'waiting') return beginMove(situation, move, report)
  return move.phase === 'running'
    ? copyPhaseOutcome(situation, move, report)
    : stopPhaseOutcome(situation, move, report)
}

function handOverOutcome(move: Move, { leader, waitsFor }: GroupReport): MoveOutcome {
  if (leader === move.to.name) return { move: { ...move, phase: 'done' } }
  return { move: move.phase === 'waiting' ? { ...move, phase: 'running' } : move, waitsFor }
}

function beginMove({ plan, view }: MoveContext, move: Move, report: GroupReport): MoveOutcome {
  const { from, group, to } = move
  // Check the safety settings again, because the plan may have been made without the group's report.
  const waitsFor = safeguardProblem(view.catalogue, { group, ...to }, report)
  if (waitsFor) return { move, waitsFor }
  const planned = activeMachine(view.catalogue, to.machine)
  const peerAddress = peerAddressOf(planned, freeSlot(planned))
  const peers = [...report.members.filter(({ isSeated }) => isSeated), { name: to.name, peerAddress }]
    .map((member) => `${member.name}-${member.peerAddress}`)
    .join(';')
  const edit = (draft: CatalogueDraft): void => {
    const machine = activeMachine(draft, to.machine)
    if (peerAddressOf(machine, freeSlot(machine)) !== peerAddress)
      throw new MqError('busy', `machine ${to.machine} has just changed`)
    const { isFirst } = assignmentAt(draft, { group, ...from })?.traits ?? report.traits
    const member = {
      group,
      name: to.name,
      peers,
      copyBytesPerSecond: plan.bytesPerSecond,
      traits: { ...report.traits, isFirst },
    }
    draft.set(MACHINES, to.machine, withMember(machine, member))
  }
  return { move: { ...move, phase: 'running', peerAddress }, edit }
}

function copyPhaseOutcome(situation: MoveContext, move: Move, report: GroupReport): MoveOutcome {
  const { from, group, to } = move
  const next = rosterMemberOf(report, to.name)
  if (!next && situation.isCancelled && report.cancelled.includes(to.name))
    return { move: { ...move, phase: 'undone' }, edit: (draft) => reassign(draft, { group, ...to }) }
  if (!next || rosterMemberOf(report, from.name) || !(next.isInSync || situation.isCancelled)) {
    const obstacle = next?.isUp || situation.isCancelled ? '' : obstacleOf(situation, move)
    return { move, waitsFor: obstacle || report.waitsFor, bytesLeft: report.bytesLeft }
  }
  const edit = (draft: CatalogueDraft): void => {
    reassign(draft, { group, ...from })
    reassign(draft, { group, ...to }, { copyBytesPerSecond: 0 })
  }
  return { move: { ...move, phase: 'stopping' }, edit }
}

function stopPhaseOutcome({ live, view }: MoveContext, move: Move, { members }: GroupReport): MoveOutcome {
  const { from, group, isSupervised } = move
  if (isSupervised && live.machines.has(from.machine) && members.some(({ name }) => name === from.name))
    return { move, waitsFor: `${from.name} passes requests on until its clients have new routes` }
  if (view.catalogue.get(GROUPS, group)?.members.some(({ name }) => name === from.name))
    return { move, waitsFor: 'its leader has not recorded the new members yet' }
  return { move: { ...move, phase: 'done' } }
}

function bytesLeftOf({ bytesLeft, move }: MoveOutcome): number {
  return bytesLeft ?? (move.phase === 'waiting' || move.phase === 'running' ? move.bytes : 0)
}

function isOver({ phase }: Move): boolean {
  return phase === 'done' || phase === 'undone'
}
