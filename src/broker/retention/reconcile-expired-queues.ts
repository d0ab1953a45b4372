import { highestOf } from '../../base/lists.ts'
import { runToEnd } from '../../base/steps.ts'
import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import { orIfUnreadable } from '../../store/consume-queue/unreadable-queues.ts'
import type { ExpiredEnd } from '../../store/copy/expired-queues.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { TopicTable } from '../tables/metadata/topic-table.ts'
import type { CarriedRecords } from './carried-records.ts'

interface ReconcileParts {
  readonly store: MessageStore
  readonly topics: TopicTable
  readonly retained: CarriedRecords
}

/**
 * Checks queues against their start offsets and carried parts, before anything is appended. The log cannot restore a
 * queue whose messages have all expired. If it restarted at 0, its new records would be hidden and then lost.
 * @param isWhole whether log and tables are known to match, so that only queues without files are opened
 * @returns the offsets at which such queues must continue
 * @throws the disk's error
 */
export function reconcileExpiredQueues(parts: ReconcileParts, isWhole: boolean): ExpiredEnd[] {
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
  // Also restore the end of the queue that stores carried blocks, or an old commit record could refer to new blocks.
  settle(retained.parts.blockQueue, endPiece)
  return ends
}

/** Whether a fully expired queue must continue at `end`. If the log's end was lost, lowers its start offset instead. */
function mustContinue({ retained, store }: ReconcileParts, { end, queueId, topic }: ExpiredEnd): boolean {
  const queue = store.queues.queue(store.topic(topic), queueId)
  const { maxOffset } = queue
  if (maxOffset >= end) return false
  if (queue.localStart === maxOffset && store.log.minOffset > 0) return true
  if (retained.starts.of(queue) > maxOffset) retained.starts.set(topic, new Map([[queueId, maxOffset]]))
  return false
}
