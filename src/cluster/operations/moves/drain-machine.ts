import { MqError } from '../../../base/errors.ts'
import type { CatalogueDraft } from '../../../broker/tables/catalogue/section.ts'
import { MACHINES } from '../../../protocol/catalogue/machines.ts'
import { groupLock, machineLock } from '../../../protocol/catalogue/operations.ts'
import type { JsonFields } from '../../../protocol/json/json-fields.ts'
import { editMachine } from '../assignments.ts'
import {
  type ClusterView,
  groupsOn,
  placedGroupsOf,
  reportsOf,
  targetsOf,
  unknownMachine,
} from '../cluster-view.ts'
import type { OperationType, Proposal } from '../operation-type.ts'
import { MemberPlanner, type PlannedMove } from '../planner/member-planner.ts'
import { DRAIN_MACHINE, type MovePlan, readMovePlan } from './move-plan.ts'
import { memberMoves, proposalOf } from './move-proposal.ts'
import { stepMoves } from './move-steps.ts'

interface DrainMachinePlan extends MovePlan {
  readonly machine: string
  /** Whether the machine accepted members before the drain. A cancellation restores that. */
  readonly wasActive: boolean
}

/** Moves all Raft members off a machine, which may be dead. */
export function drainMachine(view: ClusterView): OperationType<DrainMachinePlan> {
  return {
    name: DRAIN_MACHINE,
    readPlan: (fields) => ({
      ...readMovePlan(fields),
      machine: fields.text('machine'),
      wasActive: fields.flag('wasActive'),
    }),
    propose: (options) => propose(view, options),
    async step(plan, isCancelled) {
      const step = await stepMoves(view, plan, isCancelled)
      if (step.end !== 'cancelled' || !plan.wasActive) return step
      const edit = (draft: CatalogueDraft): void => {
        step.edit?.(draft)
        editMachine(draft, plan.machine, () => ({ state: 'active' }))
      }
      return { ...step, edit }
    },
  }
}

async function propose(view: ClusterView, options: JsonFields): Promise<Proposal<DrainMachinePlan>> {
  const machine = options.text('machine')
  const [state, groups] = [view.catalogue.get(MACHINES, machine)?.state, groupsOn(view, machine)]
  if (!state && groups.length === 0) throw unknownMachine(view, machine)
  const movable = groups.filter(({ isMovable }) => isMovable).map(({ name }) => name)
  const [live, { failures, reports }] = await Promise.all([view.live(), reportsOf(view, movable)])
  const { moves, stuck } = new MemberPlanner(
    targetsOf(view, live, true),
    placedGroupsOf(view, reports),
  ).drain(machine)
  if (stuck.length > 0)
    throw new MqError(
      'refused',
      `no machine can take a member of ${stuck.join(', ')}: each one has a member already, is down or drained, or has no fixed address. Add a machine first`,
    )
  const { needs, notes, plan, steps } = proposalOf(memberMoves(view, moves, reports), options)
  const staying = groups.filter(({ isMovable }) => !isMovable).map(({ name }) => name)
  const wasActive = state === 'active'
  return {
    title: `drain machine ${machine}`,
    plan: { ...plan, machine, wasActive },
    steps: wasActive ? [`${machine}: take no new brokers`, ...steps] : steps,
    notes: [
      ...staying.map(
        (name) =>
          `${name} stays on ${machine}, because it is no Raft group. Run ternmq cluster drain-group ${name}, or promote a slave on another machine`,
      ),
      ...failures,
      ...moves.flatMap(preferenceNotes),
      ...notes,
    ],
    changes: [machineLock(machine), ...movable.map(groupLock)],
    needs,
    edit: (draft) => editMachine(draft, machine, () => ({ state: 'draining' })),
  }
}

function preferenceNotes({ group, member }: PlannedMove): string[] {
  const command = `ternmq broker set preferredLeaderId <member> --broker ${group}`
  return member.isPreferred
    ? [
        `${member.name} is a preferred leader of ${group}, and its successor will not be. To change that, run afterwards: ${command}`,
      ]
    : []
}
