import { MqError, messageOf } from '../../base/errors.ts'
import { isLoopback } from '../../base/written/address.ts'
import type { Catalogue } from '../../broker/tables/catalogue/catalogue.ts'
import { type GroupReport, rosterMemberOf } from '../../protocol/catalogue/group-report.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import { type GroupTraits, MACHINES } from '../../protocol/catalogue/machines.ts'
import type { Safeguards } from '../../protocol/catalogue/safeguards.ts'
import type { PlacedGroup, TargetMachine } from './planner/member-planner.ts'

/** The groups and machines that are in contact with the catalogue keeper, by name. */
export interface LiveServers {
  readonly groups: ReadonlySet<string>
  readonly machines: ReadonlySet<string>
}

/** The cluster as operations on machines see it. They change it only through the catalogue. */
export interface ClusterView {
  readonly catalogue: Pick<Catalogue, 'all' | 'get' | 'group'>
  /** The settings, such as the cluster name and log file size, that a new broker group gets. */
  readonly traits: GroupTraits
  /** Returns the keeper's current safety settings, which a new group must at least match. */
  safeguards(): Safeguards
  /** Whether the catalogue has an entry or a tombstone for this name. */
  wasGroup(name: string): boolean
  live(): Promise<LiveServers>
  /** Requests a Raft group's report from its leader. */
  reportOf(group: string): Promise<GroupReport>
}

export interface Reports {
  readonly reports: ReadonlyMap<string, GroupReport>
  /** An error text for each broker group that did not send its report. */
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
export function targetsOf({ catalogue }: ClusterView, live: LiveServers, isRaft: boolean): TargetMachine[] {
  const machines = [...catalogue.all(MACHINES)].sort(byKey)
  const isLocal = machines.every(([, { host }]) => isLoopback(host))
  return machines
    .filter(([name, { state }]) => state === 'active' && live.machines.has(name))
    .filter(([, { host, peerPort }]) => !isRaft || (peerPort > 0 && isLocal === isLoopback(host)))
    .map(([name, { zone }]) => ({ name, zone }))
}

/** Returns all groups with their members, including starting ones. A report overrides the catalogue's member list. */
export function placedGroupsOf({ catalogue }: ClusterView, reports?: Reports['reports']): PlacedGroup[] {
  const joined = [...catalogue.all(GROUPS)].sort(byKey).map(([name, { isRaft, members }]) => {
    const report = reports?.get(name)
    if (!report) return { name, isMovable: isRaft, members }
    const seats = members
      .filter((member) => rosterMemberOf(report, member.name) && !report.cancelled.includes(member.name))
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
