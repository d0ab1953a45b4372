/**
 * The slots of queue files (docs/protocol/storage.md#batches). A file has one slot for each of its queue offsets, and
 * a plain entry is in the slot of its offset. A batch takes only one slot, so later entries of that file are in earlier
 * slots. They and the batch are numbered entries, which have this in place of the tags code:
 *
 *     4 bits   5: a batch, 6: a single record. One flipped bit cannot make these from a tags code
 *     28 bits  queue offset after the entry, counted from the first one of the file
 *     32 bits  the count of a batch, or the tag hash of a single record
 */
import { byteAt, int32At, int64At } from '../../protocol/bytes/big-endian.ts'
import {
  ANY_TAG,
  CQ_ENTRY_BYTES,
  covers,
  endOf,
  FILLER_SIZE,
  putEntry,
  type QueueEntry,
} from './queue-entry.ts'

const [BATCH, SINGLE] = [5, 6]
const END_OFFSET_BITS = 28

/** Number of search steps that interpolate, assuming batches of equal size. Later steps use bisection. */
const INTERPOLATION_STEPS_MAX = 6

export function isNumbered(buffer: Buffer, at: number): boolean {
  const kind = byteAt(buffer, at + 12) >> 4
  return kind === BATCH || kind === SINGLE
}

/** Counts the consecutive entries from byte `at` on that are in RocketMQ's plain format, not in the batch format. */
export function countPlainEntries(buffer: Buffer, at: number, end: number): number {
  let next = at
  while (next + CQ_ENTRY_BYTES <= end && !isNumbered(buffer, next)) next += CQ_ENTRY_BYTES
  return (next - at) / CQ_ENTRY_BYTES
}

/**
 * Decodes a queue entry. A batch-format entry with impossible values is read as a plain one with a wrong tags code.
 * @param slot counted from the start of the queue, as offsets are
 * @param fileFirst first slot of its file
 */
export function entryInSlot(buffer: Buffer, at: number, slot: number, fileFirst: number): QueueEntry {
  const physicalOffset = int64At(buffer, at)
  const bytes = int32At(buffer, at + 8)
  if (isNumbered(buffer, at)) {
    const high = int32At(buffer, at + 12)
    const low = int32At(buffer, at + 16)
    const isBatch = high >> END_OFFSET_BITS === BATCH
    const end = fileFirst + (high & ((1 << END_OFFSET_BITS) - 1))
    const count = isBatch ? low : 1
    // Validate a filler's fields here, because it has no record that could expose its damage.
    const isBadFiller =
      isBatch && bytes === FILLER_SIZE && (end - count !== fileFirst || physicalOffset !== 0)
    if (!isBadFiller && end > slot && count > 0 && count <= Math.min(end, bytes))
      return { physicalOffset, bytes, tagsCode: isBatch ? ANY_TAG : low, queueOffset: end - count, count }
  }
  return { physicalOffset, bytes, tagsCode: int64At(buffer, at + 12), queueOffset: slot, count: 1 }
}

/** Encodes an entry for a slot; the inverse of `entryInSlot`. */
export function putInSlot(
  view: DataView,
  at: number,
  entry: QueueEntry,
  slot: number,
  fileFirst: number,
): void {
  putEntry(view, at, entry.physicalOffset, entry.bytes, entry.tagsCode)
  const isBatch = entry.tagsCode === ANY_TAG
  if (!isBatch && entry.queueOffset === slot) return
  view.setInt32(at + 12, ((isBatch ? BATCH : SINGLE) << END_OFFSET_BITS) | (endOf(entry) - fileFirst))
  if (isBatch) view.setInt32(at + 16, entry.count)
}

/** Finds the entry of a queue offset in its file. The caller reads `slot` and calls `step`, until `isDone`. */
export class SlotSearch {
  slot: number
  isDone = false
  /** The entry that was found. Stays undefined for an offset after the queue's end, or if damage hides the entry. */
  found: QueueEntry | undefined
  readonly #queueOffset: number
  readonly #hintSlot: number
  #lowSlot: number
  #highSlot: number
  #stepCount = 0

  /** @param near the slot to try second, after the slot with the same number as the offset */
  constructor(queueOffset: number, fileFirst: number, near: number) {
    this.slot = queueOffset
    this.#queueOffset = queueOffset
    this.#hintSlot = near < queueOffset ? near : fileFirst
    this.#lowSlot = fileFirst
    this.#highSlot = queueOffset
  }

  step(read: QueueEntry | undefined): void {
    const entry = read && read.bytes > 0 ? read : undefined
    if (entry && covers(entry, this.#queueOffset)) this.found = entry
    else if (entry && entry.queueOffset < this.#queueOffset) this.#lowSlot = this.slot + 1
    else this.#highSlot = this.slot - 1
    this.isDone = this.found !== undefined || this.#lowSlot > this.#highSlot
    if (!this.isDone)
      this.slot = Math.min(Math.max(this.#nextSlotToTry(entry), this.#lowSlot), this.#highSlot)
  }

  #nextSlotToTry(entry: QueueEntry | undefined): number {
    if (this.#stepCount++ === 0) return this.#hintSlot
    if (!entry || this.#stepCount > INTERPOLATION_STEPS_MAX)
      return Math.floor((this.#lowSlot + this.#highSlot) / 2)
    return this.slot + Math.floor((this.#queueOffset - entry.queueOffset) / entry.count)
  }
}

/**
 * Whether the entry in the next slot contradicts the end offset stored in this entry, which means damage. If this entry
 * begins in an earlier file, any overlap counts, because no gap before it could reveal a wrong offset.
 */
export function overlapsNextEntry(
  entry: QueueEntry,
  next: QueueEntry | undefined,
  fileFirst: number,
): boolean {
  if (!next || next.bytes <= 0) return false
  if (endOf(next) < endOf(entry)) return true
  const isOther = next.physicalOffset !== entry.physicalOffset
  return entry.queueOffset < fileFirst && isOther && next.queueOffset < endOf(entry)
}

/**
 * Returns the content of a file with each entry in the slots of all its offsets. Offsets without a credible entry get
 * zeros. Such a file needs no search, and each entry can be replaced in place.
 */
export function spreadSlots(content: Buffer, fileFirst: number): Buffer {
  const spread = Buffer.from(content)
  const byteOf = (slot: number): number => Math.min((slot - fileFirst) * CQ_ENTRY_BYTES, content.length)
  const entryIn = (slot: number): QueueEntry | undefined =>
    byteOf(slot) < content.length ? entryInSlot(content, byteOf(slot), slot, fileFirst) : undefined
  const numberedIn = (slot: number): QueueEntry | undefined =>
    isNumbered(content, byteOf(slot)) ? entryIn(slot) : undefined
  for (let slot = fileFirst; byteOf(slot) < content.length; slot++)
    if ((numberedIn(slot)?.queueOffset ?? slot) > slot) spread.fill(0, byteOf(slot), byteOf(slot + 1))
  let spreadEnd = fileFirst
  for (let slot = fileFirst; byteOf(slot) < content.length; slot++) {
    const entry = numberedIn(slot)
    if (!entry) continue
    const first = Math.max(entry.queueOffset, fileFirst)
    if (first < spreadEnd) continue
    if (overlapsNextEntry(entry, entryIn(slot + 1), fileFirst)) {
      if (entry.queueOffset >= fileFirst) continue
      // Either of the two overlapping entries can be the wrong one, so erase both.
      spread.fill(0, byteOf(slot), byteOf(slot + 2))
      slot++
      continue
    }
    spreadEnd = endOf(entry)
    spread.fill(
      content.subarray(byteOf(slot), byteOf(slot + 1)),
      byteOf(Math.max(first, slot)),
      byteOf(spreadEnd),
    )
  }
  return spread
}
