import { int32At } from '../../protocol/bytes/big-endian.ts'
import { BLANK_BYTES } from '../../protocol/message/record-draft.ts'
import { RecordScan } from '../../protocol/message/record-scan.ts'
import { withReadFunction } from '../checksums/block-check.ts'
import type { LogChecksums } from '../checksums/log-checksums.ts'
import { RecordRangeValidator } from '../checksums/record-survey.ts'
import type { CommitLog } from '../commit-log/commit-log.ts'
import type { LogDamage } from '../commit-log/log-damage.ts'
import type { LogHoles } from '../commit-log/log-holes.ts'
import { isBlankFile, type LogBytes, nextValidRecordOffset } from '../commit-log/whole-records.ts'
import { type Range, RangeSet } from '../files/range-set.ts'
import { CHECKSUM_BLOCK_BYTES } from '../files/read-check.ts'

/** The bytes of a block-aligned range of one log file. */
export interface LogExcerpt extends Range {
  readonly bytes: Buffer
  /** The parts of the excerpt that neither a checksum nor a valid record proves to be intact. */
  readonly bad: RangeSet
}

/** The next log part for a replica to copy. If it has neither bytes nor a gap, the replica waits for a repair. */
export interface NextCopyPart {
  readonly bytes: number
  /** The records up to this log offset are lost, including one that the replica has partly received. */
  readonly gapEnd?: number
}

interface Parts {
  readonly log: CommitLog
  readonly checksums: LogChecksums
  readonly damage: LogDamage
  readonly holes: LogHoles
}

/** Reads the log for repairs and for other replicas. Its methods throw the disk's errors. */
export class LogExcerpts {
  /** The log files, read without verifying checksums. Only damage that is already known is reported. */
  readonly unchecked: LogBytes
  readonly #parts: Parts

  constructor(parts: Parts) {
    const { files } = parts.log
    this.#parts = parts
    const raw = withReadFunction(files, (target, offset) => files.readRawSync(target, offset))
    this.unchecked = { ...raw, isDamaged: (from, end) => files.isDamaged(from, end) }
  }

  /** Brings a range into the page cache, so that `examine` does not wait for the device. */
  async preload({ from, end }: Range): Promise<void> {
    if (from < end) await this.#parts.log.files.readRaw(Buffer.allocUnsafe(end - from), from)
  }

  /** Reads a written range, and finds out which of its bytes are intact. */
  examine({ from, end }: Range): LogExcerpt {
    const { checksums, damage, log } = this.#parts
    const excerpt = { from, end, bytes: Buffer.alloc(end - from), bad: new RangeSet() }
    const count = log.files.readRawSync(excerpt.bytes, from)
    const isGone =
      damage.overlaps(from, end) && isZero(excerpt.bytes) && checksums.judge(excerpt.bytes, from) !== 'intact'
    if (count === 0 || isGone || isBlankFile(this.unchecked, from))
      return { ...excerpt, bad: new RangeSet([excerpt]) }
    const doubted = blocksOf(excerpt).flatMap((block) => {
      const bytes = bytesIn(excerpt, block)
      const verdict = isZero(bytes)
        ? checksums.judge(bytes, block.from)
        : log.files.check?.verify(bytes, block.from)
      return verdict === 'intact' ? [] : { block, isWrong: verdict === 'damaged' }
    })
    const gaps = new RangeSet(doubted.length > 0 ? this.#gapsIn(excerpt) : [])
    for (const { block, isWrong } of doubted) {
      const parts = gaps.inside(block)
      for (const part of isWrong && parts.length === 0 ? [block] : parts) excerpt.bad.add(part)
    }
    return excerpt
  }

  /**
   * Reads a part of one log file for a replica, and stops before damage.
   * @param copy `end`: a record boundary that no gap may pass. `takesGaps`: false for older releases, which get the
   * damaged bytes unchanged
   */
  async readForCopy(
    target: Buffer,
    from: number,
    copy: { end: number; takesGaps: boolean },
  ): Promise<NextCopyPart> {
    const { checksums, damage, holes, log } = this.#parts
    if (damage.waiting.overlaps(from, from + 1)) return { bytes: 0 }
    const { repairedBytes } = damage
    const end = from + (await log.files.readRaw(target, from))
    const bytes = target.subarray(0, end - from)
    // Drop the lost file's checksums, because the replica gets an empty placeholder that they do not match.
    if (holes.isLost(from)) checksums.forget(from, end)
    else if (log.files.check?.verify(bytes, from) !== 'intact') await checksums.scan(from, end)
    if (damage.repairedBytes !== repairedBytes) return this.readForCopy(target, from, copy)
    const usable = { from, end: damage.waiting.inside({ from, end })[0]?.from ?? end }
    const hasLost = copy.takesGaps && damage.lost.overlaps(from, usable.end) && !holes.has(from)
    const gap = hasLost ? this.#gapsIn(usable).find((each) => !this.#isSingleBadRecord(each)) : undefined
    if (!gap || gap.from > from) return { bytes: (gap?.from ?? usable.end) - from }
    const limit = Math.min(copy.end, log.files.startOf(from) + log.files.fileBytes)
    const continues = gap.end < limit && damage.lost.overlaps(gap.end, gap.end + 1)
    return { bytes: 0, gapEnd: continues ? gap.end : nextValidRecordOffset(this.unchecked, gap.end, limit) }
  }

  #gapsIn(range: Range): readonly Range[] {
    return new RecordRangeValidator(this.unchecked).of(range).gaps
  }

  /** Whether a gap is one record with a wrong CRC. Readers reject it, but a replica needs it for its queue offset. */
  #isSingleBadRecord({ from, end }: Range): boolean {
    if (this.#lengthAt(from) !== end - from) return false
    const [record, bytes] = [new RecordScan(), Buffer.alloc(end - from)]
    return (
      record.read(bytes, 0, this.unchecked.readSync(bytes, from), from) === 'bad' && record.hasValidLayout
    )
  }

  #lengthAt(offset: number): number {
    const head = Buffer.alloc(BLANK_BYTES)
    this.unchecked.readSync(head, offset)
    return int32At(head, 0)
  }
}

/** Splits a block-aligned log range into checksum blocks. */
export function blocksOf({ from, end }: Range): Range[] {
  const blocks: Range[] = []
  for (let at = from; at < end; at += CHECKSUM_BLOCK_BYTES)
    blocks.push({ from: at, end: Math.min(at + CHECKSUM_BLOCK_BYTES, end) })
  return blocks
}

/** A view of a part of an excerpt. */
export function bytesIn(excerpt: Pick<LogExcerpt, 'bytes' | 'from'>, { from, end }: Range): Buffer {
  return excerpt.bytes.subarray(from - excerpt.from, end - excerpt.from)
}

/** Whether a damaged block has only zeros, so that the disk may not have allocated it. */
export function hasEmptyBlock(excerpt: LogExcerpt): boolean {
  return blocksOf(excerpt).some((block) => excerpt.bad.covers(block) && isZero(bytesIn(excerpt, block)))
}

function isZero(bytes: Buffer): boolean {
  return bytes[0] === 0 && bytes.subarray(1).equals(bytes.subarray(0, -1))
}
