import { MqError } from '../../base/errors.ts'
import { STEPS_PER_READING, WorkSlices } from '../../base/work-slices.ts'
import { ErrorCode } from './codec/error-code.ts'
import type { GatewayParts } from './kafka-parts.ts'
import { type ErrorFields, errorFieldsOf, Refusal, type Role } from './refusal.ts'

/** As many as Kafka's controller takes in one request. */
const ITEMS_MAX = 10_000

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
