import type { Action } from '../../../auth/policy.ts'
import { MqError } from '../../../base/errors.ts'
import { STEPS_PER_READING, WorkSlices } from '../../../base/work-slices.ts'
import type { KafkaCaller } from '../call.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { type KafkaTopic, topicOf } from '../kafka-topic.ts'
import { findTopic, isTopic } from '../partitions.ts'
import { type ErrorFields, errorFieldsOf, Refusal, type Role } from '../refusal.ts'

/** As many as Kafka's controller takes in one request. */
const ITEMS_MAX = 10_000

/** The default timeout of Kafka's admin clients. */
const TIMEOUT_MS_MAX = 60_000

/** The `untilMs` of `Catalogue.change` for all items of a request. */
export function deadlineOf({ broker }: GatewayParts, timeoutMs: number): number {
  return broker.host.clock.monoMs() + Math.min(timeoutMs, TIMEOUT_MS_MAX)
}

/**
 * Does the work of an admin call for each of its items, in slices. The refusal of one does not affect the others.
 * @returns the result or the error of each
 * @throws Refusal if there are too many for a controller
 */
export async function resultsOf<Item, Result>(
  { broker }: GatewayParts,
  items: readonly Item[],
  work: (item: Item, index: number) => Result | Promise<Result>,
  role: Role = 'controller',
): Promise<(Result | ErrorFields)[]> {
  if (role === 'controller' && items.length > ITEMS_MAX)
    throw new Refusal(ErrorCode.POLICY_VIOLATION, `a request may have ${ITEMS_MAX} items: send them in parts`)
  const slices = new WorkSlices(broker.host.clock)
  const results: (Result | ErrorFields)[] = []
  for (const [index, item] of items.entries()) {
    if (slices.isDue(STEPS_PER_READING)) await slices.pause()
    // the broker may have stopped or lost its leadership meanwhile
    if (!broker.store.isOpen) throw new MqError('shuttingDown', 'the broker is shutting down')
    try {
      results.push(await work(item, index))
    } catch (error) {
      if (!(error instanceof Refusal || error instanceof MqError)) throw error
      results.push(errorFieldsOf(error, role))
    }
  }
  return results
}

/** Like `resultsOf`, for each distinct group of a call to its coordinator. */
export async function groupResultsOf<Result>(
  parts: GatewayParts,
  groupIds: Iterable<string>,
  work: (groupId: string) => Result | Promise<Result>,
): Promise<({ groupId: string } & (Result | ErrorFields))[]> {
  const ids = [...new Set(groupIds)]
  const results = await resultsOf(parts, ids, work, 'coordinator')
  return results.map((result, index) => ({ groupId: ids[index] ?? '', ...result }))
}

/** @throws Refusal unless the user may do one of these with a topic */
export function requireRight(caller: KafkaCaller, name: string, anyOf: readonly Action[]): void {
  if (!caller.mayUseTopic(name, anyOf))
    throw new Refusal(ErrorCode.TOPIC_AUTHORIZATION_FAILED, `no permission for topic ${name}`)
}

/** @throws Refusal as `findTopic` */
export function requireTopic(parts: GatewayParts, name: string): KafkaTopic {
  const found = findTopic(parts, name)
  if (isTopic(found)) return found
  throw new Refusal(found.errorCode, found.errorMessage)
}

/** Whether other groups could have the topic although no change reaches them, as for a stream. */
export function isBeyondReach({ broker, state }: GatewayParts, stored: string): boolean {
  return (
    state.peers.groups.length > 1 &&
    topicOf(broker, stored)?.groups.join() !== state.peers.own &&
    broker.definitions.shared?.view.covers(stored) === false
  )
}

/** @throws Refusal if a topic `isBeyondReach` */
export function checkChangeable(parts: GatewayParts, stored: string): void {
  if (isBeyondReach(parts, stored))
    throw new Refusal(
      ErrorCode.POLICY_VIOLATION,
      'each group keeps such a topic by itself, as for a stream or dead letters. Use ternmq topic',
    )
}
