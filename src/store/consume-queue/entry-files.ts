import { isDiskFull } from '../../base/errors.ts'
import { viewOf } from '../../protocol/bytes/byte-view.ts'
import { type EntryChecksums, groupEnd, type RunningChecksum } from '../files/entry-checksums.ts'
import { type FileSequence, writeAll } from '../files/file-sequence.ts'
import {
  entryInSlot,
  isNumbered,
  overlapsNextEntry,
  putInSlot,
  SlotSearch,
  spreadSlots,
} from './entry-slots.ts'
import { CQ_ENTRY_BYTES, covers, endOf, fillerEntries, lostEntry, type QueueEntry } from './queue-entry.ts'
import type { QueueTail } from './queue-tail.ts'
import { UnwrittenSpreads } from './unwritten-spreads.ts'

const scratch = Buffer.alloc(CQ_ENTRY_BYTES)
const encodeBuffer = Buffer.alloc(1024 * CQ_ENTRY_BYTES)
const encodeBufferView = viewOf(encodeBuffer)

/**
 * Reads and writes the entries in a queue's files by queue offset, and hides their slots. At the first sign of damage,
 * a file is expanded to one entry per offset (`spreadSlots`), so that recovery and repair are the same with and without
 * batches. All methods can throw the disk's error.
 */
export class EntryFiles {
  /** Whether a numbered entry (one that stores its queue offset, as a batch's does) was read or written. */
  hasNumbered = false
  /** Whether the queue's first file was created since `QueueWrites` last checked. */
  isNew = false
  /** Entries below this queue offset may point to damaged records, so their tags codes are unreliable. */
  unverifiedEnd = 0
  /** How often the first file was replaced by a compacted (packed) one, which moves entries to other slots. */
  packCount = 0
  readonly #files: FileSequence
  readonly #checksums: EntryChecksums
  /** Slot of the entry that was found last. */
  #foundSlot = 0
  /** Cache for `slotAfter`: the queue's end offset, and in `#endSlot` the slot after its last entry. */
  #endOffset = -1
  #endSlot = -1
  /** Whether the file is known to have only zeros after the queue's last entry. */
  #isWiped = false
  /** First slots of the files that are known to be spread, that is to have one entry per queue offset. */
  #spreadFiles: Set<number> | undefined
  /** Start offsets of files with entries that no datasync has confirmed. */
  #unsyncedFiles: Set<number> | undefined
  #unwrittenFiles: UnwrittenSpreads | undefined
  #openChecksumGroup: RunningChecksum | undefined

  constructor(files: FileSequence, checksums: EntryChecksums) {
    this.#files = files
    this.#checksums = checksums
  }

  get hasUnsynced(): boolean {
    return this.#unsyncedFiles !== undefined && this.#unsyncedFiles.size > 0
  }

  /** Whether a rewritten queue file's new content is only in memory, because the disk was full. */
  get hasUnwritten(): boolean {
    return (this.#unwrittenFiles?.contents.size ?? 0) > 0
  }

  /** Number of slots in a file. */
  get fileSlots(): number {
    return this.#files.fileBytes / CQ_ENTRY_BYTES
  }

  /** First slot of the file with this slot or queue offset. */
  fileFirst(slot: number): number {
    return slot - (slot % this.fileSlots)
  }

  isSpread(queueOffset: number): boolean {
    return this.#spreadFiles?.has(this.fileFirst(queueOffset)) === true
  }

  /** Decodes the content of a slot. */
  decode(buffer: Buffer, at: number, slot: number): QueueEntry {
    this.hasNumbered ||= isNumbered(buffer, at)
    return entryInSlot(buffer, at, slot, this.fileFirst(slot))
  }

  /** Reads the entry in a slot. Undefined if the slot is beyond the files. */
  inSlot(slot: number): QueueEntry | undefined {
    const isRead = this.#files.readSync(scratch, slot * CQ_ENTRY_BYTES) === CQ_ENTRY_BYTES
    return isRead ? this.decode(scratch, 0, slot) : undefined
  }

  /** Searches the files for the entry of a queue offset. The entry need not exist. */
  searchSync(queueOffset: number, near = this.#foundSlot): SlotSearch {
    const search = new SlotSearch(queueOffset, this.fileFirst(queueOffset), near)
    while (!search.isDone) search.step(this.inSlot(search.slot))
    this.#foundSlot = search.slot
    return search
  }

  /**
   * Like `searchSync`.
   * @param read returns the content of the slot at a position of the files
   */
  async search(
    queueOffset: number,
    read: (position: number) => Promise<Buffer | undefined>,
    near = this.#foundSlot,
  ): Promise<SlotSearch> {
    const { packCount } = this
    const search = new SlotSearch(queueOffset, this.fileFirst(queueOffset), near)
    while (!search.isDone) {
      const content = await read(search.slot * CQ_ENTRY_BYTES)
      if (this.packCount !== packCount) return this.search(queueOffset, read)
      search.step(content && this.decode(content, 0, search.slot))
    }
    this.#foundSlot = search.slot
    return search
  }

  /** Returns the entry that covers an offset, which may be damaged; undefined beyond the files. */
  at(queueOffset: number): QueueEntry | undefined {
    if (!this.#files.has(queueOffset * CQ_ENTRY_BYTES)) return undefined
    const found = this.isSpread(queueOffset) ? undefined : this.#searchConsistent(queueOffset)
    const entry = found ?? this.#readAfterSpreading(queueOffset)
    if (queueOffset >= this.#endOffset) this.#cacheEnd(queueOffset + 1, this.#foundSlot + 1)
    return entry
  }

  /** The slot after the entry that ends at this offset, in the file of that entry's last offset. */
  slotAfter(end: number): number {
    if (!this.#files.has((end - 1) * CQ_ENTRY_BYTES)) return end
    return end === this.#endOffset ? this.#endSlot : this.slotOf(end - 1) + 1
  }

  /** The slot that holds the entry of a queue offset. */
  slotOf(queueOffset: number): number {
    return this.at(queueOffset) ? this.#foundSlot : queueOffset
  }

  /**
   * Appends at least one of the entries between two offsets.
   * @returns the offset after the last one written
   */
  append(tail: QueueTail, from: number, end: number): number {
    if (!tail.hasBatches && this.#slotFor(from) === from) return this.#appendPlain(tail, from, end)
    // Wipe what a deleted queue of the same name has left, because batch entries do not overwrite every slot.
    if (!this.#isWiped && !this.#files.isEmpty) this.truncate(from)
    this.#isWiped = true
    this.hasNumbered = true
    let next = from
    do next = this.#appendEncoded(tail, next, end)
    while (next < end && tail.entry(next).queueOffset < next)
    return next
  }

  /** Overwrites the entries of the offsets that `entry` covers, before `end`. */
  replace(entry: QueueEntry, end: number): void {
    const files = this.#files
    const to = Math.min(endOf(entry), end, files.endOffset / CQ_ENTRY_BYTES)
    for (let from = Math.max(entry.queueOffset, files.firstOffset / CQ_ENTRY_BYTES); from < to; ) {
      const fileFirst = this.fileFirst(from)
      const count = Math.min(to, fileFirst + this.fileSlots) - from
      this.spread(fileFirst)
      putInSlot(viewOf(scratch), 0, entry, from, fileFirst)
      const unwritten = this.#unwrittenFiles?.from(from * CQ_ENTRY_BYTES)
      if (unwritten) unwritten.fill(scratch, 0, count * CQ_ENTRY_BYTES)
      else this.#write(Buffer.alloc(count * CQ_ENTRY_BYTES, scratch), from)
      from += count
    }
  }

  /** Replaces the entries from this offset on with zeros. */
  truncate(queueOffset: number): void {
    const position = this.#slotFor(queueOffset) * CQ_ENTRY_BYTES
    if (queueOffset !== this.#endOffset) this.#cacheEnd(-1, -1)
    this.#unwrittenFiles?.from(position)?.fill(0)
    this.#files.truncate(position)
    this.#isWiped = true
    if (this.#files.has(position)) this.markUnsynced(this.#files.startOf(position))
  }

  /** Replaces the first queue file with the compacted file at `path`, which has no expired entries. */
  replaceFirst(path: string): void {
    this.#files.replaceFirst(path)
    this.#spreadFiles?.delete(this.#files.firstOffset / CQ_ENTRY_BYTES)
    this.#cacheEnd(-1, -1)
    this.#openChecksumGroup = undefined
    this.hasNumbered = true
    this.packCount++
  }

  /** Deletes all files. */
  clear(): void {
    this.#cacheEnd(-1, -1)
    this.#files.clear()
  }

  markUnsynced(start: number): void {
    this.#unsyncedFiles ??= new Set()
    this.#unsyncedFiles.add(start)
  }

  /** Iterates over the files to sync and removes each from the list. */
  *startsToSync(): Generator<number> {
    for (const start of [...(this.#unsyncedFiles ?? [])]) {
      this.#unwrittenFiles?.write()
      this.#unsyncedFiles?.delete(start)
      if (this.#files.has(start)) yield start
    }
    if (!this.hasUnsynced) this.#unsyncedFiles = undefined
  }

  #cacheEnd(queueOffset: number, slot: number): void {
    this.#endOffset = queueOffset
    this.#endSlot = slot
  }

  /** The slot for an entry that is appended at this offset. */
  #slotFor(queueOffset: number): number {
    return queueOffset === this.fileFirst(queueOffset) ? queueOffset : this.slotAfter(queueOffset)
  }

  /** Finds the entry of a queue offset, but rejects a batch from an earlier file that overlaps the next entry. */
  #searchConsistent(queueOffset: number): QueueEntry | undefined {
    const { found, slot } = this.searchSync(queueOffset)
    if (!found || slot !== this.fileFirst(slot) || found.queueOffset >= slot) return found
    return overlapsNextEntry(found, this.inSlot(slot + 1), slot) ? undefined : found
  }

  #readAfterSpreading(queueOffset: number): QueueEntry | undefined {
    this.spread(queueOffset)
    this.#foundSlot = queueOffset
    const entry = this.inSlot(queueOffset)
    return !entry || covers(entry, queueOffset) ? entry : lostEntry(queueOffset)
  }

  /**
   * Rewrites the file of this slot with one entry per queue offset. A crash can leave a mix of both forms, which is
   * repaired from the log like any other damage.
   */
  spread(slot: number): void {
    if (this.isSpread(slot) || !this.#files.has(slot * CQ_ENTRY_BYTES)) return
    const fileFirst = this.fileFirst(slot)
    const content = Buffer.alloc(this.#files.fileBytes)
    this.#files.readSync(content, fileFirst * CQ_ENTRY_BYTES)
    const spread = spreadSlots(content, fileFirst)
    // Reset the cached end slot even if the content is unchanged: the disk may have zeroed all batch entries.
    this.#cacheEnd(-1, -1)
    if (!spread.equals(content)) {
      this.#isWiped = false
      this.#overwrite(fileFirst * CQ_ENTRY_BYTES, spread)
    }
    this.#spreadFiles ??= new Set()
    this.#spreadFiles.add(fileFirst)
  }

  /** Replaces a file's content. On a full disk it stays in memory for reads and repairs; appends and syncs fail. */
  #overwrite(start: number, content: Buffer): void {
    this.#unwrittenFiles ??= new UnwrittenSpreads(this.#files)
    this.#unwrittenFiles.contents.set(start, content)
    this.markUnsynced(start)
    try {
      this.#unwrittenFiles.write()
    } catch (error) {
      if (!isDiskFull(error)) throw error
    }
  }

  #appendPlain(tail: QueueTail, from: number, end: number): number {
    const { buffer, capacity } = tail
    const fileFirst = this.fileFirst(from)
    const count = Math.min(end - from, capacity - (from % capacity), fileFirst + this.fileSlots - from)
    this.#ensureFile(from)
    const at = tail.byteOf(from)
    const within = (from - fileFirst) * CQ_ENTRY_BYTES
    this.markUnsynced(fileFirst * CQ_ENTRY_BYTES)
    const file = this.#files.fileAt(from * CQ_ENTRY_BYTES)
    const written = file.writeSync([buffer.subarray(at, at + count * CQ_ENTRY_BYTES)], within)
    // After a short write, its whole entries count, and the rest is written again. If it ends
    // within the first entry, that entry is completed here: a full disk accepts bytes up to the
    // end of a block each time, and reports that it is full only after that.
    if (written < CQ_ENTRY_BYTES)
      writeAll(file, buffer.subarray(at + written, at + CQ_ENTRY_BYTES), within + written)
    const next = from + Math.max(Math.floor(written / CQ_ENTRY_BYTES), 1)
    this.#cacheEnd(next, next)
    this.#addChecksums(buffer.subarray(at, at + (next - from) * CQ_ENTRY_BYTES), from, this.unverifiedEnd)
    return next
  }

  /** Encodes and appends entries to one file. A batch that spans several files gets an entry in each. */
  #appendEncoded(tail: QueueTail, from: number, end: number): number {
    const fileFirst = this.fileFirst(from)
    const fileEnd = fileFirst + this.fileSlots
    const firstSlot = this.#slotFor(from)
    let [next, slot, doubtedSlot, bytes] = [from, firstSlot, 0, 0]
    for (; next < Math.min(end, fileEnd) && bytes < encodeBuffer.length; bytes += CQ_ENTRY_BYTES) {
      const entry = tail.entry(next)
      putInSlot(encodeBufferView, bytes, entry, slot++, fileFirst)
      if (next < this.unverifiedEnd) doubtedSlot = slot
      next = Math.min(endOf(entry), fileEnd)
    }
    const entries = encodeBuffer.subarray(0, bytes)
    this.#ensureFile(firstSlot)
    this.#spreadFiles?.delete(fileFirst)
    this.#write(entries, firstSlot)
    this.#cacheEnd(next, slot)
    this.#addChecksums(entries, firstSlot, doubtedSlot, next === fileEnd)
    return next
  }

  #write(entries: Buffer, slot: number): void {
    this.markUnsynced(this.fileFirst(slot) * CQ_ENTRY_BYTES)
    this.#files.writeSync(entries, slot * CQ_ENTRY_BYTES)
  }

  /** Creates the file of a slot if needed. The first file of a queue gets filler entries before that slot. */
  #ensureFile(slot: number): void {
    this.#unwrittenFiles?.write()
    if (slot * CQ_ENTRY_BYTES < this.#files.endOffset) return
    const isFirst = this.#files.isEmpty
    const file = this.#files.create(this.fileFirst(slot) * CQ_ENTRY_BYTES)
    if (!isFirst) return
    this.isNew = true
    writeAll(file, fillerEntries((slot % this.fileSlots) * CQ_ENTRY_BYTES), 0)
  }

  /** Checksums the entries of one write. Skips groups with a slot below `doubtedSlot`, which may be wrong. */
  #addChecksums(written: Buffer, slot: number, doubtedSlot: number, endsFile = false): void {
    const first = slot < doubtedSlot ? groupEnd(doubtedSlot - 1, this.fileSlots) : slot
    const entries = written.subarray((first - slot) * CQ_ENTRY_BYTES)
    if (entries.length === 0) return
    this.#openChecksumGroup ??= { crc: 0, next: -1 }
    this.#checksums.extend(this.#openChecksumGroup, { entries, first, offsetAt: 0 }, this.fileSlots, endsFile)
  }
}
