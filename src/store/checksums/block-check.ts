import type { Logger } from '../../base/host.ts'
import { RecordScan } from '../../protocol/message/record-scan.ts'
import { type LogBytes, lastWhole, wholeBytesAt } from '../commit-log/whole-records.ts'
import { bulkCrc } from '../files/bulk-crc.ts'
import { RangeSet } from '../files/range-set.ts'
import { CHECKED_BYTES, type ReadCheck, type Verdict } from '../files/read-check.ts'
import { changedBytes } from './changed-byte.ts'
import { joinedCrc } from './joined-crc.ts'
import { overlaps, RecordSurvey, type Span } from './record-survey.ts'
import type { SumTable } from './sum-table.ts'

/** Bytes of a record up to and including its store time. A log that was written again differs there. */
const HEAD_BYTES = 80

/** Number of damaged blocks at the end of a file after which its checksums count as outdated. */
const PROBES_MAX = 8

/** The end of the log at a checkpoint that has also saved the checksums. */
export interface SummedEnd {
  readonly dispatched: number
  readonly lastRecordAt: number
  readonly lastStoreTimestampMs: number
}

/** What the check needs from a store. */
export interface CheckedStore {
  readonly logger: Logger
  /** Called only after a mismatch. */
  readonly summedEnd: () => SummedEnd | undefined
}

/** A block that does not match its checksum. */
interface Finding extends Span {
  /** CRC of the wrong bytes. */
  readonly crc: number
  /** The records in it that pass their own check, but must not be used. */
  readonly records: readonly Span[]
  /** Whether it is known where in the block the damage is. */
  readonly isLocated: boolean
}

/** Compares bytes of a log with their checksums, and finds the records that a mismatch affects. Writes nothing. */
export class BlockCheck implements ReadCheck {
  /** Called once for each run of damaged blocks. */
  onDamaged: (range: Span) => void = () => undefined
  /** Called if the unused rest of a file should have zeros here. Readers get zeros. */
  onDirtyPadding: (range: Span) => void = () => undefined
  /** Records that count as damaged because of a `SummedRange`, or of the place that they claim. */
  readonly suspects = new RangeSet()
  readonly #raw: LogBytes
  readonly #table: SumTable
  readonly #store: CheckedStore
  readonly #survey: RecordSurvey
  readonly #findings = new Map<number, Finding>()
  /** Starts of the files that `validate` has seen. */
  readonly #validated = new Set<number>()
  readonly #block = Buffer.alloc(CHECKED_BYTES)

  /** @param raw reads without this check */
  constructor(raw: LogBytes, table: SumTable, store: CheckedStore) {
    this.#raw = raw
    this.#table = table
    this.#store = store
    this.#survey = new RecordSurvey(raw)
  }

  /** The blocks that were found to be damaged. */
  get damaged(): Span[] {
    return [...this.#findings.values()].map(({ from, end }) => ({ from, end }))
  }

  verify(bytes: Buffer, offset: number): Verdict {
    const verdict = this.judge(bytes, offset)
    return verdict === 'damaged' || this.#findings.size > 0 ? this.#examine(bytes, offset) : verdict
  }

  isIntact(bytes: Buffer, offset: number): boolean {
    return this.#findings.size === 0 && this.judge(bytes, offset) === 'intact'
  }

  /**
   * Compares bytes with the checksums of their place. The rest of their first and last block is read from the log.
   * @throws the disk's error
   */
  judge(bytes: Buffer, offset: number): Verdict {
    const table = this.#table
    const end = offset + bytes.length
    let verdict: Verdict = 'intact'
    this.validate(offset, end)
    for (let block = this.#intactEnd(bytes, offset), next = 0; block < end; block = next) {
      next = table.after(block)
      const sumEnd = block + table.find(block)
      if (sumEnd < Math.min(end, next)) verdict = 'unknown'
      if (sumEnd > Math.max(block, offset) && this.#crcOf(block, sumEnd, bytes, offset) !== table.crc)
        return 'damaged'
    }
    return verdict
  }

  /**
   * Checks the full blocks at the start of `bytes` with one CRC, because a call of native code costs more than a block.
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
      at + CHECKED_BYTES <= bytes.length && table.find(offset + at) === CHECKED_BYTES;
      at += CHECKED_BYTES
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

  /** Saved suspects can be older than a repair or a cut. */
  clearProvenSuspects(): void {
    for (const saved of [...this.suspects.ranges])
      if (this.#raw.has(saved.from) && this.isProven(saved)) this.suspects.delete(saved)
  }

  isDamaged(from: number, end: number): boolean {
    if (!this.suspects.isEmpty && this.suspects.overlaps(from, end)) return true
    return this.#findings.size > 0 && this.damagedRecords(from, end).length > 0
  }

  /** The records for which `isDamaged` is true. */
  damagedRecords(from: number, end: number): Span[] {
    const records: Span[] = [...this.suspects.ranges]
    for (let block = this.#table.blockOf(from); block < end; block = this.#table.after(block))
      for (const record of this.#findings.get(block)?.records ?? []) records.push(record)
    return records.filter((record) => overlaps(record, from, end))
  }

  /** Forgets the damage of blocks that were written again, or removed. */
  clear(from: number, end: number): void {
    this.#survey.reset()
    for (const [block, finding] of this.#findings) {
      const hasEarlier = finding.records.some((record) => record.end <= from)
      if (overlaps(finding, from, end) && !hasEarlier) this.#findings.delete(block)
    }
  }

  /** Frees the memory for expired files. */
  expire(minOffset: number): void {
    this.clear(0, minOffset)
    this.suspects.delete({ from: 0, end: minOffset })
    for (const start of this.#validated) if (start < minOffset) this.#validated.delete(start)
  }

  /**
   * Drops the checksums of files that another program has cut and written again. Each file is examined once.
   * @throws the disk's error
   */
  validate(from: number, end: number): void {
    for (let start = this.#raw.startOf(from); start < end; start += this.#raw.fileBytes) {
      // the cut can be in an earlier file, which the new checksums of this one must not prove unchanged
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
   * A log only changes from some offset to its end. So if the last record with a checksum is still there, all
   * earlier ones are. A mismatch that is visibly damage shows nothing, and the record before it decides.
   */
  #isOutdated(start: number): boolean {
    const table = this.#table
    let end = table.savedEnd(start)
    for (let probe = 0; probe < PROBES_MAX; probe++) {
      const last =
        end - HEAD_BYTES > start && lastWhole(this.#raw, end - HEAD_BYTES, Number.POSITIVE_INFINITY)
      if (!last) return false
      const headEnd = last.at + HEAD_BYTES
      const blocks = [...new Set([table.blockOf(last.at), table.blockOf(headEnd - 1)])]
      const findings = blocks.flatMap((block) => this.#inspect(block) ?? [])
      const looksRewritten = findings.some(({ isLocated }) => !isLocated)
      if (looksRewritten && (probe > 0 || !this.#isUncutBefore(end, last))) return true
      const isCovered = blocks.every(
        (block) => block + table.find(block) >= Math.min(headEnd, table.after(block)),
      )
      if (isCovered && findings.length === 0) return false
      end = table.blockOf(last.at)
    }
    return true
  }

  /**
   * Whether the next file or the last checkpoint shows that no other program has replaced the last record of a file.
   * @param end of the file's checksums
   */
  #isUncutBefore(end: number, last: { readonly at: number; readonly bytes: number }): boolean {
    const nextBytes = end === this.#raw.startOf(end) && this.#raw.has(end) ? this.#table.find(end) : 0
    if (
      nextBytes >= HEAD_BYTES &&
      bulkCrc(this.#read(end, end + nextBytes), 0, nextBytes) === this.#table.crc
    )
      return true
    const saved = this.#store.summedEnd()
    if (saved?.dispatched !== end || saved.lastRecordAt !== last.at) return false
    // RocketMQ leaves our checkpoint as it is, and its record can have the same place and size
    const [bytes, record] = [Buffer.alloc(last.bytes), new RecordScan()]
    this.#raw.readSync(bytes, last.at)
    const isWhole = record.read(bytes, 0, bytes.length, last.at) === 'message'
    return isWhole && record.storeTimestampMs === saved.lastStoreTimestampMs
  }

  /** Like `judge`, but reads wrong blocks again, and keeps the findings up to date. */
  #examine(bytes: Buffer, offset: number): Verdict {
    const table = this.#table
    const end = offset + bytes.length
    const found: Span[] = []
    let verdict: Verdict = 'intact'
    try {
      for (let block = table.blockOf(offset); block < end; block = table.after(block)) {
        const sumEnd = block + table.find(block)
        if (verdict === 'intact' && sumEnd < Math.min(end, table.after(block))) verdict = 'unknown'
        if (sumEnd <= Math.max(block, offset)) continue
        if (!this.#findings.has(block) && this.#crcOf(block, sumEnd, bytes, offset) === table.crc) continue
        if (this.#update(block, found)) verdict = 'damaged'
        this.#block.copy(bytes, Math.max(block - offset, 0), Math.max(offset - block, 0), sumEnd - block)
      }
    } finally {
      for (const range of found) this.onDamaged(range)
    }
    return verdict
  }

  /**
   * Inspects a block, and adds new damage to `found`.
   * @returns whether it is damaged
   */
  #update(block: number, found: Span[]): boolean {
    const finding = this.#inspect(block)
    const isKnown = this.#findings.delete(block)
    if (!finding) return false
    this.#findings.set(block, finding)
    if (!isKnown) join(found, finding)
    return true
  }

  /**
   * Reads a block into `#block`.
   * @returns undefined unless it is damaged
   */
  #inspect(from: number): Finding | undefined {
    const bytes = this.#table.find(from)
    if (bytes === 0) return undefined
    const [expected, end] = [this.#table.crc, from + bytes]
    const crc = bulkCrc(this.#read(from, end), 0, bytes)
    if (crc === expected) return undefined
    const known = this.#findings.get(from)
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
    // only a walk notices zeros in the properties of a record
    const torn = gaps.filter((gap) => wholeBytesAt(this.#raw, gap.from) > 0)
    return {
      from,
      end,
      crc,
      records: changes.length > 0 ? [...changed, ...torn] : [...frayed, ...torn],
      isLocated: true,
    }
  }

  /** CRC of a block, with `bytes` in place of what the log has at `offset`. */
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

/** Adds a span to an ascending list. */
function join(spans: Span[], { from, end }: Span): void {
  const before = spans.at(-1)?.end === from ? spans.pop() : undefined
  spans.push({ from: before?.from ?? from, end })
}

/** Returns the same files with another way to read them. */
export function readingWith(files: LogBytes, readSync: LogBytes['readSync']): LogBytes {
  return {
    fileBytes: files.fileBytes,
    has: (offset) => files.has(offset),
    startOf: (offset) => files.startOf(offset),
    readSync,
  }
}
