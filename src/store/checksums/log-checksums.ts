import { messageOf } from '../../base/errors.ts'
import type { Clock, Disk } from '../../base/host.ts'
import type { Steps } from '../../base/steps.ts'
import { WorkSlices } from '../../base/work-slices.ts'
import type { CommitLog, LogWriteObserver } from '../commit-log/commit-log.ts'
import { isBlankFile, type LogBytes } from '../commit-log/whole-records.ts'
import { bulkCrc } from '../files/bulk-crc.ts'
import type { RangeSet } from '../files/range-set.ts'
import { CHECKSUM_BLOCK_BYTES, type ChecksumVerdict } from '../files/read-check.ts'
import { BlockCheck, type CheckedStore, withReadFunction } from './block-check.ts'
import { ChecksumTable } from './checksum-table.ts'
import { type ChecksummedRange, suspectsIn } from './checksummed-range.ts'
import { overlaps, RecordRangeValidator, type Span } from './record-survey.ts'

/** Number of log bytes that a checksum scan reads at once. */
export const SCAN_BYTES = 512 * 1024

/** Maximum log bytes read at once to compute missing checksums. The background scrubber computes the rest. */
const FILL_BYTES_MAX = 16 * 1024 * 1024

/** Most end-of-file padding that is checksummed at once, because a full disk has no room for more checksums. */
const PADDING_BYTES_MAX = 16 * 1024 * 1024

const BLOCKS_PER_SLICE = 16_384

const ZEROS = Buffer.alloc(CHECKSUM_BLOCK_BYTES)

interface Parts extends CheckedStore {
  readonly clock: Clock
  readonly disk: Disk
  readonly rootDir: string
  readonly log: CommitLog
}

/**
 * Keeps the checksums of an open log (docs/decisions/0035-checksums-beside-the-log.md). New bytes get theirs from
 * memory. Other bytes get them from a scan, if their records pass their own checks.
 */
export class LogChecksums implements LogWriteObserver {
  /** Called with each damaged log range found after recovery, possibly more than once for the same range. */
  onDamaged: (range: Span) => void = () => undefined
  readonly #parts: Parts
  readonly #table: ChecksumTable
  readonly #raw: LogBytes
  readonly #check: BlockCheck
  readonly #survey: RecordRangeValidator
  /** Blocks that will receive bytes known to be damaged, and so must get no checksum. */
  readonly #blocksWithDamagedAppends = new Set<number>()
  /** Incremented whenever log bytes are replaced, so that a scan detects that its read is stale. */
  #logChangeCount = 0
  #hasLoggedFailure = false
  /** Whether a damage report was deferred because its block extends beyond the end of the log. */
  #isReportDeferred = false
  #saving: Promise<unknown> | undefined
  #spareBuffer: Buffer | undefined

  /** Registers this object with the log as its read check and write observer. */
  constructor(parts: Parts) {
    const { log } = parts
    const { files } = log
    this.#parts = parts
    this.#table = new ChecksumTable({ ...parts, fileBytes: files.fileBytes })
    const raw = withReadFunction(files, (target, offset) => this.#readRaw(target, offset))
    this.#raw = raw
    this.#check = new BlockCheck(raw, this.#table, parts)
    this.#survey = new RecordRangeValidator({
      ...raw,
      isDamaged: (from, end) => this.#check.isDamaged(from, end),
    })
    files.check = this.#check
    log.observer = this
  }

  /** Records that look valid and have no block checksum, but are known to be damaged. `LogDamage` saves this set. */
  get suspects(): RangeSet {
    return this.#check.suspects
  }

  /**
   * Verifies the ranges whose block checksums are lost, so that damaged bytes get no new ones. Call before recovery.
   * @throws the disk's error
   */
  *checkRanges(ranges: readonly ChecksummedRange[] = []): Steps {
    const survey = new RecordRangeValidator(this.#raw)
    const isUnproven = (record: Span): boolean => !this.#check.isProven(record)
    this.#check.clearProvenSuspects()
    for (const range of ranges) {
      const blocks = [...this.#partsOf(range.from, range.end)]
      if (!blocks.some((part) => this.#lacksChecksums(part))) continue
      const parts = blocks.map(({ from, end }) => ({ from: Math.max(from, range.from), end }))
      const bytes = Buffer.concat(parts.map((part) => this.#read(part)))
      const crc = bulkCrc(bytes, 0, bytes.length)
      const isThere =
        bytes.length === range.end - range.from && !parts.some(({ from }) => isBlankFile(this.#raw, from))
      if (isThere && crc === (range.crc | 0)) this.suspects.delete(range)
      else if (isThere) {
        const surveys = parts.map((part) => survey.of(part))
        for (const record of suspectsIn(range, crc, surveys, isUnproven)) this.#check.suspects.add(record)
      }
      yield
    }
  }

  /**
   * Called after the recovery. Adds the checksums that the last process has not saved.
   * @param isEndKnown false if the log will be cut at its real end later
   * @throws the disk's error
   */
  *open(scannedFrom: number, isEndKnown: boolean): Steps {
    const { log } = this.#parts
    this.expire(log.minOffset)
    if (scannedFrom < log.end) this.#runLoggingErrors(() => this.#table.markUnsyncedFrom(scannedFrom))
    this.#check.validate(log.end, log.end + 1)
    if (isEndKnown) this.cut(log.end)
    for (const part of this.#partsOf(Math.max(scannedFrom, log.end - FILL_BYTES_MAX), log.end)) {
      if (this.#addMissingChecksums(part)) yield
    }
    // Check these blocks again: recovery may have removed or rewritten them since it read them.
    for (const span of this.#check.damaged) this.#check.verify(this.#read(span), span.from)
    this.#check.onDamaged = (range) => this.#reportDamage(range)
    this.#check.onDirtyPadding = ({ from, end }) =>
      this.#runLoggingErrors(() => log.files.writeSync(ZEROS.subarray(0, end - from), from))
    for (const span of [...this.#check.damaged, ...this.#check.suspects.ranges]) this.#reportDamage(span)
  }

  written(source: Buffer | undefined, sourceOffset: number, from: number, end: number): void {
    const table = this.#table
    // Look for outdated checksums of a new file now, before it gets new ones.
    if (from === this.#parts.log.files.startOf(from)) this.#check.validate(from, end)
    const summedEnd = source ? end : Math.min(end, from + PADDING_BYTES_MAX)
    for (let block = table.blockOf(from), next = 0; block < summedEnd; block = next) {
      next = table.nextBlockOffset(block)
      const at = Math.max(from, block)
      const partEnd = Math.min(end, next)
      const sumEnd = at === block ? block : block + table.find(block)
      if (sumEnd > at) table.set(block, 0, 0)
      if (
        (this.#blocksWithDamagedAppends.size > 0 && this.#blocksWithDamagedAppends.delete(block)) ||
        sumEnd !== at
      )
        continue
      const before = at === block ? 0 : table.crc
      const crc = source
        ? bulkCrc(source, at - sourceOffset, partEnd - sourceOffset, before)
        : bulkCrc(ZEROS, 0, partEnd - at, before)
      table.set(block, partEnd - block, crc)
    }
  }

  cut(end: number): void {
    this.#check.validate(end, end + 1)
    this.#check.suspects.delete({ from: end, end: Number.POSITIVE_INFINITY })
    this.#onBytesReplaced(end, Number.POSITIVE_INFINITY)
    if (this.#table.cutAt(end)) this.write()
    // Recompute the checksum of the last block, because the next appends extend it.
    for (const part of this.#partsOf(end, end)) this.#addMissingChecksums(part)
    if (!this.#isReportDeferred) return
    this.#isReportDeferred = false
    for (const span of this.#check.damaged)
      this.#reportDamage({ from: span.from, end: Math.min(span.end, end) })
  }

  /** Called for appended bytes that are known to be damaged. Their blocks get no checksums. */
  forget(from: number, end: number): void {
    const table = this.#table
    for (let block = table.blockOf(from); block < end; block = table.nextBlockOffset(block)) {
      table.set(block, 0, 0)
      if (table.nextBlockOffset(block) > this.#parts.log.durableEnd) this.#blocksWithDamagedAppends.add(block)
    }
  }

  /**
   * Removes the checksums of the empty placeholder for a lost log file, before a repair fills that file.
   * @throws the disk's error
   */
  forgetBlank(offset: number): void {
    const from = this.#raw.startOf(offset)
    if (!isBlankFile(this.#raw, from) || this.judge(this.#read({ from, end: from + 1 }), from) !== 'intact')
      return
    this.#table.dropFile(from)
    this.write()
  }

  /**
   * Called after a repair has written a range.
   * @param intact the parts of the range that are fully repaired
   * @throws the disk's error
   */
  rewritten(from: number, end: number, intact: readonly Span[] = [{ from, end }]): void {
    for (const part of intact) this.#check.suspects.delete(part)
    this.#onBytesReplaced(this.#table.blockOf(from), end)
    const blocksEnd = Math.min(
      this.#table.nextBlockOffset(this.#table.blockOf(end - 1)),
      this.#parts.log.durableEnd,
    )
    for (const part of this.#partsOf(from, blocksEnd)) this.#addMissingChecksums(part)
  }

  /** Whether the block checksums prove that a log range is intact. */
  isProven(span: Span): boolean {
    return this.#check.isProven(span)
  }

  /** Compares log bytes with their block checksums, without reporting damage. */
  judge(bytes: Buffer, offset: number): ChecksumVerdict {
    return this.#check.judge(bytes, offset)
  }

  /**
   * Reads the durable part of a range, reports its damage, and adds missing checksums.
   * @throws the disk's error
   */
  async scan(from: number, end: number): Promise<void> {
    const { log } = this.#parts
    const buffer = this.#spareBuffer ?? Buffer.allocUnsafeSlow(Math.min(SCAN_BYTES, log.files.fileBytes))
    this.#spareBuffer = undefined
    for (const part of this.#partsOf(from, Math.min(end, log.durableEnd))) {
      const bytes = buffer.subarray(0, part.end - part.from)
      const version = this.#logChangeCount
      bytes.fill(0, await log.files.readRaw(bytes, part.from))
      if (part.from < log.minOffset || part.end > log.durableEnd) continue
      if (version !== this.#logChangeCount) this.#readRaw(bytes, part.from)
      if (this.#check.verify(bytes, part.from) === 'intact' || !this.#lacksChecksums(part)) continue
      for (const gap of this.#checksumValidBlocks(bytes, part)) this.#reportDamage(gap)
    }
    this.#spareBuffer = buffer
  }

  /**
   * Returns a hash by which replicas compare a log range. It is computed from the block checksums, so later damage does
   * not change it.
   * @returns the hash, or else the first span that lacks checksums or has a damaged edge block. Undefined outside the
   * log
   * @throws the disk's error
   */
  async digest(from: number, end: number): Promise<number | Span | undefined> {
    const { clock, log } = this.#parts
    const slices = new WorkSlices(clock, BLOCKS_PER_SLICE)
    log.notifyObserver()
    if (from < log.minOffset || end > log.writtenEnd) return undefined
    let [digest, filledBytes] = [0, 0]
    for (const part of this.#partsOf(from, end)) {
      if (filledBytes < FILL_BYTES_MAX && this.#addMissingChecksums(part)) filledBytes += part.end - part.from
      for (let block = part.from; block < part.end; block += CHECKSUM_BLOCK_BYTES) {
        const crc = this.#crcIn(block, {
          from: Math.max(from, block),
          end: Math.min(part.end, block + CHECKSUM_BLOCK_BYTES),
        })
        if (crc === undefined)
          return { from: Math.max(from, block), end: await this.#nextChecksummedBlock(block, end, slices) }
        // Each step is invertible, so that a single different block always changes the digest.
        digest = Math.imul(((digest << 13) | (digest >>> 19)) ^ crc, 0x9e3779b1)
      }
      if (slices.isDue(SCAN_BYTES / CHECKSUM_BLOCK_BYTES)) await slices.pause()
    }
    return from < log.minOffset ? undefined : digest >>> 0
  }

  /** Passes new checksums to the kernel, so that they survive a kill. */
  write(): void {
    this.#runLoggingErrors(() => this.#table.write())
  }

  /** Makes the checksums durable. A failure is only logged: the log does not depend on them. */
  async save(): Promise<void> {
    this.write()
    const sync = (): Promise<void> => this.#table.sync().catch((error) => this.#logFailure(error))
    // Run the syncs one after the other, because a sync skips the files that another sync is still working on.
    this.#saving = this.#saving?.then(sync) ?? sync()
    await this.#saving
  }

  /** Like `save`, but also syncs the parent folder, which is otherwise left to the next checkpoint. */
  async saveWithFolder(): Promise<void> {
    const { disk, rootDir } = this.#parts
    await this.save()
    await disk.syncDir(`${rootDir}/ternmq`).catch((error) => this.#logFailure(error))
  }

  /** Deletes the checksums before an offset. Call before deleting their log files, or those would count as lost. */
  expire(minOffset: number): void {
    this.#check.expire(minOffset)
    this.#runLoggingErrors(() => this.#table.deleteBefore(minOffset))
  }

  /** Offset of the next block with a checksum; at most `end`. */
  async #nextChecksummedBlock(block: number, end: number, slices: WorkSlices): Promise<number> {
    for (
      let next = this.#table.nextBlockOffset(block);
      next < end;
      next = this.#table.nextBlockOffset(next)
    ) {
      if (this.#table.find(next) > 0) return next
      if (slices.isDue(1)) await slices.pause()
    }
    return end
  }

  /** CRC of a part of a block as originally written; undefined if the block is damaged or has no checksum. */
  #crcIn(block: number, span: Span): number | undefined {
    if (span.from >= span.end) return 0
    if (span.from === block && block + this.#table.find(block) === span.end) return this.#table.crc
    const bytes = this.#read(span)
    return this.#check.verify(bytes, span.from) === 'intact' ? bulkCrc(bytes, 0, bytes.length) : undefined
  }

  /** Splits a log range into block-aligned parts that each lie in one file. Leaves out expired files. */
  *#partsOf(first: number, rangeEnd: number): Generator<Span> {
    const { files } = this.#parts.log
    for (let from = this.#table.blockOf(Math.max(first, files.firstOffset)); from < rangeEnd; ) {
      const end = Math.min(rangeEnd, from + SCAN_BYTES, files.startOf(from) + files.fileBytes)
      if (files.has(from)) yield { from, end }
      from = end
    }
  }

  #lacksChecksums({ from, end }: Span): boolean {
    this.#check.validate(from, end)
    for (let block = from; block < end; block += CHECKSUM_BLOCK_BYTES)
      if (this.#table.find(block) < Math.min(CHECKSUM_BLOCK_BYTES, end - block)) return true
    return false
  }

  /**
   * Synchronously computes the missing block checksums of a log range.
   * @returns whether any were missing
   */
  #addMissingChecksums(part: Span): boolean {
    if (!this.#lacksChecksums(part)) return false
    this.#checksumValidBlocks(this.#read(part), part)
    return true
  }

  /**
   * Adds checksums for the blocks that contain only valid records.
   * @returns the damaged ranges that keep the other blocks from getting one
   */
  #checksumValidBlocks(bytes: Buffer, part: Span): Span[] {
    // A placeholder for a lost file gets no checksums, because they would contradict the repaired file.
    if (isBlankFile(this.#raw, part.from)) return []
    const { gaps } = this.#survey.of(part)
    const found = new Set<Span>()
    for (let at = 0; at < bytes.length; at += CHECKSUM_BLOCK_BYTES) {
      const [block, count] = [part.from + at, Math.min(CHECKSUM_BLOCK_BYTES, bytes.length - at)]
      const covered = this.#table.find(block)
      if (covered >= count || (covered > 0 && bulkCrc(bytes, at, at + covered) !== this.#table.crc)) continue
      const own = gaps.filter((gap) => overlaps(gap, block, block + count))
      if (own.length === 0) this.#table.set(block, count, bulkCrc(bytes, at, at + count))
      for (const gap of own) found.add(gap)
    }
    return [...found]
  }

  #onBytesReplaced(from: number, end: number): void {
    this.#logChangeCount++
    this.#survey.reset()
    this.#check.clear(from, end)
  }

  /** Reports damage, except in a block beyond the log end, whose checksum the next truncation may remove. */
  #reportDamage(range: Span): void {
    const { log } = this.#parts
    const end = range.end > log.end ? this.#table.blockOf(log.end) : range.end
    this.#isReportDeferred ||= end < range.end
    if (range.from >= end || end <= log.minOffset) return
    this.#runLoggingErrors(() => log.files.restoreSize(range.from))
    this.onDamaged({ from: range.from, end })
  }

  #read({ from, end }: Span): Buffer {
    const bytes = Buffer.alloc(end - from)
    this.#readRaw(bytes, from)
    return bytes
  }

  /** Reads log bytes unchecked. Unsynced bytes come from memory, because a failed sync can drop them from files. */
  #readRaw(target: Buffer, offset: number): number {
    const { log } = this.#parts
    const count = log.files.readRawSync(target, offset)
    const [from, end] = [Math.max(offset, log.durableEnd), Math.min(offset + count, log.writtenEnd)]
    if (from >= end) return count
    for (const { base } of log.tail.between(from, end)) {
      const at = Math.max(base, from)
      log.copyRecent(target, at - offset, at, end)
    }
    return count
  }

  #runLoggingErrors(change: () => void): void {
    try {
      change()
      this.#hasLoggedFailure = false
    } catch (error) {
      this.#logFailure(error)
    }
  }

  #logFailure(error: unknown): void {
    if (!this.#hasLoggedFailure)
      this.#parts.logger.warn({ error: messageOf(error) }, 'could not save checksums of the log')
    this.#hasLoggedFailure = true
  }
}
