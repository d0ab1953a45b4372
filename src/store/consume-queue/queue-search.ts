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

/** Number of entries read to look beyond a lost page. More than a page of a file has. */
export const PAGE_ENTRIES = 256

const nearby = Buffer.alloc(PAGE_ENTRIES * CQ_ENTRY_BYTES)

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

/** Whether this is a filler, or an entry that points before the end of the log. */
export function isPossible(entry: EntryFields | undefined, log: Log): boolean {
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
  const isEnd = (slot: number): boolean => !isPossible(entries.inSlot(slot), log)
  for (let i = files.fileCount - 1; i >= 0; i--) {
    const first = (files.starts[i] as number) / CQ_ENTRY_BYTES
    const fileEnd = first + files.fileBytes / CQ_ENTRY_BYTES
    let end = firstIndex(first, fileEnd, isEnd)
    // entries that the disk has replaced with zeros look like the end
    while (end < fileEnd) {
      const next = nextInPage(queue, log, end, fileEnd)
      if (next === undefined || !isHeld(entries.inSlot(next))) break
      end = firstIndex(next, fileEnd, isEnd)
    }
    if (end > first) return Math.min(offsetAfter(queue, first, end), fileEnd)
  }
  return files.firstOffset / CQ_ENTRY_BYTES
}

/** The last entry in the files that ends at or before `endMax`. @param isHeld see `findEnd` */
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

/** Queue offset after these slots of a file. If the last entry is out of order, it counts for one offset. */
function offsetAfter({ entries, files }: Queue, first: number, end: number): number {
  const from = Math.max(first, end - 2)
  const read = nearby.subarray(0, (end - from) * CQ_ENTRY_BYTES).fill(0)
  files.readSync(read, from * CQ_ENTRY_BYTES)
  const before = endOf(entries.decode(read, 0, from))
  const last = endOf(entries.decode(read, read.length - CQ_ENTRY_BYTES, end - 1))
  return last < before ? before + 1 : last
}

/** Index of the next possible entry after this one, before `end` and within a page. */
export function nextInPage({ files }: Queue, log: Log, index: number, end: number): number | undefined {
  // queues are opened often, and a lost page is the usual damage, so that reading more is not
  // worth it
  const bytes = files.readSync(nearby, index * CQ_ENTRY_BYTES)
  const count = Math.min(Math.floor(bytes / CQ_ENTRY_BYTES), end - index)
  for (let ahead = 1; ahead < count; ahead++)
    if (isPossible(entryAt(nearby, ahead * CQ_ENTRY_BYTES), log)) return index + ahead
  return undefined
}
