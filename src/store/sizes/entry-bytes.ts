import { int32At } from '../../protocol/bytes/big-endian.ts'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import { CQ_ENTRY_BYTES, covers, endOf, FILLER_SIZE, type QueueEntry } from '../consume-queue/queue-entry.ts'
import type { FileSequence } from '../files/file-sequence.ts'
import type { LiveOffsets } from './live-offsets.ts'

/** A record size in a queue entry is trusted up to this, or up to twice a size that was checked against the log. */
const TRUSTED_RECORD_BYTES = 64 * 1024

/** Number of queue offsets that the size calculation skips when it cannot find an entry. */
const SKIPPED_OFFSETS = 64

export interface SummedRange {
  readonly from: number
  readonly end: number
  /** The offsets whose records are counted. Default: all. */
  readonly live?: LiveOffsets
}

/**
 * Sums the sizes of the log records whose last offset is in a range. A sum that is too high would delete
 * messages, so a damaged entry counts as nothing, and the log must confirm an unusual size.
 * @throws the disk's error
 */
export async function entryBytes(
  log: FileSequence,
  queue: ConsumeQueue,
  { end, from, live }: SummedRange,
): Promise<number> {
  const sum: Sum = { bytes: 0, believedBytes: TRUSTED_RECORD_BYTES, lastAt: -1 }
  for (let offset = from; offset < Math.min(end, queue.maxOffset); ) {
    const isInMemory = offset >= queue.tail.from
    const entries = isInMemory
      ? entriesInMemory(queue, offset, end)
      : await entriesInFile(queue, offset, Math.min(end, queue.tail.from))
    const last = entries.at(-1)
    offset = last ? endOf(last) : offset + SKIPPED_OFFSETS
    const counted = live ? entries.filter(({ queueOffset }) => live.has(queueOffset)) : entries
    await addEntries(sum, counted, end, isInMemory ? undefined : log)
  }
  return sum.bytes
}

interface Sum {
  bytes: number
  believedBytes: number
  /** Log offset of the last record that was counted. */
  lastAt: number
}

/** @param log confirms unusual sizes; undefined for entries from memory */
async function addEntries(
  sum: Sum,
  entries: readonly QueueEntry[],
  end: number,
  log: FileSequence | undefined,
): Promise<void> {
  for (const entry of entries) {
    const { bytes, physicalOffset } = entry
    // The entries of lost records repeat the previous entry, so count each log offset only once.
    if (endOf(entry) > end || bytes <= 0 || bytes === FILLER_SIZE || physicalOffset === sum.lastAt) continue
    if (log && bytes > sum.believedBytes) {
      const head = await read(log, physicalOffset, 4)
      if (!head || int32At(head, 0) !== bytes) continue
      sum.believedBytes = 2 * bytes
    }
    sum.bytes += bytes
    sum.lastAt = physicalOffset
  }
}

function entriesInMemory({ maxOffset, tail }: ConsumeQueue, from: number, end: number): QueueEntry[] {
  const found: QueueEntry[] = []
  for (let offset = from; offset < Math.min(end, maxOffset); ) {
    const entry = tail.entry(offset)
    found.push(entry)
    offset = endOf(entry)
  }
  return found
}

/** Reads the first entries of a range from the queue's files, with one read. */
async function entriesInFile(
  { entries, files }: ConsumeQueue,
  from: number,
  end: number,
): Promise<QueueEntry[]> {
  const { found: first, slot } = await entries.search(from, (at) => read(files, at, CQ_ENTRY_BYTES))
  if (!first) return []
  const count = Math.min(
    Math.ceil((2 * (end - from)) / first.count),
    end - from,
    entries.fileFirst(slot) + entries.fileSlots - slot,
  )
  const block = await read(files, slot * CQ_ENTRY_BYTES, count * CQ_ENTRY_BYTES)
  const found = [first]
  for (let index = 1, offset = endOf(first); block && index < count && offset < end; index++) {
    const entry = entries.decode(block, index * CQ_ENTRY_BYTES, slot + index)
    if (!covers(entry, offset)) continue
    found.push(entry)
    offset = endOf(entry)
  }
  return found
}

/** Reads a byte range from the files; undefined if they do not have it, or no longer. */
async function read(files: FileSequence, position: number, bytes: number): Promise<Buffer | undefined> {
  const target = Buffer.allocUnsafe(bytes)
  try {
    return files.has(position) && (await files.read(target, position)) === bytes ? target : undefined
  } catch (error) {
    if (files.has(position)) throw error
    return undefined
  }
}
