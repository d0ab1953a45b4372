import { groupedBy } from '../../../base/lists.ts'
import { ClientError } from '../../../client/client-error.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import { mapConcurrently } from '../../cluster/many-requests.ts'
import { CatalogueReader, catalogueStatus } from '../catalogue/catalogue-reader.ts'

/** The registered broker groups of one cluster, whether or not they are in a catalogue. */
export interface ClusterGroups {
  /** The masters and leaders that support catalogues, by group. */
  readonly leaders: ReadonlyMap<string, CatalogueReader>
  /** The broker groups whose master runs RocketMQ or an earlier TernMQ release. */
  readonly foreign: readonly string[]
  /** The broker groups that could not be queried, each with the reason. */
  readonly failures: ReadonlyMap<string, string>
}

/**
 * @param name the cluster name; may be omitted if only one cluster is registered
 * @throws ClientError
 */
export async function fetchClusterGroups(cluster: Cluster, name: string | undefined): Promise<ClusterGroups> {
  const brokers = await cluster.selectedBrokers({ cluster: name })
  const names = [...new Set(brokers.map((each) => each.cluster))]
  if (names.length > 1)
    throw new ClientError('invalidParameter', `Choose one of ${names.join(', ')} with --cluster.`)
  const found = await mapConcurrently(
    [...groupedBy(brokers, (each) => each.brokerName)],
    async ([group, members]) => {
      const master = members.find(({ brokerId }) => brokerId === 0)
      return {
        group,
        answer: master ? await leaderAt(cluster, master.address) : 'it has no master or leader',
      }
    },
  )
  const census = {
    leaders: new Map<string, CatalogueReader>(),
    foreign: [] as string[],
    failures: new Map<string, string>(),
  }
  for (const { answer, group } of found) {
    if (answer === undefined) census.foreign.push(group)
    else if (typeof answer === 'string') census.failures.set(group, answer)
    else census.leaders.set(group, answer)
  }
  return census
}

/** Opens a catalogue reader at a master or leader. Returns an error text on failure. */
async function leaderAt(cluster: Cluster, address: string): Promise<CatalogueReader | string | undefined> {
  try {
    const status = await catalogueStatus(cluster, address)
    if (status?.isLeader === false) return `${address} is no longer its leader`
    return status && new CatalogueReader(cluster, address, status)
  } catch (error) {
    if (!(error instanceof ClientError)) throw error
    return error.message
  }
}

/**
 * Returns the leaders that share one catalogue.
 * @param group selects the catalogue that this broker group is in. Default: the one with most running groups
 */
export function joinedLeaders({ leaders }: ClusterGroups, group = ''): CatalogueReader[] {
  const joined = [...leaders.values()].filter(({ status }) => status.isJoined)
  const byId = groupedBy(joined, ({ status }) => status.position.clusterId)
  const chosen = byId.get(leaders.get(group)?.status.position.clusterId ?? '')
  return chosen ?? [...byId.values()].sort((one, other) => other.length - one.length)[0] ?? []
}

/**
 * Returns a leader that has joined a catalogue.
 * @param group default: any broker group
 * @throws ClientError notFound
 */
export function requireJoined(census: ClusterGroups, group?: string): CatalogueReader {
  const leader = group === undefined ? joinedLeaders(census)[0] : census.leaders.get(group)
  if (leader?.status.isJoined) return leader
  const [failure] = [...census.failures].filter(([name]) => name === (group ?? name))
  if (failure) throw new ClientError('notFound', `${failure[0]} cannot be asked: ${failure[1]}`)
  const subject = group === undefined ? 'No running group is' : `${group} is not a running group`
  throw new ClientError('notFound', `${subject} in a catalogue. See: ternmq cluster upgrade --dry-run`)
}
