import { highestOf } from '../../base/lists.ts'
import { runToEnd } from '../../base/steps.ts'
import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import { orIfUnreadable } from '../../store/consume-queue/unreadable-queues.ts'
import type { ExpiredEnd } from '../../store/copy/expired-queues.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { TopicTable } from '../tables/metadata/topic-table.ts'
import type { CarriedRecords } from './carried-records.ts'

interface Parts {
  readonly store: MessageStore
  readonly topics: TopicTable
  readonly retained: CarriedRecords
}

/**
 * Compares queues with their starts and their parts, before anything is added to the log. The log cannot restore
 * a queue whose messages have all expired. If it began at 0 again, its records would be hidden, and then lost.
 * @param isWhole whether only queues without files are opened
 * @returns the offsets at which such queues must continue
 * @throws the disk's error
 */
export function settleQueues(parts: Parts, isWhole: boolean): ExpiredEnd[] {
  const { retained, store, topics } = parts
  const ends: ExpiredEnd[] = []
  const settle = ({ queueId, topic }: TopicQueue, end: number): void => {
    if (end === 0 || (isWhole && store.queues.hasFiles(topic, queueId))) return
    if (orIfUnreadable(false, () => mustContinue(parts, { topic, queueId, end })))
      ends.push({ topic, queueId, end })
  }
  let endPiece = 0
  runToEnd(retained.parts.updating())
  for (const topic of new Set([...retained.parts.topics, ...retained.starts.table.all.keys()])) {
    const ids = [...retained.parts.queueIdsOf(topic), ...(retained.starts.table.get(topic)?.keys() ?? [])]
    for (const queueId of topics.get(topic) ? new Set(ids) : []) {
      const queue = { topic, queueId }
      const own = retained.parts.of(queue)
      endPiece = highestOf(
        own.map((part) => part.endPiece),
        endPiece,
      )
      settle(queue, Math.max(own.at(-1)?.end ?? 0, retained.starts.of(queue)))
    }
  }
  // a seal can outlive its blocks, and must not name those of another part
  settle(retained.parts.blockQueue, endPiece)
  return ends
}

/** Lowers the start of a queue that cannot continue there, because the end of the log was lost. */
function mustContinue({ retained, store }: Parts, { end, queueId, topic }: ExpiredEnd): boolean {
  const queue = store.queues.queue(store.topic(topic), queueId)
  const { maxOffset } = queue
  if (maxOffset >= end) return false
  if (queue.localStart === maxOffset && store.log.minOffset > 0) return true
  if (retained.starts.of(queue) > maxOffset) retained.starts.set(topic, new Map([[queueId, maxOffset]]))
  return false
}
