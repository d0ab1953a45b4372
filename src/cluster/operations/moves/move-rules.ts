import {
  type GroupState,
  type ReportedMember,
  rosterMemberOf,
} from '../../../protocol/catalogue/group-report.ts'
import { majorityOf } from '../../../protocol/model/majority.ts'
import type { RecordedMove } from './move-plan.ts'

/** What the leader of a group does next. */
export type MoveAction =
  | { readonly kind: 'transfer' | 'remove'; readonly name: string; readonly isLeaving?: true }
  | { readonly kind: 'wait'; readonly reason: string }

/**
 * Decides a group's next membership change. A member is removed only while its counterpart in the move is in the group,
 * so a move and its cancellation never remove both.
 */
export function nextAction(moves: readonly RecordedMove[], group: GroupState): MoveAction | undefined {
  const stray = moves.find((move) => isStray(move, group))
  if (stray) return removalAction(group, stray.to.name, stray.from.name)
  const move = moves.find(({ phase, state }) => phase === 'running' && state !== 'cancelled')
  if (!move) return undefined
  if (move.kind !== 'leader') return replacementAction(move, group)
  return move.state === 'running' && group.leader !== move.to.name
    ? { kind: 'transfer', name: move.to.name }
    : undefined
}

/** Returns the new members whose moves were cancelled. */
export function cancelledMembers(moves: readonly RecordedMove[], group: GroupState): string[] {
  return moves
    .filter(
      (move) =>
        isStray(move, group) ||
        (move.kind !== 'leader' && move.phase === 'running' && move.state === 'cancelling'),
    )
    .map(({ to }) => to.name)
}

/** Whether a cancelled move's new member has joined anyway, because its machine learned of the cancellation late. */
function isStray({ peerAddress, phase, to }: RecordedMove, group: GroupState): boolean {
  return (
    phase === 'undone' && peerAddress !== '' && rosterMemberOf(group, to.name)?.peerAddress === peerAddress
  )
}

function replacementAction(
  { from, kind, state, to }: RecordedMove,
  group: GroupState,
): MoveAction | undefined {
  const [old, next] = [rosterMemberOf(group, from.name), rosterMemberOf(group, to.name)]
  if (!old || !next) return next?.isInSync ? undefined : waitFor(to.name, group)
  // Do not give up a complete new member for an old one that is down, even after a cancellation.
  if (state === 'cancelling' && (old.isUp || !next.isInSync)) return removalAction(group, to.name, from.name)
  // Remove a dead voter early: otherwise the group could survive no failure until all segments are copied.
  const isReady = next.isInSync || (kind === 'deadMember' && !old.isUp && next.isVoting)
  return isReady ? removalAction(group, from.name, to.name) : waitFor(to.name, group)
}

/** Returns the next action for removing a member. @param heir the next leader, unless another member is preferred */
function removalAction({ leader, members, preferred }: GroupState, name: string, heir: string): MoveAction {
  const rest = members.filter((member) => member.isSeated && member.name !== name)
  const complete = rest.filter(({ isInSync }) => isInSync).map((member) => member.name)
  if (complete.length < majorityOf(rest.length))
    return {
      kind: 'wait',
      reason: `without ${name}, only ${complete.length} of ${rest.length} members would be in sync`,
    }
  if (leader !== name) return { kind: 'remove', name }
  return {
    kind: 'transfer',
    isLeaving: true,
    name: [...preferred, heir, ...complete].find((each) => complete.includes(each)) ?? heir,
  }
}

function waitFor(name: string, { members }: GroupState): MoveAction {
  const member = members.find((each) => each.name === name)
  return {
    kind: 'wait',
    reason: `${name} ${memberProgressText(member)}${member?.problem ? `: ${member.problem}` : ''}`,
  }
}

function memberProgressText(member: ReportedMember | undefined): string {
  if (!member) return 'has not connected yet'
  if (!member.isUp) return 'is down'
  return member.isSeated ? 'copies the messages' : 'is not in the group'
}
