// What the admin calls have in common.

import type { Action } from '../../../../auth/policy.ts'
import { MqError } from '../../../../base/errors.ts'
import { clusterAccess } from '../authorized-operations.ts'
import type { KafkaCaller } from '../call.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { array, int16, int32, nullable, string, struct } from '../codec/schema.ts'
import { resultsOf } from '../item-results.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { type ErrorFields, Refusal } from '../refusal.ts'

export const errorFields = { errorCode: int16, errorMessage: nullable(string) }
export const topicPartitions = array(struct({ name: string, partitions: array(int32) }))

/** Handler options for read-only calls. A follower forwards them, so that a client sees its own changes. */
export const READ_CALL_OPTIONS = {
  role: 'any',
  permissions: 'perItem',
  audit: 'none',
  prefersLeader: (): boolean => true,
} as const
export const CHANGE_CALL_OPTIONS = { role: 'controller', permissions: 'perItem' } as const

/** The policy actions that correspond to Kafka's Describe operation on the cluster. */
export const DESCRIBE_ACTIONS: readonly Action[] = ['Get', 'List']

/** @throws Refusal unless the user has at least one of these actions on the cluster resource */
export function requireCluster(parts: GatewayParts, caller: KafkaCaller, anyOf: readonly Action[]): void {
  const access = clusterAccess(parts, anyOf)
  if (!caller.mayDo(access))
    throw new Refusal(
      ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
      `this call requires ${anyOf.join(' or ')} on Cluster:${access.resource.name}`,
    )
}

/** @throws Refusal if a request has more items than its call handles */
export function limitItems({ length }: readonly unknown[], countMax: number): void {
  if (length > countMax)
    throw new Refusal(ErrorCode.POLICY_VIOLATION, `a request may have ${countMax} items: send them in parts`)
}

/** Applies user or policy changes item by item, and then sends the user table to the replicas once. */
export function changeAccounts<Item, Result>(
  parts: GatewayParts,
  items: readonly Item[],
  change: (item: Item) => Result | Promise<Result>,
): Promise<(Result | ErrorFields)[]> {
  const copies = parts.server.accounts?.copies
  const work = copies ? (item: Item): Result | Promise<Result> => copies.hold(() => change(item)) : change
  return resultsOf<Item, Result>(parts, items, work).finally(() => copies?.release())
}

export function invalidRequest(reason: string): Refusal {
  return new Refusal(ErrorCode.INVALID_REQUEST, reason)
}

/** Runs `step`, and rethrows an MqError as a Refusal with this Kafka error code. */
export function withKafkaErrorCode(code: number, step: () => void): void {
  try {
    step()
  } catch (error) {
    throw error instanceof MqError ? new Refusal(code, error.message) : error
  }
}

/** The error for an item that this broker applied, but that did not reach all other servers. */
interface PartlyAppliedError extends ErrorFields {
  readonly isApplied: true
}

export function partlyAppliedErrorOf(missed: readonly string[]): PartlyAppliedError | undefined {
  if (missed.length === 0) return undefined
  const errorMessage = `this broker has the change, but it has missed ${missed.join(', ').slice(0, 1000)}. Repeat the change. If your tool then skips it, undo it first`
  return { errorCode: ErrorCode.UNKNOWN_SERVER_ERROR, errorMessage, isApplied: true }
}

/** An item's error code for the audit log. A change that this broker applied counts as a success there. */
export function localErrorOf(result: { readonly errorCode?: number | undefined } = {}): number | undefined {
  return 'isApplied' in result ? ErrorCode.NONE : result.errorCode
}
