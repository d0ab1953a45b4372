import type { GatewayParts } from '../kafka-parts.ts'

/**
 * The brokers of one name are a cluster to Kafka clients.
 * @returns undefined at a replica that has not copied the id yet
 */
export function clusterIdOf({ broker, cluster, state }: GatewayParts): string | undefined {
  const stored = state.producerIds.clusterId
  if (stored !== undefined) return stored
  if (!cluster.isLeader && (state.lacksClusterId || !broker.topics.isFound)) return undefined
  return `${broker.settings.brokerClusterName}-${broker.settings.brokerName}`
}
