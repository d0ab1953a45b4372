import type { ConsumeQueue } from '../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { TopicTable } from '../tables/metadata/topic-table.ts'
import type { CarriedRecords } from './carried-records.ts'

interface UsedQueuesParts {
  readonly store: MessageStore
  readonly topics: TopicTable
  readonly retained: CarriedRecords
}

/** Yields the queues of a topic that have ever had messages. Each is opened only when it is reached. */
export function* usedQueuesOf(
  { retained, store, topics }: UsedQueuesParts,
  name: string,
): Generator<ConsumeQueue, void, void> {
  const topic = topics.get(name)
  if (!topic) return
  const inMemory = topic.queues.queues.flatMap((queue) => (queue ? [queue.queueId] : []))
  // A new slave can have the carried parts of a queue whose other messages have expired, but not the queue.
  const ids = [...inMemory, ...store.queues.folders.queueIdsOnDisk(name), ...retained.parts.queueIdsOf(name)]
  for (const queueId of new Set(ids)) if (!topic.isDeleted) yield store.queues.queue(topic.queues, queueId)
}
