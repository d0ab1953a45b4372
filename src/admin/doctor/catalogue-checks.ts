import { ReportingCluster } from '../reports/reporting-cluster.ts'
import { catalogueProblems } from '../reports/topologies.ts'
import type { TopologyProblem } from '../reports/topology-problems.ts'
import type { VerbContext } from '../verb.ts'
import type { Report } from './report.ts'

const REMEDIES: Partial<Record<TopologyProblem['kind'], string>> = {
  keeperDown: 'start the keeper. If its store is lost, run ternmq cluster recover-catalogue',
  brokerGroupDown: 'start or reconnect its brokers. If they are lost, run ternmq cluster remove-group',
  machineDown: 'start or reconnect it. If it is lost, run ternmq cluster drain-machine, then forget-machine',
  brokenLink: 'repair the network between the two leaders',
  startFailed: 'remove the cause. The machine tries again by itself',
  operationStuck: 'remove the cause, or run ternmq cluster cancel',
}

/** Compares the running machines and broker groups with those recorded in the catalogue. */
export async function checkCatalogue({ clock, cluster, notify }: VerbContext, report: Report): Promise<void> {
  const warn = (text: string): void => report('cluster', text, 'run: ternmq cluster groups', 'skipped')
  const survey = new ReportingCluster({ clock, cluster, notify, warn })
  for (const { command, finding, kind } of await catalogueProblems(survey, {})) {
    // Do not fail if a single broker keeps the catalogue: a cluster of two machines cannot have a Raft group.
    const result = kind === 'singleKeeper' ? 'skipped' : undefined
    report('cluster', finding, REMEDIES[kind] ?? `run: ${command}`, result)
  }
}
