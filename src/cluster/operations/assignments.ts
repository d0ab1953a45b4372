import { MqError } from '../../base/errors.ts'
import type { Draft } from '../../broker/tables/catalogue/section.ts'
import type { GroupReport } from '../../protocol/catalogue/group-report.ts'
import { type Assignment, MACHINES, type Machine } from '../../protocol/catalogue/machines.ts'
import { type Safeguards, weakerSafeguards } from '../../protocol/catalogue/safeguards.ts'
import type { ClusterView, Live } from './cluster-view.ts'

/** A member on a machine. */
export interface Place {
  readonly machine: string
  readonly group: string
  readonly name: string
}

export function assignmentAt(
  catalogue: Pick<Draft, 'get'>,
  { group, machine, name }: Place,
): Assignment | undefined {
  return catalogue.get(MACHINES, machine)?.members.find((each) => each.group === group && each.name === name)
}

/** Why a member does not run, as far as its machine is the reason. Empty otherwise. */
export function startProblem({ catalogue }: ClusterView, live: Live, place: Place): string {
  if (!live.machines.has(place.machine))
    return `machine ${place.machine} is down. Start it, or cancel this operation and repeat the command`
  const problem = assignmentAt(catalogue, place)?.problem
  return problem ? `machine ${place.machine} cannot start ${place.name || place.group}: ${problem}` : ''
}

/** Why a broker on a machine would be less safe than the leader of a group. Empty otherwise. */
export function safeguardProblem(
  catalogue: Pick<Draft, 'get'>,
  { group, machine }: Omit<Place, 'name'>,
  { copied, safeguards: wanted = {} }: Pick<GroupReport, 'copied' | 'safeguards'> = {},
): string {
  const target = catalogue.get(MACHINES, machine)
  const offered = { ...target?.safeguards, ...copied, ...target?.overrides }
  const names = weakerSafeguards(offered, wanted)
  if (names.length === 0) return ''
  const textOf = (values: Safeguards): string => names.map((name) => `${name}=${values[name]}`).join(' ')
  return `machine ${machine} starts brokers with ${textOf(offered)}, which is less safe than the settings of ${group}. Restart the machine with ${textOf(wanted)}`
}

/** @throws MqError refused unless the machine takes members */
export function activeMachine(catalogue: Pick<Draft, 'get'>, name: string): Machine {
  const machine = catalogue.get(MACHINES, name)
  if (machine?.state === 'active') return machine
  throw new MqError('refused', `machine ${name} takes no brokers, because it is drained or unknown`)
}

/** Does nothing if no supervisor has this name: a broker can also be started by hand. */
export function editMachine(draft: Draft, name: string, edit: (machine: Machine) => Partial<Machine>): void {
  const machine = draft.get(MACHINES, name)
  if (machine) draft.set(MACHINES, name, { ...machine, ...edit(machine) })
}

/** @param changed without it, the machine stops the member */
export function reassign(draft: Draft, { group, machine, name }: Place, changed?: Partial<Assignment>): void {
  editMachine(draft, machine, ({ members }) => ({
    members: members.flatMap((each) => {
      if (each.group !== group || each.name !== name) return each
      return changed ? { ...each, ...changed } : []
    }),
  }))
}
