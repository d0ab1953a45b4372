import { ownClusterIdOf } from '../cluster/cluster-join.ts'
import type { GatewayParts } from '../kafka-parts.ts'

/** @returns the Kafka cluster id; undefined at a replica that has not copied the id yet */
export function clusterIdOf({ broker, cluster, state }: GatewayParts): string | undefined {
  const stored = state.peers.clusterId ?? state.producerIds.clusterId
  if (stored !== undefined) return stored
  if (!cluster.isLeader && (state.lacksClusterId || !broker.topics.isFound)) return undefined
  return ownClusterIdOf({ broker, state })
}
