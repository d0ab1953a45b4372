import type { TopicQueue } from '../../../protocol/model/topic-queue.ts'
import type { MessageStore } from '../../../store/message-store.ts'

/**
 * Returns when the message at an offset of a queue was stored, in milliseconds since 1970.
 * Undefined if there is none; an estimate if it is remote.
 */
export async function storedMsAt(
  store: MessageStore,
  { topic, queueId }: TopicQueue,
  queueOffset: number,
): Promise<number | undefined> {
  const queue = queueOffset < 0 ? undefined : store.queues.existing(topic, queueId)
  return queue && store.search.estimatedStoredMsAt(queue, queueOffset)
}
