/** Reads single entries of a queue, and finds its end among entries that may be damaged. */
import { firstIndex } from '../../base/first-index.ts'
import type { FileSequence } from '../files/file-sequence.ts'
import type { EntryFiles } from './entry-files.ts'
import {
  CQ_ENTRY_BYTES,
  type EntryFields,
  endOf,
  entryAt,
  FILLER_SIZE,
  type QueueEntry,
} from './queue-entry.ts'
import type { QueueTail } from './queue-tail.ts'

/** Number of entries read to look past a lost disk page. It is more than one page holds. */
export const PAGE_ENTRIES = 256

const lookAheadBuffer = Buffer.alloc(PAGE_ENTRIES * CQ_ENTRY_BYTES)

export interface Queue {
  readonly files: FileSequence
  readonly entries: EntryFiles
  readonly tail: QueueTail
  readonly maxOffset: number
}

interface Log {
  readonly confirmedEnd: number
}

/** Offset of the first entry in the files or in memory. */
export function beginOf({ files, tail }: Queue): number {
  return files.isEmpty ? tail.from : files.firstOffset / CQ_ENTRY_BYTES
}

/** Reads an entry from memory or file. */
export function entryOf(queue: Queue, index: number): QueueEntry | undefined {
  return index < queue.tail.from ? queue.entries.at(index) : queue.tail.entry(index)
}

/** Whether an entry is plausible: it is a filler, or its record ends within the confirmed log. */
export function isPlausibleEntry(entry: EntryFields | undefined, log: Log): boolean {
  if (!entry || entry.bytes <= 0 || entry.physicalOffset < 0) return false
  return entry.bytes === FILLER_SIZE || entry.physicalOffset + entry.bytes <= log.confirmedEnd
}

/**
 * End offset of the last entry in the files that points into the log. There are no gaps between
 * entries, except where a power loss has damaged them: these come after all durable ones and are
 * dispatched again.
 * @param isHeld whether the record of an entry is, or was, in the log
 */
export function findEnd(queue: Queue, log: Log, isHeld: (entry: QueueEntry | undefined) => boolean): number {
  const { entries, files } = queue
  const isEnd = (slot: number): boolean => !isPlausibleEntry(entries.inSlot(slot), log)
  for (let i = files.fileCount - 1; i >= 0; i--) {
    const first = (files.starts[i] as number) / CQ_ENTRY_BYTES
    const fileEnd = first + files.fileBytes / CQ_ENTRY_BYTES
    let end = firstIndex(first, fileEnd, isEnd)
    // Entries that the disk has zeroed look like the end of the queue, so look for valid ones after them.
    while (end < fileEnd) {
      const next = nextPlausibleSlot(queue, log, end, fileEnd)
      if (next === undefined || !isHeld(entries.inSlot(next))) break
      end = firstIndex(next, fileEnd, isEnd)
    }
    if (end > first) return Math.min(offsetAfter(queue, first, end), fileEnd)
  }
  return files.firstOffset / CQ_ENTRY_BYTES
}

/** The last entry in the files that ends at or before `endMax`, and whose record `isHeld` finds in the log. */
export function findLast(
  queue: Queue,
  endMax: number,
  isHeld: (entry: QueueEntry) => boolean,
): QueueEntry | undefined {
  for (let end = endMax; end > beginOf(queue); ) {
    const entry = queue.entries.at(end - 1)
    if (entry && endOf(entry) === end && isHeld(entry)) return entry
    end = entry?.queueOffset ?? end - 1
  }
  return undefined
}

/** Whether the files lack the entry before this one. */
export function followsGap(queue: Queue, { queueOffset }: QueueEntry): boolean {
  return queueOffset > beginOf(queue) && !queue.entries.searchSync(queueOffset - 1).found
}

/** Queue offset after the entries in slots `[first, end)`. A damaged (out-of-order) last entry counts as one. */
function offsetAfter({ entries, files }: Queue, first: number, end: number): number {
  const from = Math.max(first, end - 2)
  const read = lookAheadBuffer.subarray(0, (end - from) * CQ_ENTRY_BYTES).fill(0)
  files.readSync(read, from * CQ_ENTRY_BYTES)
  const before = endOf(entries.decode(read, 0, from))
  const last = endOf(entries.decode(read, read.length - CQ_ENTRY_BYTES, end - 1))
  return last < before ? before + 1 : last
}

/** Slot of the next plausible entry after `index`, before `end` and within one page. */
export function nextPlausibleSlot(
  { files }: Queue,
  log: Log,
  index: number,
  end: number,
): number | undefined {
  // Read only one page ahead: queues are opened often, and one lost page is the usual damage.
  const bytes = files.readSync(lookAheadBuffer, index * CQ_ENTRY_BYTES)
  const count = Math.min(Math.floor(bytes / CQ_ENTRY_BYTES), end - index)
  for (let ahead = 1; ahead < count; ahead++)
    if (isPlausibleEntry(entryAt(lookAheadBuffer, ahead * CQ_ENTRY_BYTES), log)) return index + ahead
  return undefined
}
