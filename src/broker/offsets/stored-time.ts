import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import type { ConsumeQueue } from '../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { runIndexFrom } from '../../store/segments/run.ts'

/**
 * Returns when the message at an offset of a queue was stored, in milliseconds since 1970.
 * Undefined if there is none.
 */
export async function storedMsAt(
  store: MessageStore,
  { topic, queueId }: TopicQueue,
  queueOffset: number,
): Promise<number | undefined> {
  const queue = queueOffset < 0 ? undefined : store.queues.existing(topic, queueId)
  return queue && store.search.storedMsAt(queue, queueOffset)
}

/**
 * Estimates the store time of a message from the times of its run, because reports must work without the bucket.
 * @returns undefined unless only the bucket has the message
 */
export function remoteStoredMs(store: MessageStore, queue: ConsumeQueue, offset: number): number | undefined {
  if (!store.tier || offset >= queue.sealedEnd) return undefined
  const runs = store.segments.runsOf(queue)
  let index = runIndexFrom(runs, offset)
  while (runs[index]?.bytes === 0) index++
  const run = runs[index]
  if (!run?.segment.isRemote) return undefined
  const share = Math.max(offset - run.from, 0) / Math.max(run.end - 1 - run.from, 1)
  return Math.round(run.firstStoredMs + share * (run.lastStoredMs - run.firstStoredMs))
}
