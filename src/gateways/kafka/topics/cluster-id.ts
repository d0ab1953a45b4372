import { idFrom } from '../../../broker/metadata/topic-ids.ts'
import type { GatewayParts } from '../kafka-parts.ts'

/** Clusters that were created at this feature level or later get a random id. */
const RANDOM_SINCE_LEVEL = 4

/** Called before a gateway serves clients. The first leader of a new cluster stores its id. */
export function settleClusterId(parts: GatewayParts): void {
  const { broker, cluster, state } = parts
  if (cluster.isLeader && clusterIdOf(parts) === undefined)
    state.producerIds.storeClusterId(idFrom(broker.host.random.fork('cluster id').bytes(16)))
}

/**
 * The brokers of one name are a cluster to Kafka clients.
 * @returns undefined at a replica that has not copied the id yet
 */
export function clusterIdOf({ broker, cluster, state }: GatewayParts): string | undefined {
  const stored = state.producerIds.clusterId
  if (stored !== undefined) return stored
  const { level, levelMin } = broker.store.features.state
  // an older cluster reaches the level only by an upgrade, which raises `levelMin` for good
  const isNew = level >= RANDOM_SINCE_LEVEL && levelMin < RANDOM_SINCE_LEVEL
  if (isNew || !(cluster.isLeader || broker.topics.isFound)) return undefined
  return `${broker.settings.brokerClusterName}-${broker.settings.brokerName}`
}
