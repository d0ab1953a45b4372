import { WorkSlices } from '../../../../../base/work-slices.ts'
import type { Indexer } from './indexer.ts'
import { type LightQueue, UNKNOWN_POSITION } from './light-queue.ts'
import type { LiteParts } from './lite-parts.ts'

/** Minimum idle time before a lite topic expires: the default of RocketMQ's `minLiteTTl`. */
const IDLE_MINUTES_MIN = 15

/** An empty queue keeps its offset numbering for 30 days, because pulling consumers remember their offsets. */
const EMPTY_QUEUE_MINUTES = 43_200

const QUEUES_PER_SLICE = 4096

/**
 * Removes expired messages from the index, and deletes idle queues with their offsets.
 * @param idleMinutes see `liteExpirationOf`
 */
export async function expire(
  { clock, store }: LiteParts,
  indexer: Indexer,
  idleMinutes: number,
): Promise<void> {
  const { family } = indexer
  if (!indexer.isComplete) return
  const floor = await expiredEndOf(store, indexer)
  const idleMs = idleMinutes > 0 ? store.expiryTime(Math.max(idleMinutes, IDLE_MINUTES_MIN) * 60_000) : 0
  const emptyMs = store.expiryTime(EMPTY_QUEUE_MINUTES * 60_000)
  const slices = new WorkSlices(clock, QUEUES_PER_SLICE)
  const isIdle = (queue: LightQueue): boolean =>
    queue.lastMs < idleMs || (queue.lastMs < emptyMs && queue.offsetFrom(floor) === queue.end)
  const { endPosition } = family
  let awaited: ReadonlySet<LightQueue> | undefined
  for (const queue of family.queues.values()) {
    if (isIdle(queue)) awaited ??= await indexer.queuesWithUnindexedSince(idleMs)
    if (indexer.isStopped) return
    const { end, lastMs, name } = queue
    const first = queue.offsetFrom(floor)
    // Keep a queue created during this pass: the list of queues with unindexed messages (`awaited`) predates it.
    const isNew = queue.positionAt(queue.first) >= endPosition
    if (isIdle(queue) && !isNew && !awaited?.has(queue)) indexer.deleteQueue(name)
    else if (first > queue.first) family.change(['q', name, first, lastMs, end, []])
    if (slices.isDue()) await slices.pause()
  }
}

/** Returns a log position before which all indexed messages have expired, and no message still awaits indexing. */
async function expiredEndOf(store: LiteParts['store'], { family, sources }: Indexer): Promise<number> {
  const lastPositions = sources.map(({ key }) => family.marks.get(key)?.[1] ?? UNKNOWN_POSITION)
  let floor = family.endPosition
  for (const [index, { topic, view }] of sources.entries()) {
    const lastPosition = lastPositions[index] as number
    if (lastPosition === UNKNOWN_POSITION || topic.isDeleted || view.start === view.end) continue
    const firstPosition = (await store.search.positionFrom(view.queue, view.start)) ?? 0
    if (firstPosition <= lastPosition) floor = Math.min(floor, firstPosition)
  }
  return floor
}
