import { groupedBy } from '../../../base/lists.ts'
import { ClientError } from '../../../client/client-error.ts'
import { RAISE_LEVEL } from '../../../protocol/catalogue/adoption.ts'
import { CLUSTER, ROLES_LEVEL, SPANNING_LEVEL } from '../../../protocol/catalogue/cluster.ts'
import { GROUPS } from '../../../protocol/catalogue/groups.ts'
import { KAFKA_USE_INFO, LATER_PORT_INFO } from '../../../protocol/model/port-facts.ts'
import { type BrokerAddress, type Cluster, isMaster } from '../../cluster/cluster.ts'
import { mapConcurrently } from '../../cluster/many-requests.ts'
import { namesrvsBelow } from '../../cluster/namesrv-users.ts'
import { statusAt } from '../../cluster/refused-brokers.ts'
import { extendedInfo } from '../../cluster/runtime-info.ts'
import type { CatalogueReader } from '../catalogue/catalogue-reader.ts'
import type { UpgradePlan } from '../replication/group-upgrade.ts'
import type { AdoptionPlan } from './adoption-plan.ts'

/** The plan for raising a catalogue's feature level, after which its groups appear as one cluster to Kafka clients. */
export interface LevelPlan {
  /** The feature level change to make. Undefined if the level stays. */
  readonly raise?:
    | { readonly leader: CatalogueReader; readonly first: string | undefined; readonly level: number }
    | undefined
  readonly obstacles: readonly string[]
  readonly notes: readonly string[]
}

interface BrokerLevelInfo extends BrokerAddress {
  /** The broker's runtime info. Empty if it does not respond. */
  readonly info: ReadonlyMap<string, string>
  /** The feature level that a master or leader will have after the upgrade. 0 for other brokers. */
  readonly level: number
  readonly tableLevel: number
}

/** @throws ClientError */
export async function planLevel(
  cluster: Cluster,
  { keeper, reader, steps }: AdoptionPlan,
  upgrades: readonly UpgradePlan[],
): Promise<LevelPlan> {
  const leader = steps[0]?.leader
  if (!leader) return { obstacles: [], notes: [] }
  const present = (await reader?.all(CLUSTER))?.get('')?.level ?? 0
  const recorded = (await reader?.all(GROUPS))?.keys() ?? []
  const groups = new Set([keeper, ...recorded, ...steps.map((step) => step.leader.status.group)])
  const registered = await cluster.selectedBrokers({ cluster: leader.status.clusterName })
  const brokers = await mapConcurrently(
    [...groups].flatMap((group) => registered.filter(({ brokerName }) => brokerName === group)),
    (broker) => fetchLevelInfo(cluster, broker, upgrades),
  )
  const below = (wanted: number): string[] =>
    [...groups].filter(
      (group) => !brokers.some(({ brokerName, tableLevel }) => brokerName === group && tableLevel >= wanted),
    )
  const behind = below(SPANNING_LEVEL)
  if (present < SPANNING_LEVEL && behind.length > 0)
    return {
      obstacles: [],
      notes: [`The catalogue keeps its level until these groups run and are upgraded: ${behind.join(', ')}.`],
    }
  const olderNamesrvs = present < ROLES_LEVEL ? await namesrvsBelow(cluster, ROLES_LEVEL) : []
  const older = present < ROLES_LEVEL ? [...below(ROLES_LEVEL), ...olderNamesrvs] : []
  const level = older.length > 0 ? SPANNING_LEVEL : ROLES_LEVEL
  const waiting =
    older.length > 0 ? [`Roles wait until these servers run and are upgraded: ${older.join(', ')}.`] : []
  const { first, notes, obstacles } = planKafkaMerge(brokers.filter(({ level }) => level >= SPANNING_LEVEL))
  return {
    obstacles,
    notes: [...notes, ...portNotes(brokers), ...waiting],
    raise: present >= level ? undefined : { leader, first, level },
  }
}

/** @throws ClientError */
export async function raiseLevel({ raise }: LevelPlan): Promise<void> {
  await raise?.leader.call(RAISE_LEVEL, { level: raise.level, first: raise.first })
}

async function fetchLevelInfo(
  cluster: Cluster,
  broker: BrokerAddress,
  upgrades: readonly UpgradePlan[],
): Promise<BrokerLevelInfo> {
  try {
    const info = await extendedInfo(cluster, broker.address)
    const features = isMaster(broker) && (await statusAt(cluster, broker.address))?.self.features
    if (!features) return { ...broker, info, level: 0, tableLevel: 0 }
    const upgrade = upgrades.find(
      ({ brokerName, state }) => brokerName === broker.brokerName && state === 'ready',
    )
    const level = upgrade && !upgrade.isForTables ? upgrade.level : features.level
    return { ...broker, info, level, tableLevel: upgrade?.level ?? features.tableLevel ?? level }
  } catch (error) {
    if (!(error instanceof ClientError)) throw error
    return { ...broker, info: new Map(), level: 0, tableLevel: 0 }
  }
}

/** Plans merging broker groups into one Kafka cluster. The cluster, node and producer ids of only one group survive. */
function planKafkaMerge(
  leaders: readonly BrokerLevelInfo[],
): Omit<LevelPlan, 'raise'> & { first: string | undefined } {
  const byUse = groupedBy(leaders, ({ info }) => info.get(KAFKA_USE_INFO) ?? '')
  const namesOf = (...uses: string[]): string[] =>
    uses.flatMap((use) => byUse.get(use) ?? []).map(({ brokerName }) => brokerName)
  const [first] = namesOf('member', 'busy', 'used', 'new')
  const othersOf = (...uses: string[]): string =>
    namesOf(...uses)
      .filter((name) => name !== first)
      .join(', ')
  const [busy, used, all] = [othersOf('busy'), othersOf('used'), othersOf('used', 'new')]
  const notes = [
    all &&
      `These groups enter the Kafka cluster of ${first}, whose clients must reach their Kafka ports: ${all}.`,
    used &&
      `The Kafka clients of ${used} get another cluster id, and share group ids and transactional ids with those of ${first}.`,
  ]
  const obstacle = `${busy} would merge with the Kafka cluster of ${first}. Stop the Kafka clients of ${busy}, and let their transactions end.`
  return { first, notes: notes.filter(Boolean), obstacles: busy ? [obstacle] : [] }
}

function portNotes(brokers: readonly BrokerLevelInfo[]): string[] {
  const ports = brokers.flatMap(({ address, brokerName, info }) => {
    const port = info.get(`${LATER_PORT_INFO}kafkaListenPort`)
    if (port === undefined || info.has(KAFKA_USE_INFO)) return []
    const advertised = info.get(`${LATER_PORT_INFO}advertisedKafkaAddress`)
    return `${port === '0' ? 'a free one' : port}${advertised ? ` as ${advertised}` : ''} (${brokerName} at ${address})`
  })
  return ports.length > 0
    ? [`Kafka clients must also reach these ports, which the upgrade opens: ${ports.join(', ')}.`]
    : []
}
