import { MqError } from '../../base/errors.ts'
import type { CatalogueDraft } from '../../broker/tables/catalogue/section.ts'
import type { GroupReport } from '../../protocol/catalogue/group-report.ts'
import { type Assignment, MACHINES, type Machine } from '../../protocol/catalogue/machines.ts'
import { type Safeguards, weakerSafeguards } from '../../protocol/catalogue/safeguards.ts'
import type { ClusterView, LiveServers } from './cluster-view.ts'

/** Identifies a group member and the machine that it runs on. */
export interface MemberLocation {
  readonly machine: string
  readonly group: string
  readonly name: string
}

export function assignmentAt(
  catalogue: Pick<CatalogueDraft, 'get'>,
  { group, machine, name }: MemberLocation,
): Assignment | undefined {
  return catalogue.get(MACHINES, machine)?.members.find((each) => each.group === group && each.name === name)
}

/** Returns why a member's machine does not run it, or '' if the machine is not the reason. */
export function startProblem({ catalogue }: ClusterView, live: LiveServers, place: MemberLocation): string {
  if (!live.machines.has(place.machine))
    return `machine ${place.machine} is down. Start it, or cancel this operation and repeat the command`
  const problem = assignmentAt(catalogue, place)?.problem
  return problem ? `machine ${place.machine} cannot start ${place.name || place.group}: ${problem}` : ''
}

/** Returns why a broker on a machine would have less safe settings than the group's leader, or ''. */
export function safeguardProblem(
  catalogue: Pick<CatalogueDraft, 'get'>,
  { group, machine }: Omit<MemberLocation, 'name'>,
  { copied, safeguards: wanted = {} }: Pick<GroupReport, 'copied' | 'safeguards'> = {},
): string {
  const target = catalogue.get(MACHINES, machine)
  const offered = { ...target?.safeguards, ...copied, ...target?.overrides }
  const names = weakerSafeguards(offered, wanted)
  if (names.length === 0) return ''
  const textOf = (values: Safeguards): string => names.map((name) => `${name}=${values[name]}`).join(' ')
  return `machine ${machine} starts brokers with ${textOf(offered)}, which is less safe than the settings of ${group}. Restart the machine with ${textOf(wanted)}`
}

/** @throws MqError refused unless the machine accepts new members */
export function activeMachine(catalogue: Pick<CatalogueDraft, 'get'>, name: string): Machine {
  const machine = catalogue.get(MACHINES, name)
  if (machine?.state === 'active') return machine
  throw new MqError('refused', `machine ${name} takes no brokers, because it is drained or unknown`)
}

/** Edits a machine's catalogue entry. Does nothing for an unknown machine, as brokers can be started by hand. */
export function editMachine(
  draft: CatalogueDraft,
  name: string,
  edit: (machine: Machine) => Partial<Machine>,
): void {
  const machine = draft.get(MACHINES, name)
  if (machine) draft.set(MACHINES, name, { ...machine, ...edit(machine) })
}

/** Changes a member's assignment. @param changed if omitted, the machine stops the member */
export function reassign(
  draft: CatalogueDraft,
  { group, machine, name }: MemberLocation,
  changed?: Partial<Assignment>,
): void {
  editMachine(draft, machine, ({ members }) => ({
    members: members.flatMap((each) => {
      if (each.group !== group || each.name !== name) return each
      return changed ? { ...each, ...changed } : []
    }),
  }))
}
