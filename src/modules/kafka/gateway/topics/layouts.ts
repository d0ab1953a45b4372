// Chooses the broker groups that get the partitions which a Kafka client requests.

import { lowestOf } from '../../../../base/lists.ts'
import { GROUPS } from '../../../../protocol/catalogue/groups.ts'
import { groupsWithPort } from '../cluster/cluster-join.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { replicaIdsOf } from './cluster-calls.ts'

/** The smallest replica count among these broker groups. A group that is down has its count in the catalogue. */
export function copiesOf({ broker, cluster }: GatewayParts, groups: readonly string[]): number {
  const countOf = (group: string): number =>
    replicaIdsOf(cluster.viewOf(group)).length || broker.catalogue.get(GROUPS, group)?.members.length || 1
  return lowestOf(Array.from(new Set(groups), countOf))
}

export function groupsWithCopies(parts: GatewayParts, copiesMin: number): string[] {
  return groupsWithPort(parts).filter((group) => copiesOf(parts, [group]) >= copiesMin)
}

/**
 * Maps each manual replica assignment to the broker group of its first broker. Undefined unless each such group exists
 * and has enough brokers, because scripts often use the broker ids of a former cluster.
 */
export function assignedGroups(
  { cluster, state }: GatewayParts,
  assignments: readonly { readonly brokerIds: readonly number[] }[],
  addedCount: number,
): string[] | undefined {
  if (assignments.length !== addedCount) return undefined
  const all = state.peers.groups.map((group) => ({ group, ids: replicaIdsOf(cluster.viewOf(group)) }))
  const groups = assignments.flatMap(
    ({ brokerIds }) =>
      all.find(({ ids }) => ids.length >= brokerIds.length && ids.includes(brokerIds[0] ?? -1))?.group ?? [],
  )
  return groups.length === addedCount ? groups : undefined
}
