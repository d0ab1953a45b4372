import type { CATALOGUE_ALERT_KINDS } from '../../protocol/body/alerts.ts'
import type { OperationStatus } from '../../protocol/catalogue/operations.ts'
import { CANNOT_REACH_TEXT } from '../../protocol/catalogue/status.ts'
import { ternmqCommand } from '../output/shell-words.ts'
import {
  type GroupState,
  groupStates,
  type MachineState,
  machineStates,
  memberTitle,
  type Topology,
} from '../topology/catalogue/topology.ts'
import type { Problem } from './problem.ts'

const OPERATION_STUCK_MS = 600_000

export type TopologyProblem = Problem & { readonly kind: (typeof CATALOGUE_ALERT_KINDS)[number] }

/** Lists the problems that only the catalogue reveals, such as broker groups or machines that are down. */
export function topologyProblems(topology: Topology): TopologyProblem[] {
  const { keeper, problem, revision } = topology.overview
  // Ignore drained groups, which may be stopped before they are removed.
  const groups = groupStates(topology).filter(({ state }) => state !== 'drained')
  const needed = new Set(groups.flatMap(({ members }) => members.map(({ machine }) => machine)))
  const machines = machineStates(topology).filter(({ name, state }) => state === 'active' || needed.has(name))
  const isAlone = groups.find(({ name }) => name === keeper)?.members.length === 1
  const stalled = groups.some(({ slots }) => slots?.moving)
    ? '. The Kafka groups and transactions in moving coordinator slots wait too'
    : ''
  return [
    ...(problem === '' ? [] : [keeperDownProblem(keeper, problem + stalled)]),
    ...machines.filter(({ health }) => health === 'down').map(machineDownProblem),
    ...groups.flatMap((group) => groupProblem(group, revision) ?? []),
    ...failedStartProblems(topology),
    ...topology.operations
      .filter(({ idleMs = 0 }) => idleMs >= OPERATION_STUCK_MS)
      .map(stuckOperationProblem),
    ...(isAlone && needed.size > 1 ? [singleKeeperProblem(keeper, groups)] : []),
  ]
}

export function keeperDownProblem(keeper: string, reason: string): TopologyProblem {
  const finding = `Topics and users cannot change, and starting brokers wait for the keeper ${keeper}: ${reason}.`
  return {
    severity: 'critical',
    kind: 'keeperDown',
    broker: keeper,
    finding,
    command: membersCommand(keeper),
  }
}

function machineDownProblem({ members, name }: MachineState): TopologyProblem {
  const finding = `Machine ${name} is missing, with ${members.map(memberTitle).join(', ') || 'no brokers'}.`
  return {
    severity: 'warning',
    kind: 'machineDown',
    machine: name,
    finding,
    command: ternmqCommand('cluster', 'machines'),
  }
}

function groupProblem(
  { applied, health, leader, members, name, problem, slots }: GroupState,
  revision: number,
): TopologyProblem | undefined {
  const about = { broker: name, command: membersCommand(name) }
  if (health === 'down' || health === 'unreachable') {
    const places = members.map(
      (each) => `${each.name || 'its master'} at ${each.address} on machine ${each.machine}`,
    )
    const waiting = slots?.owned
      ? ` The Kafka groups and transactions in its ${slots.owned} coordinator slots wait.`
      : ''
    const finding = `Broker group ${name} is ${health}: ${places.join(', ')}.${waiting}`
    return { severity: 'critical', kind: 'brokerGroupDown', ...about, finding }
  }
  if (health === 'waiting')
    return {
      severity: 'critical',
      kind: 'awaitsCatalogue',
      ...about,
      finding: `${name} serves no clients: ${problem}.`,
    }
  if (health === 'behind') {
    const finding = `${name} has applied revision ${applied} of ${revision} of the catalogue${problem && `: ${problem}`}.`
    return { severity: 'warning', kind: 'catalogueBehind', ...about, count: revision - applied, finding }
  }
  if (problem.startsWith(CANNOT_REACH_TEXT))
    return {
      severity: 'warning',
      kind: 'brokenLink',
      ...about,
      finding: `The leader of ${name} at ${leader} ${problem}.`,
    }
  const waiting = members.find((each) => each.health === 'waiting')
  if (!waiting) return undefined
  const finding = `${memberTitle(waiting)} serves no clients: ${waiting.problem}.`
  return { severity: 'warning', kind: 'awaitsCatalogue', ...about, address: waiting.address, finding }
}

function failedStartProblems({ machines }: Topology): TopologyProblem[] {
  return [...machines].flatMap(([machine, { members }]) => {
    const failures = members.flatMap((each) => (each.problem ? `${memberTitle(each)} (${each.problem})` : []))
    if (failures.length === 0) return []
    const finding = `Machine ${machine} cannot start ${failures.join(', ')}.`
    return {
      severity: 'warning',
      kind: 'startFailed',
      machine,
      finding,
      command: ternmqCommand('cluster', 'machines'),
    }
  })
}

function stuckOperationProblem({ id, idleMs = 0, progress, title }: OperationStatus): TopologyProblem {
  const cause = progress?.waitsFor[0] ?? 'a step has not returned'
  const finding = `Operation ${id} (${title}) has made no progress for ${Math.floor(idleMs / 60_000)} min: ${cause}.`
  return {
    severity: 'warning',
    kind: 'operationStuck',
    operation: id,
    finding,
    command: ternmqCommand('cluster', 'operations'),
  }
}

function singleKeeperProblem(keeper: string, groups: readonly GroupState[]): TopologyProblem {
  const better = groups.find(
    ({ isRaft, members, state }) => isRaft && members.length >= 3 && state === 'active',
  )
  const finding = `The keeper ${keeper} is a single broker, and brokers on other machines need it for their start. Move the catalogue to a Raft group.`
  const command = better
    ? ternmqCommand('cluster', 'move-catalogue', better.name)
    : ternmqCommand('cluster', 'groups')
  return { severity: 'warning', kind: 'singleKeeper', broker: keeper, finding, command }
}

function membersCommand(group: string): string {
  return ternmqCommand('cluster', 'members', '--broker', group)
}
