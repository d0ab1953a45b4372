import { ClientError } from '../../client/client-error.ts'
import { MACHINES } from '../../protocol/catalogue/machines.ts'
import { decodeOperations, type OperationStatus } from '../../protocol/catalogue/operations.ts'
import type { CatalogueOverview } from '../../protocol/catalogue/overview.ts'
import type { CatalogueStatus } from '../../protocol/catalogue/status.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { type BrokerChoice, isUnreachableError } from '../cluster/cluster.ts'
import { CatalogueReader, catalogueStatus } from '../topology/catalogue/catalogue-reader.ts'
import { isBehind, type Topology } from '../topology/catalogue/topology.ts'
import { type ReportingCluster, unlessRefused } from './reporting-cluster.ts'
import { type TopologyProblem, topologyProblems } from './topology-problems.ts'

/** How long to wait for a catalogue change in progress to reach all broker groups. */
const CATCH_UP_MS = 1000

export type ClusterTopology = Topology & { readonly cluster: string }

/**
 * Fetches the topology of each selected cluster that has a catalogue.
 * @param choice `broker` omits the other groups, the supervisors and the operations. That group may be down
 * @throws ClientError
 */
export async function topologiesOf(
  survey: ReportingCluster,
  { broker, cluster }: BrokerChoice,
): Promise<ClusterTopology[]> {
  const address = broker?.includes(':') ? broker : undefined
  const names = new Set(
    (await survey.selectedBrokers({ cluster, broker: address })).map((each) => each.cluster),
  )
  const found = [...names].map(async (name) => {
    const reader = await CatalogueReader.find(survey, { cluster: name, broker: address })
    return reader ? [await topologyAt(survey, reader, address ? reader.status.group : broker)] : []
  })
  return (await Promise.all(found)).flat()
}

/** Lists the problems that the catalogues reveal. Warns if a catalogue cannot be read. */
export async function catalogueProblems(
  survey: ReportingCluster,
  choice: BrokerChoice,
): Promise<TopologyProblem[]> {
  try {
    const all = (await topologiesOf(survey, choice)).flatMap(topologyProblems)
    // If only one broker group is selected, omit machine problems, which need the state of all groups on a machine.
    return all.filter(({ machine }) => choice.broker === undefined || machine === undefined)
  } catch (error) {
    if (!(error instanceof ClientError)) throw error
    survey.warn(`machines and broker groups are not checked: ${error.message}`)
    return []
  }
}

async function topologyAt(
  survey: ReportingCluster,
  reader: CatalogueReader,
  group: string | undefined,
): Promise<ClusterTopology> {
  const overview = await overviewAfterCatchUp(survey, reader)
  const groups = overview.groups.filter(({ name }) => name === (group ?? name))
  const addresses = groups.flatMap(({ members }) => members.flatMap(({ address }) => address || []))
  const [answers, machines, operations] = await Promise.all([
    fetchMemberStatuses(survey, addresses),
    group ? [] : reader.all(MACHINES),
    group || !reader.isKeeper ? [] : operationsAt(survey, reader.address),
  ])
  const cluster = reader.status.clusterName
  return { cluster, overview: { ...overview, groups }, answers, machines: new Map(machines), operations }
}

async function overviewAfterCatchUp(
  { clock }: ReportingCluster,
  reader: CatalogueReader,
): Promise<CatalogueOverview> {
  const first = await reader.overview()
  if (!first.groups.some((group) => isBehind(first, group))) return first
  await new Promise<void>((resolve) => clock.after(CATCH_UP_MS, resolve))
  return { ...(await reader.overview()), revision: first.revision }
}

/** Asks all members for their catalogue status at once, so that the timeouts of unresponsive ones overlap. */
async function fetchMemberStatuses(
  survey: ReportingCluster,
  addresses: readonly string[],
): Promise<Topology['answers']> {
  const answers = new Map<string, CatalogueStatus | string>()
  const ask = async (address: string): Promise<void> => {
    try {
      const status = await unlessRefused(catalogueStatus(survey, address))
      if (status) answers.set(address, status)
    } catch (error) {
      if (!isUnreachableError(error)) throw error
      answers.set(address, error.message)
    }
  }
  await Promise.all(addresses.map(ask))
  return answers
}

async function operationsAt(survey: ReportingCluster, address: string): Promise<OperationStatus[]> {
  const response = await unlessRefused(survey.broker(address, RequestCode.TERN_GET_OPERATIONS))
  return response ? decodeOperations(response.body) : []
}
