import { type GroupState, type ReportedMember, seatIn } from '../../../protocol/catalogue/group-report.ts'
import { majorityOf } from '../../../protocol/model/majority.ts'
import type { RecordedMove } from './move-plan.ts'

/** What the leader of a group does next. */
export type Action =
  | { readonly kind: 'transfer' | 'remove'; readonly name: string; readonly isLeaving?: true }
  | { readonly kind: 'wait'; readonly reason: string }

/**
 * Decides the next change of a group. A member is only removed while the other one of its move has a seat, so a
 * move and its cancellation never remove both.
 */
export function nextAction(moves: readonly RecordedMove[], group: GroupState): Action | undefined {
  const stray = moves.find((move) => isStray(move, group))
  if (stray) return removal(group, stray.to.name, stray.from.name)
  const move = moves.find(({ phase, state }) => phase === 'running' && state !== 'cancelled')
  if (!move) return undefined
  if (move.kind !== 'leader') return replacement(move, group)
  return move.state === 'running' && group.leader !== move.to.name
    ? { kind: 'transfer', name: move.to.name }
    : undefined
}

/** See `GroupReport.cancelled`. */
export function cancelledMembers(moves: readonly RecordedMove[], group: GroupState): string[] {
  return moves
    .filter(
      (move) =>
        isStray(move, group) ||
        (move.kind !== 'leader' && move.phase === 'running' && move.state === 'cancelling'),
    )
    .map(({ to }) => to.name)
}

/** A machine that learns late of a cancellation can still start the new member. */
function isStray({ peerAddress, phase, to }: RecordedMove, group: GroupState): boolean {
  return phase === 'undone' && peerAddress !== '' && seatIn(group, to.name)?.peerAddress === peerAddress
}

function replacement({ from, kind, state, to }: RecordedMove, group: GroupState): Action | undefined {
  const [old, next] = [seatIn(group, from.name), seatIn(group, to.name)]
  if (!old || !next) return next?.isInSync ? undefined : waitFor(to.name, group)
  // a cancellation does not give up a complete member for one that is down
  if (state === 'cancelling' && (old.isUp || !next.isInSync)) return removal(group, to.name, from.name)
  // with a dead voter and a new one, the group could survive no failure until all segments are copied
  const isReady = next.isInSync || (kind === 'deadMember' && !old.isUp && next.isVoting)
  return isReady ? removal(group, from.name, to.name) : waitFor(to.name, group)
}

/** @param heir leads next, unless another member is preferred */
function removal({ leader, members, preferred }: GroupState, name: string, heir: string): Action {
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

function waitFor(name: string, { members }: GroupState): Action {
  const member = members.find((each) => each.name === name)
  return { kind: 'wait', reason: `${name} ${stageOf(member)}${member?.problem ? `: ${member.problem}` : ''}` }
}

function stageOf(member: ReportedMember | undefined): string {
  if (!member) return 'has not connected yet'
  if (!member.isUp) return 'is down'
  return member.isSeated ? 'copies the messages' : 'is not in the group'
}
