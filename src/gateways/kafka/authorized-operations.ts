import type { Action } from '../../auth/policy.ts'
import { int32, withDefault } from './codec/schema.ts'

/** The operations that a user may do, as bits. The default means that the client has not asked. */
export const authorizedOperations = withDefault(int32, -(2 ** 31))

export const AclOperation = {
  READ: 1 << 3,
  WRITE: 1 << 4,
  CREATE: 1 << 5,
  DELETE: 1 << 6,
  ALTER: 1 << 7,
  DESCRIBE: 1 << 8,
  DESCRIBE_CONFIGS: 1 << 10,
  ALTER_CONFIGS: 1 << 11,
  IDEMPOTENT_WRITE: 1 << 12,
} as const

/** Each user has these. Kafka's calls that change a cluster are not served. */
export const CLUSTER_OPERATIONS: number =
  AclOperation.DESCRIBE | AclOperation.DESCRIBE_CONFIGS | AclOperation.IDEMPOTENT_WRITE

/** Kafka's operations on a kind of resource, and the actions that allow them. */
export type OperationTable = readonly (readonly [bits: number, anyOf: readonly Action[]])[]

export function operationsIn(table: OperationTable, mayDo: (anyOf: readonly Action[]) => boolean): number {
  return table.reduce((all, [bits, anyOf]) => (mayDo(anyOf) ? all | bits : all), 0)
}
