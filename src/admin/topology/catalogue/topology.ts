import { groupedBy } from '../../../base/lists.ts'
import type { GroupMember } from '../../../protocol/catalogue/groups.ts'
import type { Machine } from '../../../protocol/catalogue/machines.ts'
import type { OperationStatus } from '../../../protocol/catalogue/operations.ts'
import type { CatalogueOverview } from '../../../protocol/catalogue/overview.ts'
import type { CatalogueStatus } from '../../../protocol/catalogue/status.ts'

type OverviewGroup = CatalogueOverview['groups'][number]

/** What is known about the machines and groups of one catalogue. */
export interface Topology {
  readonly overview: CatalogueOverview
  readonly machines: ReadonlyMap<string, Machine>
  /** The cluster's multi-step operations, such as a drain. Empty while the catalogue's keeper group is down. */
  readonly operations: readonly OperationStatus[]
  /** The catalogue status of each queried member, by address. A string is the reason why it did not answer. */
  readonly answers: ReadonlyMap<string, CatalogueStatus | string>
}

export interface MemberState extends GroupMember {
  readonly group: string
  readonly health: 'up' | 'waiting' | 'down' | 'unknown'
  readonly isLeader: boolean
  readonly applied: number | undefined
  readonly problem: string
}

export interface GroupState extends OverviewGroup {
  readonly health: 'up' | 'degraded' | 'behind' | 'noLeader' | 'waiting' | 'down' | 'unreachable'
  readonly members: readonly MemberState[]
}

export interface MachineState {
  readonly name: string
  readonly zone: string
  readonly state: 'active' | 'draining' | 'drained' | 'unsupervised'
  readonly health: 'up' | 'degraded' | 'down' | 'unknown'
  readonly members: readonly MemberState[]
}

export function groupStates({ answers, overview }: Topology): GroupState[] {
  return overview.groups.map((group) => {
    const members = group.members.map((member) => memberState(group, member, answers.get(member.address)))
    return { ...group, members, health: groupHealth(overview, group, members) }
  })
}

/** Returns the state of each machine, sorted by name. Includes machines whose brokers have no supervisor. */
export function machineStates(topology: Topology): MachineState[] {
  const { machines, overview } = topology
  const placed = groupedBy(
    groupStates(topology).flatMap(({ members }) => members),
    ({ machine }) => machine,
  )
  const reporting = new Set(
    overview.watchers.flatMap(({ liveness, name }) => (liveness === 'live' ? name : [])),
  )
  return [...new Set([...machines.keys(), ...placed.keys()])].sort().map((name) => {
    const [entry, members = []] = [machines.get(name), placed.get(name)]
    const reports = entry && overview.problem === '' ? reporting.has(`machine:${name}`) : undefined
    const isDrained = entry?.state === 'draining' && members.length === 0
    return {
      name,
      members,
      zone: (entry ?? members[0])?.zone ?? '',
      state: isDrained ? 'drained' : (entry?.state ?? 'unsupervised'),
      health: machineHealth(members, reports),
    }
  })
}

/** Whether a live group lags behind the catalogue. False while the keeper is down, as the last revision is unknown. */
export function isBehind(
  { problem, revision }: CatalogueOverview,
  { applied, leader, liveness }: OverviewGroup,
): boolean {
  return problem === '' && liveness === 'live' && leader !== '' && applied < revision
}

/** Formats a member's name, such as `broker-a/n1`. A master has only the name of its group. */
export function memberTitle({ group, name }: Pick<MemberState, 'group' | 'name'>): string {
  return name === '' ? group : `${group}/${name}`
}

function memberState(
  group: OverviewGroup,
  member: GroupMember,
  answer: CatalogueStatus | string | undefined,
): MemberState {
  const known = { ...member, group: group.name, isLeader: false, applied: undefined, problem: '' }
  if (typeof answer === 'string') return { ...known, health: 'down', problem: answer }
  if (answer?.group === group.name) {
    const { applied, isCleared, isLeader, problem } = answer
    return { ...known, applied, isLeader, problem, health: isCleared ? 'up' : 'waiting' }
  }
  if (answer) return { ...known, health: 'down', problem: `${answer.group} has its address` }
  return { ...known, health: ['down', 'unreachable'].includes(group.liveness) ? 'down' : 'unknown' }
}

function groupHealth(
  overview: CatalogueOverview,
  group: OverviewGroup,
  members: readonly MemberState[],
): GroupState['health'] {
  if (group.liveness !== 'live') return group.liveness
  // Trust the members' own state: the keeper notices a paused leader only after some seconds.
  if (members.every(isDown)) return 'unreachable'
  if (group.leader === '') return 'noLeader'
  if (isBehind(overview, group)) return 'behind'
  return members.some(isDownOrWaiting) ? 'degraded' : 'up'
}

/** @param reports whether the machine's supervisor polls the keeper. Undefined without a supervisor or a keeper */
function machineHealth(
  members: readonly MemberState[],
  reports: boolean | undefined,
): MachineState['health'] {
  // A running member proves that the machine is up, even if its supervisor has not reached the keeper's new leader.
  if (reports || members.some(({ applied }) => applied !== undefined))
    return members.some(isDownOrWaiting) ? 'degraded' : 'up'
  return reports === false || (members.length > 0 && members.every(isDown)) ? 'down' : 'unknown'
}

function isDown({ health }: MemberState): boolean {
  return health === 'down'
}

function isDownOrWaiting({ health }: MemberState): boolean {
  return health === 'down' || health === 'waiting'
}
