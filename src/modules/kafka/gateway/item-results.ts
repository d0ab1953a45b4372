import { type ErrorKind, MqError } from '../../../base/errors.ts'
import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../../base/work-slices.ts'
import { ErrorCode } from './codec/error-code.ts'
import type { GatewayParts } from './kafka-parts.ts'
import { type ErrorFields, errorFieldsOf, Refusal, type Role } from './refusal.ts'

/** Maximum items in one admin request, the same limit as at Kafka's controller. */
const ITEMS_MAX = 10_000

/** Maximum items of a call that run concurrently. Their catalogue changes are made in one turn. */
export const ITEMS_PER_BATCH = 100

/** Error kinds that no single item of a request causes, and after which the change may have been applied. */
const SHARED_FAILURES: readonly ErrorKind[] = [
  'busy',
  'connectionLost',
  'notLeader',
  'shuttingDown',
  'timeout',
]

interface Options<Item> {
  readonly role?: Role
  /** Returns an item's key. Items with different keys run concurrently. Default: all items run in sequence. */
  readonly keyOf?: (item: Item) => unknown
  readonly countMax?: number
}

/**
 * Runs an admin call's work for each item, yielding to the event loop. One refusal does not affect other items.
 * @returns the result or the error of each
 * @throws Refusal if there are too many for a controller
 */
export async function resultsOf<Item, Result>(
  { broker }: GatewayParts,
  items: readonly Item[],
  work: (item: Item, index: number) => Result | Promise<Result>,
  { countMax = ITEMS_PER_BATCH, keyOf, role = 'controller' }: Options<Item> = {},
): Promise<(Result | ErrorFields)[]> {
  if (role === 'controller' && items.length > ITEMS_MAX)
    throw new Refusal(ErrorCode.POLICY_VIOLATION, `a request may have ${ITEMS_MAX} items: send them in parts`)
  const slices = new WorkSlices(broker.host.clock, keyOf && 4096)
  const results = new Array<Result | ErrorFields>(items.length)
  const running = new Map<unknown, Promise<void>>()
  const failures: unknown[] = []
  const run = async (item: Item, index: number): Promise<void> => {
    try {
      results[index] = await work(item, index)
    } catch (error) {
      if (error instanceof Refusal || error instanceof MqError) results[index] = errorFieldsOf(error, role)
      else failures.push(error)
    }
  }
  for (const [index, item] of items.entries()) {
    const key = keyOf?.(item)
    if (running.size === countMax || running.has(key)) {
      await Promise.all(running.values())
      running.clear()
    }
    if (slices.isDue(STEPS_PER_CLOCK_READ)) await slices.pause()
    if (failures.length > 0) break
    // Check for each item, because the broker may have stopped or lost its leadership meanwhile.
    if (!broker.store.isOpen) throw new MqError('shuttingDown', 'the broker is shutting down')
    running.set(key, run(item, index))
  }
  await Promise.all(running.values())
  if (failures.length > 0) throw failures[0]
  return results
}

/**
 * Merges the items that `resultsOf` starts together into one change. If the change is refused, each half is tried
 * again, so that an item gets only its own error.
 * @param change must refuse before it has any effect
 * @returns a function that adds an item, and resolves when its change is done
 */
export function batched<Item>(change: (items: Item[]) => unknown): (item: Item) => Promise<void> {
  const waiting: { item: Item; resolve(): void; reject(error: unknown): void }[] = []
  const run = async (batch: typeof waiting): Promise<void> => {
    try {
      await change(batch.map(({ item }) => item))
      for (const { resolve } of batch) resolve()
    } catch (error) {
      if (isRefusal(error) && batch.length > 1) {
        await run(batch.splice(0, batch.length >> 1))
        await run(batch)
      } else for (const { reject } of batch) reject(error)
    }
  }
  return (item) =>
    new Promise((resolve, reject) => {
      if (waiting.push({ item, resolve, reject }) === 1)
        void Promise.resolve().then(() => run(waiting.splice(0)))
    })
}

function isRefusal(error: unknown): boolean {
  return error instanceof MqError ? !SHARED_FAILURES.includes(error.kind) : error instanceof Refusal
}

/** Runs an admin call's work for each distinct consumer group, and returns the result or error of each. */
export async function groupResultsOf<Result>(
  parts: GatewayParts,
  groupIds: Iterable<string>,
  work: (groupId: string) => Result | Promise<Result>,
  countMax = ITEMS_PER_BATCH,
): Promise<({ groupId: string } & (Result | ErrorFields))[]> {
  const ids = [...new Set(groupIds)]
  const results = await resultsOf(parts, ids, work, { role: 'coordinator', keyOf: (id) => id, countMax })
  return results.map((result, index) => ({ groupId: ids[index] ?? '', ...result }))
}
