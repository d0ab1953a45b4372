import { errnoOf, messageOf } from '../../base/errors.ts'
import type { Disk, Logger } from '../../base/host.ts'
import { StoreFile } from '../../base/store-file.ts'
import { int32At, int64At, putInt16, putInt32, putInt64, uint16At } from '../../protocol/bytes/big-endian.ts'
import { bulkCrc } from '../files/bulk-crc.ts'
import { CHECKSUM_BLOCK_BYTES } from '../files/read-check.ts'
import { SideFolder } from '../files/side-folder.ts'

export const CHECKSUMS_FOLDER = new StoreFile('ternmq/checksums/', {
  about: 'a checksum for each 4 KiB of the log',
  detectedBy: 'checksums',
  repairedFrom: 'log',
  backup: 'leftOut',
  removedBy: 'logReset',
})

const PAGE_BYTES = 512
const PAGE_BLOCKS = 80
const ROW_BYTES = 6
const OFFSET_AT = 500
const CRC_AT = 508

/** Number of log bytes that one page of checksums covers. */
const PAGE_SPAN = PAGE_BLOCKS * CHECKSUM_BLOCK_BYTES

/** Maximum number of checksum pages that are cached in memory. */
const CACHED_PAGES_MAX = 2048

/** Number of checksum pages that are read at once, because opening their file costs more than reading them. */
const READ_PAGES = 8

/** Temporary errors, which do not mean that the checksum file is damaged. */
const TRANSIENT_ERRORS = ['EMFILE', 'ENFILE', 'ENOMEM']

/**
 * The checksums of a log's blocks. A block is named by its log offset, and each log file begins with a new one. A
 * file of checksums has pages of one sector:
 *
 *     80 × (crc:int32  bytes:uint16)   CRC-32 of the first `bytes` of a block; 0 bytes: it has none
 *     20 unused bytes
 *     offset:int64                     of the first block
 *     crc:int32                        of the page
 *
 * A page that is damaged, misplaced or unreadable counts as empty.
 */
export class ChecksumTable {
  /** The CRC that the last call of `find` has looked up. */
  crc = 0
  readonly #folder: SideFolder
  readonly #fileBytes: number
  readonly #logger: Logger
  /** The cached checksum pages, by the log offset of their first block. */
  readonly #cachedPages = new Map<number, Buffer>()
  readonly #unwrittenPages = new Map<number, Buffer>()
  /** Number of valid pages in each checksum file used so far, by the start offset of its log file. */
  readonly #pageCounts = new Map<number, number>()
  /** Checksum files that still have outdated pages after their valid ones, and must be truncated. */
  readonly #filesToTruncate = new Set<number>()
  /** Pages that count as empty after a temporary read error, although their file may have checksums. */
  readonly #unreadablePages = new Set<number>()
  /** The page that was used last, and the log offsets that it covers. */
  #page: Buffer = Buffer.alloc(0)
  #pageFrom = 0
  #pageEnd = 0

  constructor(parts: { disk: Disk; rootDir: string; fileBytes: number; logger: Logger }) {
    this.#folder = new SideFolder(parts.disk, CHECKSUMS_FOLDER.pathIn(parts.rootDir))
    this.#fileBytes = parts.fileBytes
    this.#logger = parts.logger
  }

  blockOf(offset: number): number {
    return offset - ((offset % this.#fileBytes) % CHECKSUM_BLOCK_BYTES)
  }

  /** Log offset of the block after this one. The last block of a log file can be shorter than the others. */
  nextBlockOffset(block: number): number {
    return Math.min(block + CHECKSUM_BLOCK_BYTES, this.#startOf(block) + this.#fileBytes)
  }

  /** Looks up a block's checksum: sets `crc`, and returns the number of bytes that it covers (0: no checksum). */
  find(block: number): number {
    const at = this.#rowOf(block)
    this.crc = int32At(this.#page, at)
    return uint16At(this.#page, at + 4)
  }

  set(block: number, bytes: number, crc: number): void {
    const at = this.#rowOf(block)
    putInt32(this.#page, at, crc)
    putInt16(this.#page, at + 4, bytes)
    this.#unwrittenPages.set(this.#pageFrom, this.#page)
  }

  /** Log offset up to which the log file that begins at `start` has saved checksums. */
  savedEnd(start: number): number {
    const end = start + Math.min(this.#pageCountOf(start) * PAGE_SPAN, this.#fileBytes)
    for (let block = this.blockOf(end - 1); block >= start && end > start; block -= CHECKSUM_BLOCK_BYTES) {
      const bytes = this.find(block)
      if (bytes > 0) return block + bytes
    }
    return start
  }

  /** Removes all checksums of a log file. */
  dropFile(start: number): void {
    this.#dropPages(start)
  }

  /**
   * Removes the checksums that cover anything from an offset on.
   * @returns whether files must be shortened, which `write` does
   * @throws the disk's error
   */
  cutAt(end: number): boolean {
    const starts = [...this.#folder.list(), ...this.#pageCounts.keys()]
    for (const start of starts) if (start > end) this.#dropPages(start)
    this.#rowOf(this.blockOf(end))
    const [page, from, pageEnd] = [this.#page, this.#pageFrom, this.#pageEnd]
    let isChanged = this.#unreadablePages.delete(from)
    for (let block = this.blockOf(end); block < pageEnd; block += CHECKSUM_BLOCK_BYTES) {
      if (this.find(block) <= Math.max(end - block, 0)) continue
      this.set(block, 0, 0)
      isChanged = true
    }
    if (isChanged) {
      this.#dropPages(from)
      this.#unwrittenPages.set(from, page)
    } else if (this.#startOf(pageEnd) <= end) this.#dropPages(pageEnd)
    return this.#filesToTruncate.size > 0
  }

  /**
   * Writes the changed checksum pages, without a sync. First removes outdated pages durably, because a file must never
   * mix them with newer ones.
   * @throws the disk's error. The next call writes the rest
   */
  write(): void {
    for (const start of this.#filesToTruncate) {
      this.#folder.cut(start, this.#pageCountOf(start) * PAGE_BYTES)
      this.#filesToTruncate.delete(start)
    }
    for (const from of this.#unwrittenPages.keys()) this.#writeAdjacentPages(from)
  }

  /**
   * Adds the checksum files from this log offset on to the next `sync`, because an earlier process wrote them.
   * @throws the disk's error
   */
  markUnsyncedFrom(offset: number): void {
    this.#folder.markUnsyncedFrom(this.#startOf(offset))
  }

  /** Makes the written checksums durable. @throws the disk's error */
  sync(): Promise<void> {
    return this.#folder.sync()
  }

  /** Deletes the checksums of the log files before an offset. @throws the disk's error */
  deleteBefore(offset: number): void {
    for (const held of [
      this.#cachedPages,
      this.#unwrittenPages,
      this.#pageCounts,
      this.#filesToTruncate,
      this.#unreadablePages,
    ])
      for (const key of held.keys()) if (key < offset) held.delete(key)
    this.#pageEnd = 0
    this.#folder.deleteBefore(offset)
  }

  /** Writes a checksum page, and the changed pages that directly follow it in its file. */
  #writeAdjacentPages(first: number): void {
    const start = this.#startOf(first)
    const pages: Buffer[] = []
    for (let from = first; from < start + this.#fileBytes; from += PAGE_SPAN) {
      const page = this.#unwrittenPages.get(from)
      if (!page) break
      putInt64(page, OFFSET_AT, from)
      putInt32(page, CRC_AT, bulkCrc(page, 0, CRC_AT))
      pages.push(page)
    }
    const index = (first - start) / PAGE_SPAN
    this.#pageCounts.set(start, Math.max(this.#pageCountOf(start), index + pages.length))
    this.#folder.write(start, index * PAGE_BYTES, Buffer.concat(pages))
    for (const done of pages.keys()) this.#unwrittenPages.delete(first + done * PAGE_SPAN)
  }

  /** Removes a checksum page and all later pages of its file. */
  #dropPages(from: number): void {
    const start = this.#startOf(from)
    for (const pages of [this.#cachedPages, this.#unwrittenPages])
      for (const key of pages.keys()) if (key >= from && key < start + this.#fileBytes) pages.delete(key)
    this.#pageEnd = 0
    const count = (from - start) / PAGE_SPAN
    if (count >= this.#pageCountOf(start)) return
    this.#pageCounts.set(start, count)
    this.#filesToTruncate.add(start)
  }

  /** Makes the page with a block's checksum the current one, and returns the checksum's byte position in it. */
  #rowOf(block: number): number {
    if (block < this.#pageFrom || block >= this.#pageEnd) {
      const start = this.#startOf(block)
      const from = block - ((block - start) % PAGE_SPAN)
      this.#page = this.#unwrittenPages.get(from) ?? this.#cachedPages.get(from) ?? this.#load(from)
      this.#pageFrom = from
      this.#pageEnd = Math.min(from + PAGE_SPAN, start + this.#fileBytes)
    }
    return ((block - this.#pageFrom) / CHECKSUM_BLOCK_BYTES) * ROW_BYTES
  }

  #load(from: number): Buffer {
    const saved = this.#read(from)
    for (const oldest of this.#cachedPages.keys()) {
      if (this.#cachedPages.size + READ_PAGES <= CACHED_PAGES_MAX) break
      this.#cachedPages.delete(oldest)
    }
    for (let at = 0, next = from; at < saved.length; at += PAGE_BYTES, next += PAGE_SPAN) {
      if (this.#cachedPages.has(next) || this.#unwrittenPages.has(next)) break
      const page = saved.subarray(at, at + PAGE_BYTES)
      if (int64At(page, OFFSET_AT) === next && int32At(page, CRC_AT) === bulkCrc(page, 0, CRC_AT))
        this.#cachedPages.set(next, page)
    }
    const page = this.#cachedPages.get(from) ?? Buffer.alloc(PAGE_BYTES)
    this.#cachedPages.set(from, page)
    return page
  }

  /** Reads a checksum page, and the pages that follow it in the same 4 KiB of the file. */
  #read(from: number): Buffer {
    const start = this.#startOf(from)
    const index = (from - start) / PAGE_SPAN
    const count = Math.min(READ_PAGES - (index % READ_PAGES), this.#pageCountOf(start) - index)
    try {
      return this.#folder.read(start, index * PAGE_BYTES, Math.max(count, 0) * PAGE_BYTES)
    } catch (error) {
      if (TRANSIENT_ERRORS.includes(errnoOf(error) ?? '')) this.#unreadablePages.add(from)
      else this.#discardUnreadableFile(start, error)
      return Buffer.alloc(0)
    }
  }

  #pageCountOf(start: number): number {
    try {
      if (!this.#pageCounts.has(start))
        this.#pageCounts.set(start, Math.ceil(this.#folder.sizeOf(start) / PAGE_BYTES))
    } catch (error) {
      this.#discardUnreadableFile(start, error)
    }
    return this.#pageCounts.get(start) ?? 0
  }

  /** Discards all checksums of a log file after a read error. They may be outdated, so they must not reappear. */
  #discardUnreadableFile(start: number, error: unknown): void {
    this.#pageCounts.set(start, 0)
    this.#filesToTruncate.add(start)
    this.#logger.warn(
      { start, error: messageOf(error) },
      'the checksums of a log file are unreadable; ignoring them',
    )
  }

  #startOf(offset: number): number {
    return offset - (offset % this.#fileBytes)
  }
}
