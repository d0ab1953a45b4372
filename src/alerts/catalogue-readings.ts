import {
  keeperDownProblem,
  type TopologyProblem,
  topologyProblems,
} from '../admin/reports/topology-problems.ts'
import { groupedBy } from '../base/lists.ts'
import type { Catalogue } from '../broker/tables/catalogue/catalogue.ts'
import { type Alert, CATALOGUE_ALERT_KINDS } from '../protocol/body/alerts.ts'
import { CLUSTER } from '../protocol/catalogue/cluster.ts'
import { GROUPS } from '../protocol/catalogue/groups.ts'
import { MACHINES } from '../protocol/catalogue/machines.ts'
import type { AlertReading } from './reading.ts'

/** At most this many broker groups raise an alert for a missing catalogue keeper, to avoid a flood of duplicates. */
const REPORTERS_MAX = 3

/**
 * Returns a master's or leader's readings about its cluster. The catalogue keeper watches all other groups, and a few
 * of them watch the keeper.
 * @param open the open alerts of the replicated table
 */
export async function catalogueReadings(
  catalogue: Catalogue,
  open: readonly Alert[],
): Promise<AlertReading[]> {
  const found = (await problemsSeenBy(catalogue)).map(
    ({ broker, command, finding, kind, machine, operation, severity }): AlertReading => ({
      kind,
      subject: String(machine ?? operation ?? broker),
      state: { severity, finding, command },
    }),
  )
  const solved = open.flatMap(({ kind: name, subject }): AlertReading[] => {
    const kind = CATALOGUE_ALERT_KINDS.find((each) => each === name)
    const lasts = kind && found.some((each) => each.kind === kind && each.subject === subject)
    // Only the current keeper may resolve alerts about other groups: a former keeper no longer watches them.
    const isWatched = catalogue.isKeeper || kind === 'keeperDown'
    return kind && isWatched && !lasts ? [{ kind, subject, state: 'fine' }] : []
  })
  return [...found, ...solved]
}

async function problemsSeenBy(catalogue: Catalogue): Promise<TopologyProblem[]> {
  const { group, isJoined, isKeeper, observer } = catalogue
  if (!isJoined || !observer) return []
  if (isKeeper) {
    const [machines, operations] = [new Map(catalogue.all(MACHINES)), observer.operations()]
    return topologyProblems({ overview: await observer.overview(), machines, operations, answers: new Map() })
  }
  const [keeper = '', reason] = [catalogue.get(CLUSTER, '')?.keeper, observer.keeperProblem()]
  return reason && reportersOf(catalogue, keeper).includes(group) ? [keeperDownProblem(keeper, reason)] : []
}

/** Picks the broker groups that alert on a keeper outage, from different machines so that they do not fail together. */
function reportersOf(catalogue: Catalogue, keeper: string): string[] {
  const others = [...catalogue.all(GROUPS)]
    .filter(([name, { state }]) => name !== keeper && state !== 'drained')
    .sort(([one], [other]) => (one < other ? -1 : 1))
  const byMachines = groupedBy(others, ([, { members }]) =>
    members
      .map(({ machine }) => machine)
      .sort()
      .join(),
  )
  return [...byMachines.values()].slice(0, REPORTERS_MAX).flatMap(([first]) => first?.[0] ?? [])
}
