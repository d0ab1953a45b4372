/** Finds the entries of a queue at the start of the log and at a cut, and checks those that decide it. */

import { firstIndex } from '../../base/first-index.ts'
import { flippedOffsets } from '../files/flipped-offsets.ts'
import type { Range } from '../files/range-set.ts'
import type { LogOfQueues } from './log-of-queues.ts'
import { EXPIRED_SIZE, endOf, FILLER_SIZE, type QueueEntry } from './queue-entry.ts'
import { beginOf, entryOf, isPossible, nextInPage, PAGE_ENTRIES, type Queue } from './queue-search.ts'

/** More entries than a disk typically loses at once. */
const NEAR_ENTRIES = 1024

type NamedQueue = Queue & { readonly topic: string; readonly queueId: number }
type Log = Pick<LogOfQueues<NamedQueue>, 'confirmedEnd' | 'hasRecordOf' | 'minOffset' | 'notedEnd'>

/**
 * First offset whose message is still in the log, else `maxOffset`. Only an entry that passes `hasExpired` moves the
 * start. The records of later entries are assumed to exist, so that readers repair these entries.
 */
export function findStart(queue: NamedQueue, log: Log): number {
  const begin = beginOf(queue)
  const start = firstIndex(begin, queue.maxOffset, (index) => isKept(entryOf(queue, index), log))
  const before = start > begin ? entryOf(queue, start - 1) : undefined
  if (!before || hasExpired(queue, log, before)) return start
  return firstIndex(begin, start, (index) => !hasExpiredNear(queue, log, index))
}

/** End of a queue without the records at or after a log position. Damage can make it too early: see `findCutOff`. */
export function findCut(queue: Queue, log: Log, logEnd: number): number {
  const [begin, { maxOffset }] = [beginOf(queue), queue]
  const isCut = (index: number): boolean => (entryOf(queue, index)?.physicalOffset ?? logEnd) >= logEnd
  let end = firstIndex(begin, maxOffset, isCut)
  while (end < maxOffset) {
    const first = entryOf(queue, end)
    const next = first && successorOf(queue, log, first)
    if (!next || next.physicalOffset >= logEnd) break
    end = firstIndex(endOf(next), maxOffset, isCut)
  }
  // an entry cannot have expired before its predecessor
  const last = end > begin ? entryOf(queue, end - 1) : undefined
  const seemsExpired = last && last.queueOffset > begin && last.bytes > EXPIRED_SIZE && !isKept(last, log)
  if (seemsExpired && last.bytes !== FILLER_SIZE && isKept(entryOf(queue, last.queueOffset - 1), log))
    end = firstIndex(begin, last.queueOffset, isCut)
  // entries that repeat the last message only fill the gap before the first removed one
  while (end < maxOffset && end > begin + 1 && isRepetition(queue, end - 1)) end--
  return end
}

/** The entry after the result of `findCut`, if it shows that the queue has no further record before `logEnd`. */
export function findCutOff(
  queue: NamedQueue,
  log: Log,
  { end, logEnd }: { readonly end: number; readonly logEnd: number },
): QueueEntry | undefined {
  const entry = end < queue.maxOffset ? entryOf(queue, end) : queue.entries.searchSync(end).found
  if (!entry || entry.physicalOffset < logEnd) return undefined
  const last = end > beginOf(queue) ? entryOf(queue, end - 1) : undefined
  const from = Math.max(last?.physicalOffset ?? 0, log.minOffset)
  return hasFlippedFrom(queue, log, entry, { from, end: logEnd }) ? undefined : entry
}

function isKept(entry: QueueEntry | undefined, log: Log): boolean {
  return entry !== undefined && entry.bytes !== FILLER_SIZE && entry.physicalOffset >= log.minOffset
}

/**
 * Whether an entry points before the log, and shows no sign of damage. `EntryChecksums` cannot decide that: expired,
 * packed and incomplete groups have no checksum.
 */
function hasExpired(queue: NamedQueue, log: Log, entry: QueueEntry | undefined): boolean {
  if (!entry || !isPossible(entry, log) || isKept(entry, log)) return false
  if (entry.bytes === FILLER_SIZE || entry.queueOffset >= queue.tail.from) return true
  const noted = log.notedEnd(queue)
  if (noted?.lastRecordAt === entry.physicalOffset && noted.queueOffset >= endOf(entry)) return true
  if (!followsPredecessor(queue, log, entry)) return false
  const end = successorOf(queue, log, entry)?.physicalOffset ?? log.confirmedEnd
  return !hasFlippedFrom(queue, log, entry, { from: log.minOffset, end })
}

/** Whether the entry at this index has expired, or the next intact one if the disk has damaged it. */
function hasExpiredNear(queue: NamedQueue, log: Log, index: number): boolean {
  const { maxOffset, tail } = queue
  const end = Math.min(index + NEAR_ENTRIES, tail.from)
  for (let next = index; next < end; ) {
    const entry = entryOf(queue, next)
    if (hasExpired(queue, log, entry)) return true
    if (isPossible(entry, log) && isKept(entry, log)) return false
    next = entry?.bytes ? endOf(entry) : (nextInPage(queue, log, next, end) ?? next + PAGE_ENTRIES)
  }
  const inMemory = Math.max(index, tail.from)
  return inMemory < maxOffset && hasExpired(queue, log, entryOf(queue, inMemory))
}

function followsPredecessor(queue: Queue, log: Log, entry: QueueEntry): boolean {
  const before = entry.queueOffset > beginOf(queue) ? entryOf(queue, entry.queueOffset - 1) : undefined
  // the log offset of an entry that never had a record is arbitrary, so only its number can be wrong
  const hadRecord = entry.bytes !== EXPIRED_SIZE
  // a lost page can end within an entry, and a wrong number moves an entry away from its predecessor
  if (before?.bytes === 0) return !hadRecord && !queue.entries.hasNumbered
  return !hadRecord || !before || !isPossible(before, log) || before.physicalOffset <= entry.physicalOffset
}

function successorOf(queue: Queue, log: Log, entry: QueueEntry): QueueEntry | undefined {
  const next = endOf(entry) < queue.maxOffset ? entryOf(queue, endOf(entry)) : undefined
  return isPossible(next, log) ? next : undefined
}

/** Whether a part of the log has the record of an entry, at one of the few offsets that differ in one bit. */
function hasFlippedFrom(queue: NamedQueue, log: Log, entry: QueueEntry, { end, from }: Range): boolean {
  for (const physicalOffset of flippedOffsets(entry.physicalOffset, { from, end: end - entry.bytes + 1 }))
    if (log.hasRecordOf(queue, { ...entry, physicalOffset })) return true
  return false
}

/** Whether an entry begins at this offset that points to the record of the entry before. */
function isRepetition(queue: Queue, index: number): boolean {
  const entry = entryOf(queue, index)
  return entry?.queueOffset === index && entry.physicalOffset === entryOf(queue, index - 1)?.physicalOffset
}
