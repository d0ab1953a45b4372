import { RecordScan } from '../../protocol/message/record-scan.ts'
import { type LogBytes, wholeBytesAt } from '../commit-log/whole-records.ts'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import type { ConsumeQueueTable } from '../consume-queue/consume-queue-table.ts'
import {
  CQ_ENTRY_BYTES,
  covers,
  endOf,
  entryFor,
  fillerEntries,
  type QueueEntry,
} from '../consume-queue/queue-entry.ts'

/**
 * Gives a repaired record its entry, if its queue was built without it. Nobody may append own messages meanwhile.
 * @returns whether the queue has changed
 * @throws the disk's error
 */
export function restoreEntry(queues: ConsumeQueueTable, queue: ConsumeQueue, entry: QueueEntry): boolean {
  const { bytes, count, physicalOffset, queueOffset } = entry
  const known = queue.logEntry(queueOffset)
  if (known?.physicalOffset === physicalOffset && known.bytes === bytes && known.count === count) return false
  const { files, maxOffset, tail } = queue
  if (endOf(entry) > maxOffset || (files.isEmpty && queueOffset < tail.from)) {
    // a queue that is only in memory begins again
    const entries = [entry]
    for (let next = Math.max(endOf(entry), tail.from); next < maxOffset; next = endOf(tail.entry(next)))
      entries.push(tail.entry(next))
    for (const each of entries)
      queue.appendAgain(each.queueOffset, each.physicalOffset, each.bytes, each.tagsCode, each.count)
    queue.keepUpTo(maxOffset)
  } else {
    const { firstOffset } = files
    files.extendBack(queueOffset * CQ_ENTRY_BYTES)
    files.writeSync(fillerEntries(firstOffset - files.firstOffset), files.firstOffset)
    queues.writes.repair(queue, entry)
  }
  queues.markDirty(queue)
  return true
}

/** Whether the queue contradicts the place that a record claims. All replicas can have the same damaged header. */
export function isMisplaced(
  files: LogBytes,
  queues: ConsumeQueueTable,
  queue: ConsumeQueue,
  { physicalOffset, queueOffset }: QueueEntry,
): boolean {
  const { lastRecordAt, maxOffset } = queue
  // the log has no room for the missing messages
  if (queueOffset > maxOffset)
    return (
      lastRecordAt >= 0 && queueOffset - maxOffset > (physicalOffset - lastRecordAt) / queues.offsetBytesMin
    )
  const at = queue.logEntry(queueOffset)?.physicalOffset ?? physicalOffset
  const size = at === physicalOffset || !files.has(at) ? 0 : wholeBytesAt(files, at)
  if (size === 0) return false
  const [bytes, holder] = [Buffer.alloc(size), new RecordScan()]
  holder.read(bytes, 0, files.readSync(bytes, at), at)
  return (
    holder.topic === queue.topic &&
    holder.queueId === queue.queueId &&
    covers(entryFor(holder, 0), queueOffset)
  )
}
