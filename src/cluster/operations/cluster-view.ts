import { MqError, messageOf } from '../../base/errors.ts'
import { isLoopback } from '../../base/written/address.ts'
import type { Catalogue } from '../../broker/tables/catalogue/catalogue.ts'
import { type GroupReport, seatIn } from '../../protocol/catalogue/group-report.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import { type GroupTraits, MACHINES } from '../../protocol/catalogue/machines.ts'
import type { Safeguards } from '../../protocol/catalogue/safeguards.ts'
import type { PlacedGroup, Target } from './planner/member-planner.ts'

/** The names of those that are in contact with the keeper. */
export interface Live {
  readonly groups: ReadonlySet<string>
  readonly machines: ReadonlySet<string>
}

/** All that operations on machines see. They change the cluster only through the catalogue. */
export interface ClusterView {
  readonly catalogue: Pick<Catalogue, 'all' | 'get' | 'group'>
  /** For a new group. */
  readonly traits: GroupTraits
  /** The keeper's present ones, which a new group must reach. */
  safeguards(): Safeguards
  /** Whether the catalogue has an entry or a tombstone for this name. */
  wasGroup(name: string): boolean
  live(): Promise<Live>
  /** Asks the leader of a Raft group. */
  reportOf(group: string): Promise<GroupReport>
}

export interface Reports {
  readonly reports: ReadonlyMap<string, GroupReport>
  /** A sentence for each group without a report. */
  readonly failures: readonly string[]
}

export async function reportsOf(view: ClusterView, groups: readonly string[]): Promise<Reports> {
  const [reports, failures]: [Map<string, GroupReport>, string[]] = [new Map(), []]
  const ask = (group: string): Promise<unknown> =>
    view.reportOf(group).then(
      (report) => reports.set(group, report),
      (error) => failures.push(`the leader of ${group} does not respond: ${messageOf(error)}`),
    )
  await Promise.all(groups.map(ask))
  return { reports, failures: failures.sort() }
}

/** The machines that can take a broker, by name. A Raft member also needs an address that the others can reach. */
export function targetsOf({ catalogue }: ClusterView, live: Live, isRaft: boolean): Target[] {
  const machines = [...catalogue.all(MACHINES)].sort(byKey)
  const isLocal = machines.every(([, { host }]) => isLoopback(host))
  return machines
    .filter(([name, { state }]) => state === 'active' && live.machines.has(name))
    .filter(([, { host, peerPort }]) => !isRaft || (peerPort > 0 && isLocal === isLoopback(host)))
    .map(([name, { zone }]) => ({ name, zone }))
}

/** All groups, also those that machines are just starting. A report replaces what the catalogue says about a roster. */
export function placedGroupsOf({ catalogue }: ClusterView, reports?: Reports['reports']): PlacedGroup[] {
  const joined = [...catalogue.all(GROUPS)].sort(byKey).map(([name, { isRaft, members }]) => {
    const report = reports?.get(name)
    if (!report) return { name, isMovable: isRaft, members }
    const seats = members
      .filter((member) => seatIn(report, member.name) && !report.cancelled.includes(member.name))
      .map((member) => ({ ...member, isPreferred: report.preferred.includes(member.name) }))
    return { name, isMovable: true, members: seats }
  })
  const starting = [...catalogue.all(MACHINES)].flatMap(([machine, { members, zone }]) =>
    members
      .filter(({ group }) => !catalogue.get(GROUPS, group))
      .map(({ group, name }) => ({ name: group, isMovable: false, members: [{ name, machine, zone }] })),
  )
  return [...joined, ...starting]
}

export function groupsOn(view: ClusterView, machine: string): PlacedGroup[] {
  return placedGroupsOf(view).filter(({ members }) => members.some((member) => member.machine === machine))
}

export function unknownMachine({ catalogue }: ClusterView, name: string): MqError {
  const names = [...catalogue.all(MACHINES)].map(([each]) => each).sort()
  return new MqError(
    'notFound',
    `the cluster has no machine ${name}. Its machines are: ${names.join(', ') || 'none'}`,
  )
}

function byKey([one]: [string, unknown], [other]: [string, unknown]): number {
  return one < other ? -1 : 1
}
