import { WorkSlices } from '../../../../../base/work-slices.ts'
import type { Indexer } from './indexer.ts'
import { type LightQueue, UNKNOWN } from './light-queue.ts'
import type { LiteParts } from './lite-parts.ts'

/** The default of RocketMQ's `minLiteTTl`. */
const IDLE_MINUTES_MIN = 15

/** A queue without messages keeps its numbering for 30 days, because consumers that pull remember their offsets. */
const EMPTY_MINUTES = 43_200

const QUEUES_PER_SLICE = 4096

/**
 * Removes the positions of expired messages, and idle queues with their offsets.
 * @param idleMinutes see `liteExpirationOf`
 */
export async function expire(
  { clock, store }: LiteParts,
  indexer: Indexer,
  idleMinutes: number,
): Promise<void> {
  const { family } = indexer
  if (!indexer.isComplete) return
  const floor = await floorOf(store, indexer)
  const idleMs = idleMinutes > 0 ? store.expiryTime(Math.max(idleMinutes, IDLE_MINUTES_MIN) * 60_000) : 0
  const emptyMs = store.expiryTime(EMPTY_MINUTES * 60_000)
  const slices = new WorkSlices(clock, QUEUES_PER_SLICE)
  const isIdle = (queue: LightQueue): boolean =>
    queue.lastMs < idleMs || (queue.lastMs < emptyMs && queue.offsetFrom(floor) === queue.end)
  const { endPosition } = family
  let awaited: ReadonlySet<LightQueue> | undefined
  for (const queue of family.queues.values()) {
    if (isIdle(queue)) awaited ??= await indexer.awaitedSince(idleMs)
    if (indexer.isStopped) return
    const { end, lastMs, name } = queue
    const first = queue.offsetFrom(floor)
    // `awaited` can lack a queue that was created meanwhile
    const isNew = queue.positionAt(queue.first) >= endPosition
    if (isIdle(queue) && !isNew && !awaited?.has(queue)) indexer.deleteQueue(name)
    else if (first > queue.first) family.change(['q', name, first, lastMs, end, []])
    if (slices.isDue()) await slices.pause()
  }
}

/** A log position before which all indexed messages have expired. It never passes one that is indexed later. */
async function floorOf(store: LiteParts['store'], { family, sources }: Indexer): Promise<number> {
  const lastPositions = sources.map(({ key }) => family.marks.get(key)?.[1] ?? UNKNOWN)
  let floor = family.endPosition
  for (const [index, { topic, view }] of sources.entries()) {
    const lastPosition = lastPositions[index] as number
    if (lastPosition === UNKNOWN || topic.isDeleted || view.start === view.end) continue
    const firstPosition = (await store.search.positionFrom(view.queue, view.start)) ?? 0
    if (firstPosition <= lastPosition) floor = Math.min(floor, firstPosition)
  }
  return floor
}
