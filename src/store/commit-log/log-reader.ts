import { errnoOf, MqError } from '../../base/errors.ts'
import type { Block, BlockCache } from '../files/block-cache.ts'
import type { Range } from '../files/range-set.ts'
import { CHECKSUM_BLOCK_BYTES } from '../files/read-check.ts'
import type { SliceList } from '../files/slice-list.ts'
import type { SyncReadPolicy } from '../files/sync-read-policy.ts'
import type { CommitLog } from './commit-log.ts'
import { durableEndOfFile, LoadedRanges, type LoadLimits, type PageRange, pagesOf } from './loaded-ranges.ts'
import { ReadDensity, SEPARATE_READ_BYTES_MIN } from './read-density.ts'
import { UpcomingRecords } from './upcoming-records.ts'

/** Bytes read at once from a part of the log that is no longer in the tail's memory. */
export const LOG_BLOCK_BYTES = 128 * 1024

/** Bit mask with one bit set for each page of a block. */
const ALL_PAGES = -1

/** Maximum number of blocks that one read may load synchronously. */
const SYNC_BLOCKS_MAX = 16

/** Maximum bytes that one read loads synchronously outside the block cache. Enough for a 1 MiB body. */
const SYNC_RANGES_BYTES_MAX = 1152 * 1024

/** Maximum number of log ranges that one read loads synchronously, bypassing the block cache. */
const SYNC_RANGES_MAX = 48

/**
 * Reads records without copying them: from the tail's memory, or from blocks of the files. Blocks
 * are read synchronously where that is fast, otherwise asynchronously and ahead of the reader.
 * Of large and scattered records, only their own pages are read.
 * Files are never read beyond the durable end: the rest is in memory, and after a failed datasync
 * only there. What a shortened file lacks is read as zeros, and so found as damage.
 * A cached block is compared with its checksums when it is first used: as a whole, or else page by page.
 */
export class LogReader {
  /** The queue entries of the current read, as hints for loading. The caller sets them before `locate`. */
  readonly upcoming = new UpcomingRecords()
  readonly #log: CommitLog
  readonly #cache: BlockCache
  readonly #syncReadPolicy: SyncReadPolicy
  readonly #settings: { readonly readsAhead?: boolean }
  readonly #blocksPerFile: number
  readonly #density = new ReadDensity(this.upcoming, LOG_BLOCK_BYTES)
  readonly #loadedRanges: LoadedRanges
  #sharedRange: Range | undefined
  #syncRangesLeft = 0
  #syncBlocksLeft = 0
  /** Buffer for the log ranges that this read has loaded outside the block cache. Allocated lazily and reused. */
  #rangeBuffer: Buffer | undefined
  #rangeBufferEnd = 0
  /** Memory in which the last record was found. The next record is most likely there too. */
  #lastBuffer: Buffer | undefined
  /** Whether the last located range is in the log's in-memory tail, so that no disk can have damaged it. */
  isFromTail = false
  /** Whether the whole range that was located last has matched the log's checksums. */
  isVerified = false
  /** The cached block that `#lastBuffer` belongs to; undefined if that buffer is in the in-memory tail. */
  #lastBlock: Block | undefined
  /** First log offset of `#lastBuffer`. Its end (`#lastBufferEnd`) can be set early to trigger read-ahead. */
  #lastBufferFrom = 0
  #lastBufferEnd = 0

  constructor(
    log: CommitLog,
    cache: BlockCache,
    quick: SyncReadPolicy,
    settings: { readonly readsAhead?: boolean } = {},
  ) {
    this.#settings = settings
    this.#log = log
    this.#cache = cache
    this.#syncReadPolicy = quick
    this.#loadedRanges = new LoadedRanges(log, cache)
    this.#blocksPerFile = Math.ceil(log.files.fileBytes / LOG_BLOCK_BYTES)
  }

  get minOffset(): number {
    return this.#log.minOffset
  }

  /** Starts a new read and resets its limits. @param sharedRange see `ReadRequest` */
  begin(sharedRange?: Range): void {
    this.#sharedRange = sharedRange
    this.#syncBlocksLeft = SYNC_BLOCKS_MAX
    this.#rangeBufferEnd = 0
    this.#syncRangesLeft = SYNC_RANGES_MAX
    this.#lastBuffer = undefined
    this.#cache.begin()
  }

  /**
   * Adds a range to `slices`, of one record or several consecutive ones, if it is in memory or can
   * be read quickly.
   * @param bytes at most the size of a block, or of one record
   * @returns false if the range is not available; use `loaderOf` then, for its first record
   */
  locate(offset: number, bytes: number, slices: SliceList): boolean {
    if (this.#lastBuffer && offset >= this.#lastBufferFrom && offset + bytes <= this.#lastBufferEnd) {
      const cached = this.#lastBlock
      this.isFromTail = !cached
      this.isVerified =
        cached !== undefined && this.#verifyPages(cached, this.#lastBufferFrom, offset, offset + bytes)
      slices.add(this.#lastBuffer, offset - this.#lastBufferFrom, offset - this.#lastBufferFrom + bytes)
      return true
    }
    const chunk = this.#log.tail.find(offset)
    this.isFromTail = chunk !== undefined
    this.isVerified = !chunk
    if (chunk) {
      // Give up if the range crosses the end of this memory chunk, as a range of several records can.
      if (offset + bytes > chunk.base + chunk.used) return false
      slices.add(chunk.buffer, offset - chunk.base, offset - chunk.base + bytes)
      this.#setLastBuffer(chunk.buffer, chunk.base, chunk.base + chunk.used, undefined)
      return true
    }
    if (!this.#usesBlocks(offset, bytes)) return this.#addWithoutBlocks(offset, bytes, slices)
    if (this.#addFromLoadedRanges(offset, bytes, slices)) return true
    const isRun = bytes >= SEPARATE_READ_BYTES_MIN && !this.#cache.find(this.#blockOf(offset))
    if (isRun && this.#addBySyncRead(offset, bytes, slices)) return true
    if (!this.#addFromBlocks(offset, bytes, slices)) return false
    if (!this.#sharedRange) this.#readAhead(offset + bytes)
    return true
  }

  /** Whether a range can be a record: each record lies in one memory chunk or in the durable part of one file. */
  mayBeRecord(offset: number, bytes: number): boolean {
    const chunk = this.#log.tail.find(offset)
    return offset + bytes <= (chunk ? chunk.base + chunk.used : durableEndOfFile(this.#log, offset))
  }

  #usesBlocks(offset: number, bytes: number): boolean {
    if (bytes > LOG_BLOCK_BYTES) return false
    if (this.#log.files.fileBytes < LOG_BLOCK_BYTES) return true
    const shared = this.#sharedRange
    if (shared && offset >= shared.from && offset < shared.end) return true
    return (
      !this.#density.isScattered(offset, this.#log.writtenEnd) ||
      this.#density.isShared(this.#blockOf(offset))
    )
  }

  /** Adds a range to `slices` without loading the cache blocks around it. */
  #addWithoutBlocks(offset: number, bytes: number, slices: SliceList): boolean {
    const isCached = bytes <= LOG_BLOCK_BYTES && this.#isCached(offset) && this.#isCached(offset + bytes - 1)
    if (isCached && this.#addFromBlocks(offset, bytes, slices)) return true
    if (!this.#addFromLoadedRanges(offset, bytes, slices) && !this.#addBySyncRead(offset, bytes, slices))
      return false
    if (bytes < SEPARATE_READ_BYTES_MIN) this.#density.recordPartialRead(this.#blockOf(offset))
    return true
  }

  #isCached(offset: number): boolean {
    return this.#cache.find(this.#blockOf(offset)) !== undefined
  }

  #addFromBlocks(offset: number, bytes: number, slices: SliceList): boolean {
    const { count, bytes: bytesBefore } = slices
    const endBefore = slices.ends[count - 1] ?? 0
    const end = offset + bytes
    for (let at = offset; at < end; ) {
      const block = this.#blockOf(at)
      const blockStart = this.#startOf(block)
      const partEnd = Math.min(end, blockStart + LOG_BLOCK_BYTES)
      const cached = this.#blockWith(block, partEnd - blockStart)
      if (!cached) {
        slices.cutTo(count, endBefore, bytesBefore)
        return false
      }
      if (!this.#verifyPages(cached, blockStart, at, partEnd)) this.isVerified = false
      slices.add(cached.buffer, at - blockStart, partEnd - blockStart)
      this.#rememberBlock(cached, blockStart, end)
      at = partEnd
    }
    return true
  }

  /** Whether the block checksums have shown a record in this range to be damaged, even if its own CRC matches. */
  isDamaged(offset: number, bytes: number): boolean {
    return this.#log.files.isDamaged(offset, offset + bytes)
  }

  /**
   * Returns a function that loads a record into memory: with its blocks, or with the upcoming records within the
   * limits. It rejects with the disk's error.
   */
  loaderOf(offset: number, bytes: number, limits: LoadLimits): () => Promise<void> {
    const planned = this.#usesBlocks(offset, bytes)
      ? undefined
      : this.#loadedRanges.plan(offset, bytes, this.upcoming, limits)
    return () => this.#load(offset, bytes, planned)
  }

  async #load(offset: number, bytes: number, planned: readonly PageRange[] | undefined): Promise<void> {
    const last = this.#blockOf(offset + bytes - 1)
    try {
      if (planned) await this.#loadedRanges.load(planned)
      else for (let block = this.#blockOf(offset); block <= last; block++) await this.#loadBlock(block)
    } catch (error) {
      // Ignore the error if the file has expired in the meantime; the next read reports the expiry.
      if (errnoOf(error) !== 'ENOENT' || offset >= this.#log.minOffset) throw error
    }
  }

  /**
   * Reads a range synchronously, for single records on rarely used paths. Returns zeros if it `isDamaged`.
   * @throws MqError notFound when the range is outside the durable log
   */
  readSync(offset: number, bytes: number): Buffer {
    const known = this.inTail(offset, bytes)
    if (known) return known
    const target = this.#allocateForRange(offset, bytes)
    return this.#zeroIfDamaged(target, offset, this.#log.files.readRawSync(target, offset))
  }

  /** Returns the bytes of a range if the tail's memory has them. The memory may be reused after this turn. */
  inTail(offset: number, bytes: number): Buffer | undefined {
    const chunk = this.#log.tail.find(offset)
    if (!chunk || offset + bytes > chunk.base + chunk.used) return undefined
    return chunk.buffer.subarray(offset - chunk.base, offset - chunk.base + bytes)
  }

  /**
   * Reads exactly one range, asynchronously: for records that are scattered over the log. Returns zeros if it
   * `isDamaged`.
   * @throws MqError notFound when the range is outside the durable log
   */
  async read(offset: number, bytes: number): Promise<Buffer> {
    const target = this.#allocateForRange(offset, bytes)
    return this.#zeroIfDamaged(target, offset, await this.#log.files.readRaw(target, offset))
  }

  #zeroIfDamaged(target: Buffer, offset: number, count: number): Buffer {
    target.fill(0, count)
    if (target.length > 0 && this.#log.files.has(offset)) this.#verify(target, offset)
    return this.isDamaged(offset, target.length) ? target.fill(0) : target
  }

  #allocateForRange(offset: number, bytes: number): Buffer {
    if (offset + bytes > this.#log.durableEnd || offset < this.#log.minOffset)
      throw new MqError('notFound', `the log has no ${bytes} bytes at offset ${offset}`)
    return Buffer.allocUnsafe(bytes)
  }

  /** Drops the cached blocks of the record at this offset, so that the next read loads it from disk again. */
  forgetRead(offset: number): void {
    const block = this.#blockOf(offset)
    this.#cache.drop(block)
    this.#cache.drop(block + 1)
    this.#loadedRanges.forget(offset)
  }

  /** Makes a block the `#lastBuffer`. If the reader is in its first half, only that half, so read-ahead runs next. */
  #rememberBlock(block: Block, start: number, end: number): void {
    const { buffer, bytes } = block
    const middle = start + LOG_BLOCK_BYTES / 2
    this.#setLastBuffer(buffer, start, end <= middle ? Math.min(middle, start + bytes) : start + bytes, block)
  }

  /** @returns whether the pages with this range of a block are intact */
  #verifyPages(block: Block, start: number, from: number, end: number): boolean {
    const first = ((from - start) / CHECKSUM_BLOCK_BYTES) | 0
    const last = ((end - 1 - start) / CHECKSUM_BLOCK_BYTES) | 0
    // A block has 32 pages, one bit each. Select the pages of the range that are not verified yet.
    const open = (-1 << first) & (-1 >>> (31 - last)) & ~block.checked
    if (open === 0) return true
    const at = (31 - Math.clz32(open & -open)) * CHECKSUM_BLOCK_BYTES
    const pagesEnd = Math.min((32 - Math.clz32(open)) * CHECKSUM_BLOCK_BYTES, block.bytes)
    if (!this.#verify(block.buffer.subarray(at, pagesEnd), start + at)) return false
    const isFirstUse = block.checked === 0 && block.bytes === LOG_BLOCK_BYTES
    block.checked |= isFirstUse && this.#log.files.check?.isIntact?.(block.buffer, start) ? ALL_PAGES : open
    return true
  }

  #verify(bytes: Buffer, offset: number): boolean {
    return this.#log.files.check?.verify(bytes, offset) === 'intact'
  }

  #setLastBuffer(buffer: Buffer, from: number, end: number, cached: Block | undefined): void {
    this.#lastBuffer = buffer
    this.#lastBlock = cached
    this.#lastBufferFrom = from
    this.#lastBufferEnd = end
  }

  /** Returns the block if it is in memory, or can be read quickly, with at least this many bytes. */
  #blockWith(block: number, bytes: number): Block | undefined {
    const cached = this.#cache.find(block)
    if (cached && cached.bytes >= bytes) return cached
    const { files, durableEnd } = this.#log
    const start = this.#startOf(block)
    if (this.#syncBlocksLeft === 0 || !this.#syncReadPolicy.allows(this.#log.writtenEnd - start))
      return undefined
    this.#syncBlocksLeft--
    try {
      const read = this.#cache.loadSync(block, this.#bytesOf(start), (target) =>
        this.#syncReadPolicy.run(() => Math.min(files.readRawSync(target, start), durableEnd - start)),
      )
      this.#density.recordBlockLoad(block)
      return read.bytes >= bytes ? read : undefined
    } catch {
      // Ignore the read error: the asynchronous load that follows hits it again and reports it.
      return undefined
    }
  }

  /** Reads a range synchronously into `#rangeBuffer` and adds it to `slices`, if the read is likely to be fast. */
  #addBySyncRead(offset: number, bytes: number, slices: SliceList): boolean {
    const { files, writtenEnd } = this.#log
    const { end, from } = pagesOf(this.#log, offset, bytes)
    const at = this.#rangeBufferEnd
    if (this.#syncRangesLeft === 0 || at + end - from > SYNC_RANGES_BYTES_MAX || offset + bytes > end)
      return false
    if (!this.#syncReadPolicy.allows(writtenEnd - offset)) return false
    this.#rangeBuffer ??= Buffer.allocUnsafeSlow(SYNC_RANGES_BYTES_MAX)
    const run = this.#rangeBuffer.subarray(at, at + end - from)
    try {
      if (this.#syncReadPolicy.run(() => files.readRawSync(run, from)) < run.length) return false
    } catch {
      // Ignore the read error: the asynchronous load that follows hits it again and reports it.
      return false
    }
    this.#syncRangesLeft--
    this.#rangeBufferEnd += run.length
    this.isVerified = this.#verify(run, from)
    // Pass the shared buffer, not a subarray, because the record checks cache one view per buffer.
    slices.add(this.#rangeBuffer, at + offset - from, at + offset - from + bytes)
    return true
  }

  #addFromLoadedRanges(offset: number, bytes: number, slices: SliceList): boolean {
    const range = this.#loadedRanges.find(offset, bytes)
    if (!range) return false
    range.isVerified ??= this.#verify(range.buffer, range.from)
    this.isVerified = range.isVerified
    slices.add(range.buffer, offset - range.from, offset - range.from + bytes)
    return true
  }

  /** Number of the block of an offset. Blocks are numbered across all files; each file begins with a new block. */
  #blockOf(offset: number): number {
    const start = this.#log.files.startOf(offset)
    return (
      (start / this.#log.files.fileBytes) * this.#blocksPerFile +
      Math.floor((offset - start) / LOG_BLOCK_BYTES)
    )
  }

  #startOf(block: number): number {
    const file = Math.floor(block / this.#blocksPerFile)
    return file * this.#log.files.fileBytes + (block - file * this.#blocksPerFile) * LOG_BLOCK_BYTES
  }

  /** Size of the block that begins here. The last block of a file may be shorter. */
  #bytesOf(start: number): number {
    const { files } = this.#log
    return Math.min(LOG_BLOCK_BYTES, files.startOf(start) + files.fileBytes - start)
  }

  /**
   * Requests the next block once a reader has passed the middle of one, so that reading a backlog
   * never waits for the disk.
   */
  #readAhead(offset: number): void {
    const block = this.#blockOf(offset)
    if (offset - this.#startOf(block) < LOG_BLOCK_BYTES / 2 || this.#settings.readsAhead === false) return
    const next = this.#startOf(block + 1)
    if (this.#syncReadPolicy.allows(this.#log.writtenEnd - next)) return
    if (this.#cache.has(block + 1) || next >= this.#log.durableEnd || this.#log.tail.find(next)) return
    // The reader that needs the block hits the same error and reports it.
    this.#loadBlock(block + 1).catch(() => undefined)
  }

  async #loadBlock(block: number): Promise<void> {
    const { files, durableEnd } = this.#log
    const start = this.#startOf(block)
    const bytes = this.#bytesOf(start)
    const known = this.#cache.find(block)
    if (known && known.bytes >= Math.min(bytes, durableEnd - start)) return
    await this.#cache.load(block, bytes, async (target) => {
      target.fill(0, await files.readRaw(target, start))
      return Math.min(bytes, durableEnd - start)
    })
    this.#density.recordBlockLoad(block)
  }
}
