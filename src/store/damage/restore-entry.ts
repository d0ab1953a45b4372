import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import type { ConsumeQueueTable } from '../consume-queue/consume-queue-table.ts'
import { CQ_ENTRY_BYTES, fillerEntries, type QueueEntry } from '../consume-queue/queue-entry.ts'

/**
 * Gives a repaired record its entry, if its queue was built without it. Nobody may append own messages meanwhile.
 * @returns whether the queue has changed
 * @throws the disk's error
 */
export function restoreEntry(
  queues: ConsumeQueueTable,
  queue: ConsumeQueue,
  queueOffset: number,
  entry: QueueEntry,
): boolean {
  const { bytes, physicalOffset, tagsCode } = entry
  const known = queue.entrySync(queueOffset)
  if (known?.physicalOffset === physicalOffset && known.bytes === bytes) return false
  const { files, maxOffset, tail } = queue
  if (queueOffset >= maxOffset || (files.isEmpty && queueOffset < tail.from)) {
    // a queue that is only in memory begins again
    const from = Math.max(queueOffset + 1, tail.from)
    const later = Array.from(
      { length: maxOffset - from },
      (_, index) => queue.entrySync(from + index) ?? entry,
    )
    queue.appendAgain(queueOffset, physicalOffset, bytes, tagsCode)
    for (const [index, each] of later.entries())
      queue.appendAgain(from + index, each.physicalOffset, each.bytes, each.tagsCode)
    queue.keepUpTo(maxOffset)
  } else {
    const { firstOffset } = files
    files.extendBack(queueOffset * CQ_ENTRY_BYTES)
    files.writeSync(fillerEntries(firstOffset - files.firstOffset), files.firstOffset)
    queues.writes.repair(queue, queueOffset, entry)
  }
  queues.markDirty(queue)
  return true
}
