import type { Access, Action } from '../../../auth/policy.ts'
import type { KafkaCaller } from './call.ts'
import { int32, withDefault } from './codec/schema.ts'
import type { GatewayParts } from './kafka-parts.ts'

/** The schema field with a user's permitted operations as bits. The default means that the client did not ask. */
export const authorizedOperations = withDefault(int32, -(2 ** 31))

export const AclOperation = {
  READ: 1 << 3,
  WRITE: 1 << 4,
  CREATE: 1 << 5,
  DELETE: 1 << 6,
  ALTER: 1 << 7,
  DESCRIBE: 1 << 8,
  CLUSTER_ACTION: 1 << 9,
  DESCRIBE_CONFIGS: 1 << 10,
  ALTER_CONFIGS: 1 << 11,
  IDEMPOTENT_WRITE: 1 << 12,
} as const

const CLUSTER_OPERATIONS: OperationTable = [
  [AclOperation.DESCRIBE, ['Get', 'List']],
  [AclOperation.ALTER | AclOperation.ALTER_CONFIGS, ['Update']],
]

export function clusterAccess({ broker }: GatewayParts, anyOf: readonly Action[]): Access {
  return { resource: { type: 'Cluster', name: broker.settings.brokerClusterName }, anyOf }
}

/**
 * Returns the bits of the cluster operations that a caller may do. All users get DescribeConfigs and IdempotentWrite.
 * Only unrestricted callers get Create and ClusterAction, because no policy grants them.
 */
export function clusterOperationsOf(parts: GatewayParts, caller: KafkaCaller): number {
  const granted = operationsIn(CLUSTER_OPERATIONS, (anyOf) => caller.mayDo(clusterAccess(parts, anyOf), true))
  const unlimited = caller.connection.caller.mayDoAll ? AclOperation.CREATE | AclOperation.CLUSTER_ACTION : 0
  return granted | unlimited | AclOperation.DESCRIBE_CONFIGS | AclOperation.IDEMPOTENT_WRITE
}

/** Pairs Kafka's operation bits for one resource type with the policy actions that allow them. */
export type OperationTable = readonly (readonly [bits: number, anyOf: readonly Action[]])[]

export function operationsIn(table: OperationTable, mayDo: (anyOf: readonly Action[]) => boolean): number {
  return table.reduce((all, [bits, anyOf]) => (mayDo(anyOf) ? all | bits : all), 0)
}
