import type { RecordScan } from '../../protocol/message/record-scan.ts'
import type { FileSequence } from '../files/file-sequence.ts'
import { entryInSlot, SlotSearch } from './entry-slots.ts'
import { CQ_ENTRY_BYTES, covers, endOf, type QueueEntry } from './queue-entry.ts'

/** Entries read at once. */
const WINDOW_ENTRIES = 1024

/** Reads the entries in the files of one queue in large blocks, for tools. */
export class QueueWindow {
  readonly #files: FileSequence | undefined
  readonly #buffer = Buffer.alloc(WINDOW_ENTRIES * CQ_ENTRY_BYTES)
  #bufferStart = -1
  #bytes = 0

  /** The slot to try next, if batches have moved the last found entry to a slot before its queue offset. */
  #nextPacked: number | undefined
  /** The slot at which the next search by log offset (`pointsTo`) continues. */
  #nextSlot: number
  /** Queue offset after the last entry that the search by log offset (`pointsTo`) has skipped. */
  #passedEnd: number

  constructor(files: FileSequence | undefined) {
    this.#files = files
    this.#nextSlot = (files?.firstOffset ?? 0) / CQ_ENTRY_BYTES
    this.#passedEnd = this.#nextSlot
  }

  /**
   * Whether an entry points to this record, even if the record names another queue. Records
   * must be passed in the order of the log.
   */
  pointsTo({ bytes, physicalOffset }: RecordScan): boolean {
    for (;;) {
      const entry = this.#inSlot(this.#nextSlot)
      if (!entry || entry.bytes <= 0) return false
      if (entry.physicalOffset >= physicalOffset)
        return entry.physicalOffset === physicalOffset && entry.bytes === bytes
      this.#passedEnd = endOf(entry)
      const fileEnd = this.#fileEnd(this.#nextSlot)
      const isLast = endOf(entry) >= fileEnd && !this.#inSlot(this.#nextSlot + 1)?.bytes
      this.#nextSlot = isLast ? fileEnd : this.#nextSlot + 1
    }
  }

  /** Returns the entry of a record; undefined if a file with some of its offsets lacks it, or has another one. */
  entry(record: RecordScan): QueueEntry | undefined {
    const entry = this.#entryCovering(record.queueOffset)
    for (
      let next = this.#fileEnd(record.queueOffset);
      entry && next < endOf(record);
      next = this.#fileEnd(next)
    ) {
      const again = this.#entryCovering(next)
      if (again?.physicalOffset !== entry.physicalOffset || again.bytes !== entry.bytes) return undefined
      if (again.queueOffset !== entry.queueOffset || again.count !== entry.count) return undefined
    }
    return entry
  }

  /**
   * Whether the queue confirms a record's queue offset: the entry that points to the record, or the one before it, has
   * that offset. A mismatch then means a damaged queue, not a damaged record. Pass records in log order.
   */
  confirms(record: RecordScan): boolean {
    const { queueOffset } = record
    return (
      this.pointsTo(record) &&
      (this.#passedEnd === queueOffset || this.#inSlot(this.#nextSlot)?.queueOffset === queueOffset)
    )
  }

  get #fileSlots(): number {
    return (this.#files?.fileBytes ?? CQ_ENTRY_BYTES) / CQ_ENTRY_BYTES
  }

  #fileFirst(slot: number): number {
    return slot - (slot % this.#fileSlots)
  }

  #fileEnd(slot: number): number {
    return this.#fileFirst(slot) + this.#fileSlots
  }

  #entryCovering(queueOffset: number): QueueEntry | undefined {
    const fileFirst = this.#fileFirst(queueOffset)
    const near = Math.max(this.#nextPacked ?? queueOffset, fileFirst)
    const next = this.#inSlot(near)
    const search = new SlotSearch(queueOffset, fileFirst, near)
    const isNext = next !== undefined && next.bytes > 0 && covers(next, queueOffset)
    while (!isNext && !search.isDone) search.step(this.#inSlot(search.slot))
    const [entry, slot] = isNext ? [next, near] : [search.found, search.slot]
    if (entry) this.#nextPacked = endOf(entry) > slot + 1 ? slot + 1 : undefined
    return entry
  }

  #inSlot(slot: number): QueueEntry | undefined {
    if (!this.#files?.has(slot * CQ_ENTRY_BYTES)) return undefined
    const first = slot - (slot % WINDOW_ENTRIES)
    if (first !== this.#bufferStart) {
      this.#bufferStart = first
      this.#bytes = this.#read(this.#files, first * CQ_ENTRY_BYTES)
    }
    const at = (slot - first) * CQ_ENTRY_BYTES
    return at + CQ_ENTRY_BYTES <= this.#bytes
      ? entryInSlot(this.#buffer, at, slot, this.#fileFirst(slot))
      : undefined
  }

  #read(files: FileSequence, start: number): number {
    // The first file need not begin at a multiple of the window size. Entries before it are never requested.
    const from = Math.max(start, files.firstOffset)
    if (!files.has(from)) return 0
    const target = this.#buffer.subarray(from - start)
    const bytes = files.readSync(target.subarray(0, Math.min(target.length, files.endOffset - from)), from)
    return from - start + bytes
  }
}
