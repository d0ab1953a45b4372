import type { Logger } from '../../base/host.ts'
import { RecordScan } from '../../protocol/message/record-scan.ts'
import { type LogBytes, lastValidRecord, validRecordSizeAt } from '../commit-log/whole-records.ts'
import { bulkCrc } from '../files/bulk-crc.ts'
import { RangeSet } from '../files/range-set.ts'
import { CHECKSUM_BLOCK_BYTES, type ChecksumVerdict, type ReadCheck } from '../files/read-check.ts'
import { changedBytes } from './changed-byte.ts'
import type { ChecksumTable } from './checksum-table.ts'
import { joinedCrc } from './joined-crc.ts'
import { overlaps, RecordRangeValidator, type Span } from './record-survey.ts'

/** Size of a record's header up to and including the store time. A rewritten log differs in these bytes. */
const RECORD_HEAD_BYTES = 80

/** If this many blocks at the end of a log file mismatch, its checksums count as outdated, not the log as damaged. */
const MISMATCHED_END_BLOCKS = 8

/** The end of the log at a checkpoint that has also saved the checksums. */
export interface ChecksummedEnd {
  readonly dispatched: number
  readonly lastRecordAt: number
  readonly lastStoreTimestampMs: number
}

/** What `BlockCheck` needs from a store. */
export interface CheckedStore {
  readonly logger: Logger
  /** Returns the log end at the last checkpoint that saved checksums. Called only after a checksum mismatch. */
  readonly summedEnd: () => ChecksummedEnd | undefined
}

/** A block that does not match its checksum. */
interface DamagedBlock extends Span {
  /** CRC of the damaged block as it was read. */
  readonly crc: number
  /** The block's records that pass their own CRC check, but are unsafe to use because the block mismatches. */
  readonly records: readonly Span[]
  /** Whether the position of the damage within the block is known. */
  readonly isLocated: boolean
}

/** Compares bytes of a log with their checksums, and finds the records that a mismatch affects. Writes nothing. */
export class BlockCheck implements ReadCheck {
  /** Called once for each range of consecutive damaged blocks. */
  onDamaged: (range: Span) => void = () => undefined
  /** Called if the padding at the end of a file has non-zero bytes in this range. Readers get zeros. */
  onDirtyPadding: (range: Span) => void = () => undefined
  /** Valid-looking records treated as damaged: their log range has a wrong CRC, or their queue offset is wrong. */
  readonly suspects = new RangeSet()
  readonly #raw: LogBytes
  readonly #table: ChecksumTable
  readonly #store: CheckedStore
  readonly #survey: RecordRangeValidator
  readonly #damagedBlocks = new Map<number, DamagedBlock>()
  /** Start offsets of the log files that `validate` has already examined. */
  readonly #validated = new Set<number>()
  readonly #block = Buffer.alloc(CHECKSUM_BLOCK_BYTES)

  /** @param raw reads the log without verifying checksums */
  constructor(raw: LogBytes, table: ChecksumTable, store: CheckedStore) {
    this.#raw = raw
    this.#table = table
    this.#store = store
    this.#survey = new RecordRangeValidator(raw)
  }

  /** The blocks that were found to be damaged. */
  get damaged(): Span[] {
    return [...this.#damagedBlocks.values()].map(({ from, end }) => ({ from, end }))
  }

  verify(bytes: Buffer, offset: number): ChecksumVerdict {
    const verdict = this.judge(bytes, offset)
    return verdict === 'damaged' || this.#damagedBlocks.size > 0
      ? this.#verifyAndTrackDamage(bytes, offset)
      : verdict
  }

  isIntact(bytes: Buffer, offset: number): boolean {
    return this.#damagedBlocks.size === 0 && this.judge(bytes, offset) === 'intact'
  }

  /**
   * Compares log bytes with their block checksums. The rest of the first and last block is read from the log.
   * @throws the disk's error
   */
  judge(bytes: Buffer, offset: number): ChecksumVerdict {
    const table = this.#table
    const end = offset + bytes.length
    let verdict: ChecksumVerdict = 'intact'
    this.validate(offset, end)
    for (let block = this.#intactEnd(bytes, offset), next = 0; block < end; block = next) {
      next = table.nextBlockOffset(block)
      const sumEnd = block + table.find(block)
      if (sumEnd < Math.min(end, next)) verdict = 'unknown'
      if (sumEnd > Math.max(block, offset) && this.#crcOf(block, sumEnd, bytes, offset) !== table.crc)
        return 'damaged'
    }
    return verdict
  }

  /**
   * Checks all full blocks at the start of `bytes` with one CRC call, because a native call costs more than a block.
   * @returns the first block that must be checked on its own
   */
  #intactEnd(bytes: Buffer, offset: number): number {
    const table = this.#table
    const first = table.blockOf(offset)
    if (first < offset) return first
    let crc = 0
    let at = 0
    for (
      ;
      at + CHECKSUM_BLOCK_BYTES <= bytes.length && table.find(offset + at) === CHECKSUM_BLOCK_BYTES;
      at += CHECKSUM_BLOCK_BYTES
    )
      crc = joinedCrc(crc, table.crc)
    return at > 0 && bulkCrc(bytes, 0, at) === crc ? offset + at : offset
  }

  /** Whether checksums show that a range is intact. */
  isProven({ from, end }: Span): boolean {
    const bytes = Buffer.alloc(end - from)
    this.#raw.readSync(bytes, from)
    return this.judge(bytes, from) === 'intact'
  }

  /** Removes the suspects that now match their checksums: the saved list can predate a repair or a truncation. */
  clearProvenSuspects(): void {
    for (const saved of [...this.suspects.ranges])
      if (this.#raw.has(saved.from) && this.isProven(saved)) this.suspects.delete(saved)
  }

  isDamaged(from: number, end: number): boolean {
    if (!this.suspects.isEmpty && this.suspects.overlaps(from, end)) return true
    return this.#damagedBlocks.size > 0 && this.damagedRecords(from, end).length > 0
  }

  /** Returns the log ranges of the records between two offsets that are known to be damaged. */
  damagedRecords(from: number, end: number): Span[] {
    const records: Span[] = [...this.suspects.ranges]
    for (let block = this.#table.blockOf(from); block < end; block = this.#table.nextBlockOffset(block))
      for (const record of this.#damagedBlocks.get(block)?.records ?? []) records.push(record)
    return records.filter((record) => overlaps(record, from, end))
  }

  /** Forgets the damage of blocks that were written again, or removed. */
  clear(from: number, end: number): void {
    this.#survey.reset()
    for (const [block, finding] of this.#damagedBlocks) {
      const hasEarlier = finding.records.some((record) => record.end <= from)
      if (overlaps(finding, from, end) && !hasEarlier) this.#damagedBlocks.delete(block)
    }
  }

  /** Frees the state kept for log files before `minOffset`, which have expired. */
  expire(minOffset: number): void {
    this.clear(0, minOffset)
    this.suspects.delete({ from: 0, end: minOffset })
    for (const start of this.#validated) if (start < minOffset) this.#validated.delete(start)
  }

  /**
   * Drops the checksums of log files that another program has truncated and rewritten. Examines each file once.
   * @throws the disk's error
   */
  validate(from: number, end: number): void {
    for (let start = this.#raw.startOf(from); start < end; start += this.#raw.fileBytes) {
      // The truncation may be in an earlier file, so go back until a file still matches its checksums.
      let file = start
      while (this.#dropIfOutdated(file)) file -= this.#raw.fileBytes
    }
  }

  #dropIfOutdated(start: number): boolean {
    if (this.#validated.has(start) || !this.#raw.has(start)) return false
    const isOutdated = this.#isOutdated(start)
    if (isOutdated) {
      this.#table.dropFile(start)
      this.#store.logger.info({ start }, 'a log file was written again without its checksums; ignoring them')
    }
    this.#validated.add(start)
    return isOutdated
  }

  /**
   * Whether a log file was rewritten after its checksums were saved. A log only changes from some offset to its end, so
   * the last record with a checksum decides. If that record is visibly damaged, the one before it does.
   */
  #isOutdated(start: number): boolean {
    const table = this.#table
    let end = table.savedEnd(start)
    for (let probe = 0; probe < MISMATCHED_END_BLOCKS; probe++) {
      const last =
        end - RECORD_HEAD_BYTES > start &&
        lastValidRecord(this.#raw, end - RECORD_HEAD_BYTES, Number.POSITIVE_INFINITY)
      if (!last) return false
      const headEnd = last.at + RECORD_HEAD_BYTES
      const blocks = [...new Set([table.blockOf(last.at), table.blockOf(headEnd - 1)])]
      const findings = blocks.flatMap((block) => this.#readAndCheckBlock(block) ?? [])
      const looksRewritten = findings.some(({ isLocated }) => !isLocated)
      if (looksRewritten && (probe > 0 || !this.#isLastRecordOriginal(end, last))) return true
      const isCovered = blocks.every(
        (block) => block + table.find(block) >= Math.min(headEnd, table.nextBlockOffset(block)),
      )
      if (isCovered && findings.length === 0) return false
      end = table.blockOf(last.at)
    }
    return true
  }

  /**
   * Whether the next file or the last checkpoint shows that no other program has replaced the last record of a file.
   * @param end log offset at which the file's checksums end
   */
  #isLastRecordOriginal(end: number, last: { readonly at: number; readonly bytes: number }): boolean {
    const nextBytes = end === this.#raw.startOf(end) && this.#raw.has(end) ? this.#table.find(end) : 0
    if (
      nextBytes >= RECORD_HEAD_BYTES &&
      bulkCrc(this.#read(end, end + nextBytes), 0, nextBytes) === this.#table.crc
    )
      return true
    const saved = this.#store.summedEnd()
    if (saved?.dispatched !== end || saved.lastRecordAt !== last.at) return false
    // RocketMQ leaves our checkpoint unchanged and can write a record of equal offset and size, so compare times.
    const [bytes, record] = [Buffer.alloc(last.bytes), new RecordScan()]
    this.#raw.readSync(bytes, last.at)
    const isWhole = record.read(bytes, 0, bytes.length, last.at) === 'message'
    return isWhole && record.storeTimestampMs === saved.lastStoreTimestampMs
  }

  /** Compares log bytes with their checksums, rereads mismatching blocks, and updates the list of damaged blocks. */
  #verifyAndTrackDamage(bytes: Buffer, offset: number): ChecksumVerdict {
    const table = this.#table
    const end = offset + bytes.length
    const found: Span[] = []
    let verdict: ChecksumVerdict = 'intact'
    try {
      for (let block = table.blockOf(offset); block < end; block = table.nextBlockOffset(block)) {
        const sumEnd = block + table.find(block)
        if (verdict === 'intact' && sumEnd < Math.min(end, table.nextBlockOffset(block))) verdict = 'unknown'
        if (sumEnd <= Math.max(block, offset)) continue
        if (!this.#damagedBlocks.has(block) && this.#crcOf(block, sumEnd, bytes, offset) === table.crc)
          continue
        if (this.#recheckBlock(block, found)) verdict = 'damaged'
        this.#block.copy(bytes, Math.max(block - offset, 0), Math.max(offset - block, 0), sumEnd - block)
      }
    } finally {
      for (const range of found) this.onDamaged(range)
    }
    return verdict
  }

  /**
   * Rereads a block and checks its checksum. Adds new damage to `found`.
   * @returns whether the block is damaged
   */
  #recheckBlock(block: number, found: Span[]): boolean {
    const finding = this.#readAndCheckBlock(block)
    const isKnown = this.#damagedBlocks.delete(block)
    if (!finding) return false
    this.#damagedBlocks.set(block, finding)
    if (!isKnown) appendRange(found, finding)
    return true
  }

  /**
   * Reads a block into `#block` and compares it with its checksum.
   * @returns undefined unless it is damaged
   */
  #readAndCheckBlock(from: number): DamagedBlock | undefined {
    const bytes = this.#table.find(from)
    if (bytes === 0) return undefined
    const [expected, end] = [this.#table.crc, from + bytes]
    const crc = bulkCrc(this.#read(from, end), 0, bytes)
    if (crc === expected) return undefined
    const known = this.#damagedBlocks.get(from)
    if (known?.crc === crc) return known
    const { frayed, gaps, paddingFrom, whole } = this.#survey.of({ from, end })
    if (paddingFrom < end) {
      const padding = { from: Math.max(paddingFrom, from), end }
      if (bulkCrc(this.#block.fill(0, padding.from - from), 0, bytes) === expected) {
        this.onDirtyPadding(padding)
        return undefined
      }
    }
    const changes = changedBytes(crc ^ expected, bytes).filter(
      ({ isOneBit }) => isOneBit || gaps.length === 0,
    )
    if (changes.length + gaps.length === 0) return { from, end, crc, records: whole, isLocated: false }
    const changed = whole.filter((record) =>
      changes.some(({ at }) => overlaps(record, from + at, from + at + 1)),
    )
    // Also list records with zeroed properties: only `LogWalk` detects those, and other readers would accept them.
    const torn = gaps.filter((gap) => validRecordSizeAt(this.#raw, gap.from) > 0)
    return {
      from,
      end,
      crc,
      records: changes.length > 0 ? [...changed, ...torn] : [...frayed, ...torn],
      isLocated: true,
    }
  }

  /** CRC of a block, using `bytes` instead of the log's content at `offset`. */
  #crcOf(from: number, end: number, bytes: Buffer, offset: number): number {
    if (from >= offset && end <= offset + bytes.length) return bulkCrc(bytes, from - offset, end - offset)
    const block = this.#read(from, end)
    bytes.copy(block, Math.max(offset - from, 0), Math.max(from - offset, 0))
    return bulkCrc(block, 0, block.length)
  }

  #read(from: number, end: number): Buffer {
    const block = this.#block.subarray(0, end - from)
    return block.fill(0, this.#raw.readSync(block, from))
  }
}

/** Appends a range to an ascending list, and merges it with the last one if they are adjacent. */
function appendRange(spans: Span[], { from, end }: Span): void {
  const before = spans.at(-1)?.end === from ? spans.pop() : undefined
  spans.push({ from: before?.from ?? from, end })
}

/** Returns a view of the same log files that reads through `readSync`. */
export function withReadFunction(files: LogBytes, readSync: LogBytes['readSync']): LogBytes {
  return {
    fileBytes: files.fileBytes,
    has: (offset) => files.has(offset),
    startOf: (offset) => files.startOf(offset),
    readSync,
  }
}
