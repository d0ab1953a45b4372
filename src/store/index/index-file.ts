import { MqError } from '../../base/errors.ts'
import type { Disk, File } from '../../base/host.ts'
import { runToEnd, type Steps } from '../../base/steps.ts'
import { STEPS_PER_CLOCK_READ, type WorkSlices } from '../../base/work-slices.ts'
import { int32At, int64At, putInt32, putInt64 } from '../../protocol/bytes/big-endian.ts'
import { setInt64, viewOf } from '../../protocol/bytes/byte-view.ts'
import type { EntryChecksums, RunningChecksum } from '../files/entry-checksums.ts'
import { writeAll } from '../files/file-sequence.ts'
import { ENTRY_BYTES, type IndexHit, type IndexPeriod, IndexSearch, LOG_OFFSET_AT } from './index-search.ts'

/** Number of slots and entries of an index file (settings maxHashSlotNum and maxIndexNum). */
export interface IndexShape {
  readonly slotCount: number
  /** Number of entry positions. Entry 0 is never used, so a full file has one entry fewer. */
  readonly entryCount: number
}

export const HEADER_BYTES = 40
export const SLOT_BYTES = 4
const PAGE_SLOTS = 1024
const PAGE_BYTES = PAGE_SLOTS * SLOT_BYTES
const TAIL_ENTRIES = 4096

/** A reduced (`narrowShape`) index file has one hash slot per this many bytes of a log file, down to a minimum. */
const LOG_BYTES_PER_SLOT = 32
const NARROW_SLOTS_MIN = 65_536

/**
 * Index shape with fewer hash slots, for a store that uses segments: a few thousand keys dirty all slot pages, so these
 * must be smaller than a log file. The slot count is odd, so that the file size identifies this shape.
 */
export function narrowShape({ entryCount, slotCount }: IndexShape, logFileBytes: number): IndexShape {
  const narrow = Math.max(logFileBytes / LOG_BYTES_PER_SLOT, NARROW_SLOTS_MIN) | 1
  return { entryCount, slotCount: Math.min(slotCount, narrow) }
}

const NO_VIEW = viewOf(Buffer.alloc(0))

/** Maximum number of adjacent pages in one write. */
const PAGES_PER_WRITE_MAX = 16

/** Number of hash slot pages that are read at once to sum up all slots for a consistency check. */
const SUM_PAGES = 128

/**
 * One hash index file in RocketMQ's format (docs/protocol/storage.md#key-index):
 *
 *     header 40: begin and end store time, begin and end CommitLog offset (int64 each), used slots, entry counter (int32 each)
 *     slots:     int32 each, the number of the newest entry
 *     entries:   int32 key hash, int64 CommitLog offset, int32 seconds since begin, int32 number of the entry before in its slot
 *
 * Slots are loaded page by page on first use and written back by `flush`. New entries are collected
 * in memory and written in runs. Entries are written before the slots that point to them, so that
 * the file never refers to missing entries. A flush writes pages as they were when it began: a page
 * that changes before it is written is copied first.
 */
export class IndexFile {
  readonly path: string
  /** Whether a datasync has failed. On ext4 the file may never save new data again, and must be deleted. */
  hasFailedSync = false
  beginMs = 0
  endMs = 0
  beginOffset = 0
  endOffset = 0
  usedSlotCount = 0
  /** Number of the next entry. The first is 1. */
  nextEntry = 1
  /** Receives the written entries and computes their checksums. */
  checksums: EntryChecksums | undefined
  readonly #runningChecksum: RunningChecksum = { crc: 0, next: -1 }
  /** During `sumOfSlots`: the next page to add, and the sum so far. */
  #slotSumProgress: { page: number; sum: number } | undefined
  readonly #shape: IndexShape
  readonly #file: File
  /** Slots by page, in the file's format. */
  #pages: (Buffer | undefined)[] = []
  readonly #dirtyPages = new Set<number>()
  /** 1 for each page that `put` has already added to `#dirtyPages`. Much faster than a lookup in that set. */
  readonly #isPageDirty: Uint8Array
  /** Pages that the current flush still has to write, as they were when it began. */
  #pagesBeingFlushed: Map<number, Buffer> | undefined
  /** Whether this process has created the file, so that its unused slot pages are zeros and need not be read. */
  #isNew = false
  /** Entries that are not in the file yet. Allocated with the first one. */
  #unwrittenEntries: Buffer | undefined
  #tailView = NO_VIEW
  /** Entries below this number are in the file. */
  #writtenEntry = 1
  /** Entries below this number are counted by the header on disk. */
  #flushedEntry = 1
  /** Number of flushes, by which a flush detects that a later one has overtaken it. */
  #flushCount = 0
  #isClosed = false
  #isMarkedFull = false

  private constructor(path: string, file: File, shape: IndexShape) {
    this.path = path
    this.#file = file
    this.#shape = shape
    this.#isPageDirty = new Uint8Array(Math.ceil(shape.slotCount / PAGE_SLOTS))
  }

  static bytesOf(shape: IndexShape): number {
    return HEADER_BYTES + shape.slotCount * SLOT_BYTES + shape.entryCount * ENTRY_BYTES
  }

  /** Creates an empty index file. Its times and log offsets begin where those of the previous file end. */
  static create(disk: Disk, path: string, shape: IndexShape, before: IndexFile | undefined): IndexFile {
    const file = disk.openSync(path, 'create')
    file.truncateSync(IndexFile.bytesOf(shape))
    const index = new IndexFile(path, file, shape)
    index.#isNew = true
    index.beginOffset = index.endOffset = before?.endOffset ?? 0
    index.beginMs = index.endMs = before?.endMs ?? 0
    return index
  }

  /** Opens an index file. @throws MqError storeUnreadable if its size fits neither `shape` nor `narrow` */
  static open(disk: Disk, path: string, shape: IndexShape, narrow = shape): IndexFile {
    const file = disk.openSync(path, 'write')
    const bytes = file.sizeSync()
    const found = [shape, narrow].find((each) => IndexFile.bytesOf(each) === bytes)
    if (!found) {
      file.closeSync()
      throw new MqError('storeUnreadable', `index file ${path} must have ${IndexFile.bytesOf(shape)} bytes`)
    }
    const index = new IndexFile(path, file, found)
    index.#readHeader()
    return index
  }

  get slotCount(): number {
    return this.#shape.slotCount
  }

  get isDirty(): boolean {
    return (
      this.#dirtyPages.size > 0 ||
      this.#pagesBeingFlushed !== undefined ||
      this.nextEntry !== this.#flushedEntry
    )
  }

  get isFull(): boolean {
    return this.#isMarkedFull || this.nextEntry >= this.#shape.entryCount
  }

  /**
   * Marks the file as full if it has over `slotCountMax` slots, or its entries exceed both `bytes` and the slots' size.
   */
  markFullIfAbove(bytes: number, slotCountMax: number): void {
    const bytesMax = Math.max(bytes, this.#shape.slotCount * SLOT_BYTES)
    this.#isMarkedFull ||= this.nextEntry * ENTRY_BYTES > bytesMax || this.#shape.slotCount > slotCountMax
    if (this.#isMarkedFull && !this.isDirty) this.release()
  }

  /** Loads the slot of a key, so that a later `put` is fast. */
  prepare(keyHash: number): void {
    this.#writablePage(((keyHash % this.#shape.slotCount) / PAGE_SLOTS) | 0)
  }

  /** Adds an entry. The file must not be full. */
  put(keyHash: number, physicalOffset: number, storedMs: number): void {
    const slot = keyHash % this.#shape.slotCount
    const number = this.nextEntry
    const before = this.#setSlot(slot, number)
    const seconds = this.beginMs <= 0 ? 0 : Math.floor((storedMs - this.beginMs) / 1000)
    if (number - this.#writtenEntry === TAIL_ENTRIES) this.#writeTail()
    if (!this.#unwrittenEntries) {
      this.#unwrittenEntries = Buffer.allocUnsafeSlow(TAIL_ENTRIES * ENTRY_BYTES)
      this.#tailView = viewOf(this.#unwrittenEntries)
    }
    const view = this.#tailView
    const at = (number - this.#writtenEntry) * ENTRY_BYTES
    view.setInt32(at, keyHash)
    setInt64(view, at + 4, physicalOffset)
    view.setInt32(at + 12, Math.min(Math.max(seconds, 0), 0x7fffffff))
    view.setInt32(at + 16, before)
    if (number === 1) {
      this.beginOffset = physicalOffset
      this.beginMs = storedMs
    }
    if (before === 0) this.usedSlotCount++
    this.nextEntry = number + 1
    this.endOffset = physicalOffset
    this.endMs = storedMs
  }

  /**
   * Writes everything and makes it durable, in an order that leaves a consistent index if it is
   * interrupted: entries, then the slots that point to them, then the header that counts them.
   * @throws the disk's error; the file's content after the previous flush is unknown then, and it
   *   must be opened again
   */
  async flush(slices: WorkSlices): Promise<void> {
    const flush = ++this.#flushCount
    const header = this.#header()
    const unsaved = this.#takeDirtyPages()
    this.#pagesBeingFlushed = unsaved
    this.#writeTail()
    await this.#sync()
    const writes = this.#savePages(unsaved)
    // Stop if a synchronous flush has written everything, which happens when the file becomes full meanwhile.
    while (flush === this.#flushCount && !writes.next().done) {
      if (slices.isDue(STEPS_PER_CLOCK_READ)) await slices.pause()
    }
    if (flush !== this.#flushCount) return
    this.#pagesBeingFlushed = undefined
    if (int32At(header, 36) > 1) writeAll(this.#file, header, 0)
    await this.#sync()
    this.#flushedEntry = int32At(header, 36)
  }

  /** Like `flush`, but synchronous. */
  flushSync(): void {
    this.#flushCount++
    for (const page of this.#pagesBeingFlushed?.keys() ?? []) this.#dirtyPages.add(page)
    this.#pagesBeingFlushed = undefined
    this.#writeTail()
    this.#syncSync()
    runToEnd(this.#savePages(this.#takeDirtyPages()))
    if (this.nextEntry > 1) writeAll(this.#file, this.#header(), 0)
    this.#syncSync()
    this.#flushedEntry = this.nextEntry
  }

  /** Frees the memory of a full file. Call `flush` before. */
  release(): void {
    this.#pages = []
    this.#isNew = false
    this.#unwrittenEntries = undefined
    this.#tailView = NO_VIEW
  }

  /**
   * Restores the state of an earlier flush after a crash. Slots that point to newer entries get the
   * newest entry of that flush, found through the chain stored in the entries. The slots are
   * durable when this returns, before new entries overwrite the dropped ones: otherwise a slot
   * could point into the chain of another.
   */
  rewind(counts: { nextEntry: number; endOffset: number; endMs: number }): void {
    this.nextEntry = counts.nextEntry
    this.#writtenEntry = counts.nextEntry
    this.endOffset = counts.endOffset
    this.endMs = counts.endMs
    const pageCount = Math.ceil(this.#shape.slotCount / PAGE_SLOTS)
    this.usedSlotCount = 0
    for (let page = 0; page < pageCount; page++) {
      const slots = this.#page(page)
      for (let at = 0; at < slots.length; at += SLOT_BYTES) {
        const number = int32At(slots, at)
        if (number >= this.nextEntry) {
          putInt32(slots, at, this.#newestKeptEntry(number))
          this.#dirtyPages.add(page)
        }
        if (int32At(slots, at) !== 0) this.usedSlotCount++
      }
    }
    this.flushSync()
  }

  /** Returns entries of this key hash that were stored in a period, newest first, at most `countMax`. */
  async select(keyHash: number, period: IndexPeriod, countMax: number): Promise<IndexHit[]> {
    const { slotCount } = this.#shape
    const newest = await this.#newestOf(keyHash % slotCount)
    const { beginMs, endMs, nextEntry } = this
    const upTo = (number: number, count: number): Promise<Buffer> => this.#entriesUpTo(number, count)
    const search = new IndexSearch({ beginMs, endMs, nextEntry, slotCount, upTo }, keyHash, period)
    return search.select(newest, countMax)
  }

  /** Returns `count` entries from this number on. */
  async entries(first: number, count: number): Promise<Buffer> {
    const last = await this.#entriesUpTo(first + count - 1, count)
    const rest = count - last.length / ENTRY_BYTES
    return rest === 0 ? last : Buffer.concat([await this.entries(first, rest), last])
  }

  /** Sums all hash slots modulo 2^32, as they were at the start, for a consistency check. Yields after each read. */
  async *sumOfSlots(): AsyncGenerator<{ bytes: number }, number> {
    const summing = { page: 0, sum: 0 }
    const slotsBytes = this.#shape.slotCount * SLOT_BYTES
    const buffer = Buffer.alloc(Math.min(slotsBytes, SUM_PAGES * PAGE_BYTES))
    this.#slotSumProgress = summing
    try {
      while (summing.page * PAGE_BYTES < slotsBytes) {
        const read = buffer.subarray(0, slotsBytes - summing.page * PAGE_BYTES)
        const pages = this.#pages
        await this.#file.read(read, this.#pageAt(summing.page))
        // Read again if pages were written and released during the read.
        if (pages !== this.#pages) continue
        for (let at = 0; at < read.length; at += PAGE_BYTES, summing.page++)
          summing.sum = (summing.sum + sumOf(pages[summing.page] ?? read.subarray(at, at + PAGE_BYTES))) | 0
        yield { bytes: read.length }
      }
      return summing.sum
    } finally {
      this.#slotSumProgress = undefined
    }
  }

  overlapsPeriod(range: { beginMs: number; endMs: number }): boolean {
    return this.nextEntry > 1 && range.beginMs <= this.endMs && range.endMs >= this.beginMs
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  close(): void {
    if (!this.#isClosed) this.#file.closeSync()
    this.#isClosed = true
  }

  async #sync(): Promise<void> {
    try {
      await this.#file.datasync()
    } catch (error) {
      this.hasFailedSync = true
      throw error
    }
  }

  #syncSync(): void {
    try {
      this.#file.datasyncSync()
    } catch (error) {
      this.hasFailedSync = true
      throw error
    }
  }

  #readHeader(): void {
    const header = Buffer.alloc(HEADER_BYTES)
    this.#file.readSync(header, 0)
    this.beginMs = int64At(header, 0)
    this.endMs = int64At(header, 8)
    this.beginOffset = int64At(header, 16)
    this.endOffset = int64At(header, 24)
    this.usedSlotCount = int32At(header, 32)
    this.nextEntry = Math.min(Math.max(int32At(header, 36), 1), this.#shape.entryCount)
    this.#writtenEntry = this.nextEntry
    this.#flushedEntry = this.nextEntry
  }

  #header(): Buffer {
    const header = Buffer.alloc(HEADER_BYTES)
    putInt64(header, 0, this.beginMs)
    putInt64(header, 8, this.endMs)
    putInt64(header, 16, this.beginOffset)
    putInt64(header, 24, this.endOffset)
    putInt32(header, 32, this.usedSlotCount)
    putInt32(header, 36, this.nextEntry)
    return header
  }

  #pageAt(page: number): number {
    return HEADER_BYTES + page * PAGE_BYTES
  }

  #page(page: number): Buffer {
    const known = this.#pages[page]
    if (known) return known
    const slots = Buffer.alloc(Math.min(PAGE_BYTES, this.#shape.slotCount * SLOT_BYTES - page * PAGE_BYTES))
    if (!this.#isNew) this.#file.readSync(slots, this.#pageAt(page))
    // Allocate the array at full length. If it were filled from the middle, V8 would store it as a slower dictionary.
    if (this.#pages.length === 0)
      this.#pages = new Array<undefined>(Math.ceil(this.#shape.slotCount / PAGE_SLOTS)).fill(undefined)
    this.#pages[page] = slots
    return slots
  }

  /** Returns a slot page that may be changed. Copies it first if a running flush still has to write it. */
  #writablePage(page: number): Buffer {
    const slots = this.#page(page)
    if (this.#pagesBeingFlushed?.get(page) !== slots) return slots
    const copy = Buffer.from(slots)
    this.#pages[page] = copy
    return copy
  }

  /** Points a hash slot to an entry. @returns the previous value of the slot */
  #setSlot(slot: number, number: number): number {
    const page = (slot / PAGE_SLOTS) | 0
    const slots = this.#writablePage(page)
    const at = (slot % PAGE_SLOTS) * SLOT_BYTES
    const before = int32At(slots, at)
    putInt32(slots, at, number)
    const summing = this.#slotSumProgress
    if (summing && page >= summing.page) summing.sum = (summing.sum + before - number) | 0
    if (this.#isPageDirty[page] === 0) this.#dirtyPages.add(page)
    this.#isPageDirty[page] = 1
    return before
  }

  /** Number of the newest entry in a hash slot. For a full file, the slot is read from disk. */
  async #newestOf(slot: number): Promise<number> {
    const known = this.#pages[Math.floor(slot / PAGE_SLOTS)]
    if (known) return int32At(known, (slot % PAGE_SLOTS) * SLOT_BYTES)
    const bytes = Buffer.alloc(SLOT_BYTES)
    await this.#file.read(bytes, HEADER_BYTES + slot * SLOT_BYTES)
    return int32At(bytes, 0)
  }

  /** Returns the pages to write, in order, and marks them as clean. */
  #takeDirtyPages(): Map<number, Buffer> {
    const pages = [...this.#dirtyPages].sort((a, b) => a - b)
    this.#dirtyPages.clear()
    this.#isPageDirty.fill(0)
    return new Map(pages.map((page) => [page, this.#page(page)]))
  }

  /** Writes the pages and removes them from the map. Each step is one write. */
  *#savePages(unsaved: Map<number, Buffer>): Steps {
    const run = Buffer.allocUnsafe(Math.min(unsaved.size, PAGES_PER_WRITE_MAX) * PAGE_BYTES)
    for (const first of unsaved.keys()) {
      let bytes = 0
      for (let page = first; page < first + PAGES_PER_WRITE_MAX; page++) {
        const slots = unsaved.get(page)
        if (!slots) break
        bytes += slots.copy(run, bytes)
        unsaved.delete(page)
      }
      writeAll(this.#file, run.subarray(0, bytes), this.#pageAt(first))
      yield
    }
  }

  #entryAt(number: number): number {
    return HEADER_BYTES + this.#shape.slotCount * SLOT_BYTES + number * ENTRY_BYTES
  }

  #writeTail(): void {
    const count = this.nextEntry - this.#writtenEntry
    if (count === 0 || !this.#unwrittenEntries) return
    const entries = this.#unwrittenEntries.subarray(0, count * ENTRY_BYTES)
    writeAll(this.#file, entries, this.#entryAt(this.#writtenEntry))
    const run = { entries, first: this.#writtenEntry - 1, offsetAt: LOG_OFFSET_AT }
    this.checksums?.extend(this.#runningChecksum, run, this.#shape.entryCount - 1)
    this.#writtenEntry = this.nextEntry
  }

  /** Returns the entry with this number and at most `countMax - 1` entries before it. */
  async #entriesUpTo(number: number, countMax: number): Promise<Buffer> {
    if (number >= this.#writtenEntry && this.#unwrittenEntries) {
      const end = (number + 1 - this.#writtenEntry) * ENTRY_BYTES
      return Buffer.from(this.#unwrittenEntries.subarray(Math.max(end - countMax * ENTRY_BYTES, 0), end))
    }
    const count = Math.min(countMax, number)
    const entries = Buffer.alloc(count * ENTRY_BYTES)
    await this.#file.read(entries, this.#entryAt(number + 1 - count))
    return entries
  }

  /** Follows a hash chain from an entry that `rewind` drops back to the newest entry that stays. */
  #newestKeptEntry(from: number): number {
    const entry = Buffer.alloc(ENTRY_BYTES)
    let number = from
    while (number >= this.nextEntry) {
      const isThere =
        number < this.#shape.entryCount && this.#file.readSync(entry, this.#entryAt(number)) === ENTRY_BYTES
      const before = isThere ? int32At(entry, 16) : 0
      if (before >= number || before < 0) return 0
      number = before
    }
    return number
  }
}

function sumOf(slots: Buffer): number {
  const view = viewOf(slots)
  let sum = 0
  for (let at = 0, end = slots.length; at < end; at += SLOT_BYTES) sum = (sum + view.getInt32(at)) | 0
  return sum
}
