import type { ConsumeQueue } from '../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { TopicTable } from '../tables/metadata/topic-table.ts'
import type { CarriedRecords } from './carried-records.ts'

interface Parts {
  readonly store: MessageStore
  readonly topics: TopicTable
  readonly retained: CarriedRecords
}

/** Visits the queues of a topic that have had messages. It opens each when its turn comes. */
export function* usedQueuesOf(
  { retained, store, topics }: Parts,
  name: string,
): Generator<ConsumeQueue, void, void> {
  const topic = topics.get(name)
  if (!topic) return
  const inMemory = topic.queues.queues.flatMap((queue) => (queue ? [queue.queueId] : []))
  // a new slave has the parts of a queue whose messages have all expired, but not the queue
  const ids = [...inMemory, ...store.queues.folders.queueIdsOnDisk(name), ...retained.parts.queueIdsOf(name)]
  for (const queueId of new Set(ids)) if (!topic.isDeleted) yield store.queues.queue(topic.queues, queueId)
}
