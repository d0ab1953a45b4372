import { type ErrorKind, MqError } from '../../../base/errors.ts'
import { STEPS_PER_READING, WorkSlices } from '../../../base/work-slices.ts'
import { ErrorCode } from './codec/error-code.ts'
import type { GatewayParts } from './kafka-parts.ts'
import { type ErrorFields, errorFieldsOf, Refusal, type Role } from './refusal.ts'

/** As many as Kafka's controller takes in one request. */
const ITEMS_MAX = 10_000

/** So many items of a call are under way at a time. Their change of the catalogue is edited in one turn. */
export const ITEMS_PER_BATCH = 100

/** They are not the fault of one item, and the change may have been made. */
const SHARED_FAILURES: readonly ErrorKind[] = [
  'busy',
  'connectionLost',
  'notLeader',
  'shuttingDown',
  'timeout',
]

interface Options<Item> {
  readonly role?: Role
  /** Lets items with different keys run at the same time. Default: each item waits for the one before it. */
  readonly keyOf?: (item: Item) => unknown
  readonly countMax?: number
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
    if (slices.isDue(STEPS_PER_READING)) await slices.pause()
    if (failures.length > 0) break
    // the broker may have stopped or lost its leadership meanwhile
    if (!broker.store.isOpen) throw new MqError('shuttingDown', 'the broker is shutting down')
    running.set(key, run(item, index))
  }
  await Promise.all(running.values())
  if (failures.length > 0) throw failures[0]
  return results
}

/**
 * Makes one change for the items that `resultsOf` begins together. If it is refused, each half is tried again, so
 * that an item gets only its own error.
 * @param change must refuse before it has any effect
 * @returns adds an item, and resolves with its change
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

/** Like `resultsOf`, for each distinct group of a call to its coordinator. */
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
