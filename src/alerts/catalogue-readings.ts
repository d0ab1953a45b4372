import { keeperDown, type TopologyProblem, topologyProblems } from '../admin/reports/topology-problems.ts'
import { groupedBy } from '../base/lists.ts'
import type { Catalogue } from '../broker/tables/catalogue/catalogue.ts'
import { type Alert, CATALOGUE_ALERT_KINDS } from '../protocol/body/alerts.ts'
import { CLUSTER } from '../protocol/catalogue/cluster.ts'
import { GROUPS } from '../protocol/catalogue/groups.ts'
import { MACHINES } from '../protocol/catalogue/machines.ts'
import type { Reading } from './reading.ts'

/** So many groups report a missing keeper. Hundreds of equal alerts would hide the others. */
const REPORTERS_MAX = 3

/**
 * The readings of a master or leader about its cluster. The keeper watches all others, and a few of those watch the keeper.
 * @param open the shared alerts
 */
export async function catalogueReadings(catalogue: Catalogue, open: readonly Alert[]): Promise<Reading[]> {
  const found = (await problemsSeenBy(catalogue)).map(
    ({ broker, command, finding, kind, machine, operation, severity }): Reading => ({
      kind,
      subject: String(machine ?? operation ?? broker),
      state: { severity, finding, command },
    }),
  )
  const solved = open.flatMap(({ kind: name, subject }): Reading[] => {
    const kind = CATALOGUE_ALERT_KINDS.find((each) => each === name)
    const lasts = kind && found.some((each) => each.kind === kind && each.subject === subject)
    // after a hand-over, the next keeper has its own alerts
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
  return reason && reportersOf(catalogue, keeper).includes(group) ? [keeperDown(keeper, reason)] : []
}

/** They are on different machines, because the groups beside the keeper often fail with it. */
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
