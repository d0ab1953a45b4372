import { MqError } from '../../../base/errors.ts'
import { groupedBy, highestOf } from '../../../base/lists.ts'
import { sizeText } from '../../../base/written/amounts.ts'
import { GROUPS } from '../../../protocol/catalogue/groups.ts'
import { groupLock, machineLock } from '../../../protocol/catalogue/operations.ts'
import type { JsonFields } from '../../../protocol/json/json-fields.ts'
import { assignmentAt, safeguardProblem } from '../assignments.ts'
import type { ClusterView, Reports } from '../cluster-view.ts'
import type { Proposal } from '../operation-type.ts'
import type { PlannedMove } from '../planner/member-planner.ts'
import { type Move, type MovePlan, recordedMoves } from './move-plan.ts'

/**
 * Creates the moves and names the new members, numbered above all members that may still run.
 * @throws MqError refused
 */
export function memberMoves(
  { catalogue }: ClusterView,
  planned: readonly PlannedMove[],
  reports: Reports['reports'],
): Move[] {
  const earlier = groupedBy(recordedMoves(catalogue), ({ group }) => group)
  const numbers = new Map<string, number>()
  return planned.map(({ group, member: { machine, name }, target }) => {
    const report = reports.get(group)
    const problem = safeguardProblem(catalogue, { group, machine: target.name }, report)
    if (problem) throw new MqError('refused', problem)
    const known = [
      catalogue.get(GROUPS, group)?.members,
      report?.members,
      earlier.get(group)?.map(({ to }) => to),
    ]
    const used = known.flatMap((members = []) => members.map((each) => Number(each.name.slice(1))))
    const number = highestOf(used, numbers.get(group)) + 1
    numbers.set(group, number)
    return {
      kind: report?.members.some((each) => each.name === name && !each.isUp) ? 'deadMember' : 'member',
      group,
      from: { name, machine },
      to: { name: `${name[0]}${number}`, machine: target.name },
      phase: 'waiting',
      isSupervised: assignmentAt(catalogue, { group, machine, name }) !== undefined,
      peerAddress: '',
      bytes: report?.bytesLeft ?? 0,
    }
  })
}

/** Builds the part of a proposal that all operations with moves share. */
export function proposalOf(
  moves: readonly Move[],
  options: JsonFields,
): Required<Omit<Proposal<MovePlan>, 'edit' | 'title'>> {
  const [runningMax, bytesPerSecond] = [options.integer('parallel'), options.integer('rate', 0)]
  if (runningMax < 1 || bytesPerSecond < 0)
    throw new MqError(
      'invalidParameter',
      `parallel and rate must be positive, got ${runningMax} and ${bytesPerSecond}`,
    )
  return {
    plan: { moves, runningMax, bytesPerSecond },
    steps: moves.map(textOf),
    notes: moves
      .filter(({ isSupervised, kind }) => kind !== 'leader' && !isSupervised)
      .map(
        ({ from, group }) =>
          `${from.name} of ${group} has no supervisor. Stop it after its move, and correct dLegerPeers of the others`,
      ),
    changes: [...new Set(moves.map(({ group }) => groupLock(group)))],
    needs: [...new Set(moves.map(({ to }) => machineLock(to.machine)))],
  }
}

function textOf({ bytes, from, group, kind, to }: Move): string {
  const [old, next] = [from, to].map(({ machine, name }) => `${name} on ${machine}`)
  if (kind === 'leader') return `${group}: hand the leadership from ${old} to ${next}`
  return `${group}: replace ${old}${kind === 'deadMember' ? ', which is down,' : ''} by ${next} (${sizeText(bytes)})`
}
