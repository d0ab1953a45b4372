/** Finds a queue's bounds at the log start and at a log truncation, and verifies the entries that decide them. */

import { firstIndex } from '../../base/first-index.ts'
import { flippedOffsets } from '../files/flipped-offsets.ts'
import type { Range } from '../files/range-set.ts'
import type { LogOfQueues } from './log-of-queues.ts'
import { EXPIRED_SIZE, endOf, FILLER_SIZE, type QueueEntry } from './queue-entry.ts'
import {
  beginOf,
  entryOf,
  isPlausibleEntry,
  nextPlausibleSlot,
  PAGE_ENTRIES,
  type Queue,
} from './queue-search.ts'

/** How far to search for an intact entry after a damaged one: more entries than a disk typically loses at once. */
const INTACT_SEARCH_ENTRIES = 1024

type NamedQueue = Queue & { readonly topic: string; readonly queueId: number }
type Log = Pick<LogOfQueues<NamedQueue>, 'confirmedEnd' | 'hasRecordOf' | 'minOffset' | 'savedEnd'>

/**
 * First queue offset whose message is still in the log, else the queue's end. Only an entry that has provably expired
 * moves the start. Doubtful entries count as live, so that readers repair them.
 */
export function findStart(queue: NamedQueue, log: Log): number {
  const begin = beginOf(queue)
  const start = firstIndex(begin, queue.maxOffset, (index) => pointsIntoLog(entryOf(queue, index), log))
  const before = start > begin ? entryOf(queue, start - 1) : undefined
  if (!before || hasExpired(queue, log, before)) return start
  return firstIndex(begin, start, (index) => !hasExpiredNear(queue, log, index))
}

/** The queue's end offset once the log is truncated at `logEnd`. Damaged entries can make the result too low. */
export function findEndAfterTruncation(queue: Queue, log: Log, logEnd: number): number {
  const [begin, { maxOffset }] = [beginOf(queue), queue]
  const isCut = (index: number): boolean => (entryOf(queue, index)?.physicalOffset ?? logEnd) >= logEnd
  let end = firstIndex(begin, maxOffset, isCut)
  while (end < maxOffset) {
    const first = entryOf(queue, end)
    const next = first && successorOf(queue, log, first)
    if (!next || next.physicalOffset >= logEnd) break
    end = firstIndex(endOf(next), maxOffset, isCut)
  }
  // An entry that seems expired although its predecessor is not must be damaged, so search before it.
  const last = end > begin ? entryOf(queue, end - 1) : undefined
  const seemsExpired =
    last && last.queueOffset > begin && last.bytes > EXPIRED_SIZE && !pointsIntoLog(last, log)
  if (seemsExpired && last.bytes !== FILLER_SIZE && pointsIntoLog(entryOf(queue, last.queueOffset - 1), log))
    end = firstIndex(begin, last.queueOffset, isCut)
  // Also remove trailing placeholders that repeat the last message's entry: they led up to a removed message.
  while (end < maxOffset && end > begin + 1 && isRepetition(queue, end - 1)) end--
  return end
}

/** The first entry that a truncation removes, if it proves that the queue has no further record before `logEnd`. */
export function findFirstTruncatedEntry(
  queue: NamedQueue,
  log: Log,
  { end, logEnd }: { readonly end: number; readonly logEnd: number },
): QueueEntry | undefined {
  const entry = end < queue.maxOffset ? entryOf(queue, end) : queue.entries.searchSync(end).found
  if (!entry || entry.physicalOffset < logEnd) return undefined
  const last = end > beginOf(queue) ? entryOf(queue, end - 1) : undefined
  const from = Math.max(last?.physicalOffset ?? 0, log.minOffset)
  return hasFlippedOffsetBit(queue, log, entry, { from, end: logEnd }) ? undefined : entry
}

function pointsIntoLog(entry: QueueEntry | undefined, log: Log): boolean {
  return entry !== undefined && entry.bytes !== FILLER_SIZE && entry.physicalOffset >= log.minOffset
}

/**
 * Whether an entry points before the start of the log, and shows no sign of damage. Entry checksums cannot decide that,
 * because expired, compacted and incomplete entry groups have none.
 */
function hasExpired(queue: NamedQueue, log: Log, entry: QueueEntry | undefined): boolean {
  if (!entry || !isPlausibleEntry(entry, log) || pointsIntoLog(entry, log)) return false
  if (entry.bytes === FILLER_SIZE || entry.queueOffset >= queue.tail.from) return true
  const noted = log.savedEnd(queue)
  if (noted?.lastRecordAt === entry.physicalOffset && noted.queueOffset >= endOf(entry)) return true
  if (!followsPredecessor(queue, log, entry)) return false
  const end = successorOf(queue, log, entry)?.physicalOffset ?? log.confirmedEnd
  return !hasFlippedOffsetBit(queue, log, entry, { from: log.minOffset, end })
}

/** Whether the entry at this index has expired, or the next intact one if the disk has damaged it. */
function hasExpiredNear(queue: NamedQueue, log: Log, index: number): boolean {
  const { maxOffset, tail } = queue
  const end = Math.min(index + INTACT_SEARCH_ENTRIES, tail.from)
  for (let next = index; next < end; ) {
    const entry = entryOf(queue, next)
    if (hasExpired(queue, log, entry)) return true
    if (isPlausibleEntry(entry, log) && pointsIntoLog(entry, log)) return false
    next = entry?.bytes ? endOf(entry) : (nextPlausibleSlot(queue, log, next, end) ?? next + PAGE_ENTRIES)
  }
  const inMemory = Math.max(index, tail.from)
  return inMemory < maxOffset && hasExpired(queue, log, entryOf(queue, inMemory))
}

function followsPredecessor(queue: Queue, log: Log, entry: QueueEntry): boolean {
  const before = entry.queueOffset > beginOf(queue) ? entryOf(queue, entry.queueOffset - 1) : undefined
  // The placeholder for an expired record has an arbitrary log offset, so only its queue offset can be wrong.
  const hadRecord = entry.bytes !== EXPIRED_SIZE
  // Distrust an entry after a zeroed slot: the lost page may reach into it, or its queue offset may be wrong.
  if (before?.bytes === 0) return !hadRecord && !queue.entries.hasNumbered
  return (
    !hadRecord || !before || !isPlausibleEntry(before, log) || before.physicalOffset <= entry.physicalOffset
  )
}

function successorOf(queue: Queue, log: Log, entry: QueueEntry): QueueEntry | undefined {
  const next = endOf(entry) < queue.maxOffset ? entryOf(queue, endOf(entry)) : undefined
  return isPlausibleEntry(next, log) ? next : undefined
}

/** Whether the entry's log offset has one flipped bit: its record is at such an offset in the given log range. */
function hasFlippedOffsetBit(queue: NamedQueue, log: Log, entry: QueueEntry, { end, from }: Range): boolean {
  for (const physicalOffset of flippedOffsets(entry.physicalOffset, { from, end: end - entry.bytes + 1 }))
    if (log.hasRecordOf(queue, { ...entry, physicalOffset })) return true
  return false
}

/** Whether an entry begins at this offset that points to the record of the entry before. */
function isRepetition(queue: Queue, index: number): boolean {
  const entry = entryOf(queue, index)
  return entry?.queueOffset === index && entry.physicalOffset === entryOf(queue, index - 1)?.physicalOffset
}
