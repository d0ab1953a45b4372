import { type BrokerAddress, isMaster } from '../../../../admin/cluster/cluster.ts'
import { namesrvValueOf } from '../../../../admin/topics/queue-lists.ts'
import { ClientError } from '../../../../client/client-error.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import type { ImportJob } from './import-job.ts'

/** Key-value namespace at the target's NameServers that stores the source-to-target broker mapping. */
const NAMESPACE = 'TERN_IMPORT'

/** The masters of both clusters, and which target broker gets each source broker's queues. */
export interface BrokerPairs {
  readonly sources: readonly BrokerAddress[]
  readonly targets: readonly BrokerAddress[]
  /** Target broker names by source broker name. */
  readonly names: ReadonlyMap<string, string>
}

/**
 * Maps source brokers to target brokers: by name if the target has all names, else consecutive sources to each target.
 * Clients sort queues by broker, so the queue order and each key's queue are preserved.
 * @param sources sorted names, as are `targets`
 */
export function pairNames(sources: readonly string[], targets: readonly string[]): Map<string, string> {
  const hasAll = sources.every((name) => targets.includes(name))
  const share = Math.min(targets.length / sources.length, 1)
  return new Map(
    sources.map((name, index) => [name, hasAll ? name : (targets[Math.floor(index * share)] ?? '')]),
  )
}

/**
 * Finds and pairs the masters. Keeps an earlier import's pairs, so a broker that is down is waited for.
 * @throws ClientError notMaster if one is down; invalidParameter if both clusters have a broker in common
 */
export async function brokerPairsOf(job: ImportJob): Promise<BrokerPairs> {
  const { context, options, source } = job
  const [ofSource, ofTarget] = await Promise.all([source.brokers(), context.cluster.brokers()])
  const shared = ofSource.find(({ address }) => ofTarget.some((other) => other.address === address))
  if (shared)
    throw new ClientError(
      'invalidParameter',
      `Source and target are the same: both have the broker at ${shared.address}. The target needs NameServers of its own; name them with -n or --context.`,
    )
  const earlier = parsePairs(await namesrvValueOf(context.cluster, keyOf(job)))
  const sources = mastersOf(ofSource, {
    side: 'source',
    cluster: options.sourceCluster,
    needed: earlier.keys(),
  })
  const targets = mastersOf(ofTarget, { side: 'target', cluster: options.cluster, needed: earlier.values() })
  const namesOf = (brokers: readonly BrokerAddress[]): string[] => brokers.map(({ brokerName }) => brokerName)
  return { sources, targets, names: new Map([...pairNames(namesOf(sources), namesOf(targets)), ...earlier]) }
}

/** Stores the broker mapping at the target's NameServers, for later imports. */
export async function storePairs(job: ImportJob, { names }: BrokerPairs): Promise<void> {
  const { cluster } = job.context
  const value = [...names].map((pair) => pair.map(encodeURIComponent).join('=')).join(';')
  if (value !== (await namesrvValueOf(cluster, keyOf(job))))
    await cluster.eachNamesrv(RequestCode.PUT_KV_CONFIG, { ...keyOf(job), value })
}

function parsePairs(text: string | undefined): Map<string, string> {
  const pairs = [...(text ?? '').matchAll(/([^;=]+)=([^;=]+)/g)]
  return new Map(pairs.map(([, from = '', to = '']) => [decodeURIComponent(from), decodeURIComponent(to)]))
}

/** Names the source in the key-value settings of the target's NameServers. */
export function keyOf({ options, source }: ImportJob): { namespace: string; key: string } {
  const addresses = source.client.admin.namesrvAddresses.toSorted().join(',')
  return { namespace: NAMESPACE, key: [addresses, options.sourceCluster].filter(Boolean).join('/') }
}

function mastersOf(
  all: readonly BrokerAddress[],
  { side, cluster, needed }: { side: string; cluster: string | undefined; needed: Iterable<string> },
): BrokerAddress[] {
  const chosen = all.filter((broker) => (cluster ?? broker.cluster) === broker.cluster)
  const masters = chosen.filter(isMaster).sort((one, other) => (one.brokerName < other.brokerName ? -1 : 1))
  const missing = [...needed, ...chosen.map(({ brokerName }) => brokerName)].find(
    (name) => !masters.some(({ brokerName }) => brokerName === name),
  )
  if (missing !== undefined)
    throw new ClientError('notMaster', `${missing} of the ${side} has no running master`)
  if (masters.length > 0) return masters
  throw new ClientError(
    'notMaster',
    `the ${side} has no broker${cluster === undefined ? '' : ` of cluster ${cluster}`}`,
  )
}
