import { RecordScan } from '../../protocol/message/record-scan.ts'
import { type LogBytes, validRecordSizeAt } from '../commit-log/whole-records.ts'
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
 * Adds the entry of a repaired record to a queue that was built without it. No local appends may run meanwhile.
 * @returns whether the queue has changed
 * @throws the disk's error
 */
export function restoreEntry(queues: ConsumeQueueTable, queue: ConsumeQueue, entry: QueueEntry): boolean {
  const { bytes, count, physicalOffset, queueOffset } = entry
  const known = queue.logEntry(queueOffset)
  if (known?.physicalOffset === physicalOffset && known.bytes === bytes && known.count === count) return false
  const { files, maxOffset, tail } = queue
  if (endOf(entry) > maxOffset || (files.isEmpty && queueOffset < tail.from)) {
    // Append the later entries again after this one, because appending truncates an in-memory queue at this offset.
    const entries = [entry]
    for (let next = Math.max(endOf(entry), tail.from); next < maxOffset; next = endOf(tail.entry(next)))
      entries.push(tail.entry(next))
    for (const each of entries)
      queue.appendAgain(each.queueOffset, each.physicalOffset, each.bytes, each.tagsCode, each.count)
    queue.extendTo(maxOffset)
  } else {
    const { firstOffset } = files
    files.extendBack(queueOffset * CQ_ENTRY_BYTES)
    files.writeSync(fillerEntries(firstOffset - files.firstOffset), files.firstOffset)
    queues.writes.repair(queue, entry)
  }
  queues.markDirty(queue)
  return true
}

/** Whether the queue contradicts the queue offset in a record's header, which can be damaged on all replicas. */
export function isMisplaced(
  files: LogBytes,
  queues: ConsumeQueueTable,
  queue: ConsumeQueue,
  { physicalOffset, queueOffset }: QueueEntry,
): boolean {
  const { lastRecordAt, maxOffset } = queue
  // The offset is wrong if the skipped messages could not fit in the log since the queue's last record.
  if (queueOffset > maxOffset)
    return (
      lastRecordAt >= 0 && queueOffset - maxOffset > (physicalOffset - lastRecordAt) / queues.offsetBytesMin
    )
  const at = queue.logEntry(queueOffset)?.physicalOffset ?? physicalOffset
  const size = at === physicalOffset || !files.has(at) ? 0 : validRecordSizeAt(files, at)
  if (size === 0) return false
  const [bytes, holder] = [Buffer.alloc(size), new RecordScan()]
  holder.read(bytes, 0, files.readSync(bytes, at), at)
  return (
    holder.topic === queue.topic &&
    holder.queueId === queue.queueId &&
    covers(entryFor(holder, 0), queueOffset)
  )
}
