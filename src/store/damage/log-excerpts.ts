import { int32At } from '../../protocol/bytes/big-endian.ts'
import { BLANK_BYTES } from '../../protocol/message/record-draft.ts'
import { RecordScan } from '../../protocol/message/record-scan.ts'
import { readingWith } from '../checksums/block-check.ts'
import type { LogChecksums } from '../checksums/log-checksums.ts'
import { RecordSurvey } from '../checksums/record-survey.ts'
import type { CommitLog } from '../commit-log/commit-log.ts'
import type { LogDamage } from '../commit-log/log-damage.ts'
import type { LogHoles } from '../commit-log/log-holes.ts'
import { isBlankFile, type LogBytes, nextWhole } from '../commit-log/whole-records.ts'
import { type Range, RangeSet } from '../files/range-set.ts'
import { CHECKED_BYTES } from '../files/read-check.ts'

/** A part of one log file that begins with a block. */
export interface Excerpt extends Range {
  readonly bytes: Buffer
  /** What neither a checksum nor a whole record shows to be intact. */
  readonly bad: RangeSet
}

/** How a copy of the log continues. Without bytes and a gap, it must wait for a repair. */
export interface NextPart {
  readonly bytes: number
  /** The records up to this offset are lost, also one that the copy has begun. */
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
  /** The files, with the damage that is known. Reads search for no more, which takes long in a large gap. */
  readonly unchecked: LogBytes
  readonly #parts: Parts

  constructor(parts: Parts) {
    const { files } = parts.log
    this.#parts = parts
    const raw = readingWith(files, (target, offset) => files.readRawSync(target, offset))
    this.unchecked = { ...raw, isDamaged: (from, end) => files.isDamaged(from, end) }
  }

  /** Brings a range into the page cache, so that `examine` does not wait for the device. */
  async preload({ from, end }: Range): Promise<void> {
    if (from < end) await this.#parts.log.files.readRaw(Buffer.allocUnsafe(end - from), from)
  }

  /** Reads a written range, and finds out which of its bytes are intact. */
  examine({ from, end }: Range): Excerpt {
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
   * Reads a part of one file for a replica that continues its log, and stops before damage.
   * @param copy `end`: a record begins there, and no gap passes it. `takesGaps`: older programs get lost records as they are
   */
  async readForCopy(
    target: Buffer,
    from: number,
    copy: { end: number; takesGaps: boolean },
  ): Promise<NextPart> {
    const { checksums, damage, holes, log } = this.#parts
    if (damage.waiting.overlaps(from, from + 1)) return { bytes: 0 }
    const { repairedBytes } = damage
    const end = from + (await log.files.readRaw(target, from))
    const bytes = target.subarray(0, end - from)
    // the copy gets the checksums of the blank
    if (holes.isLost(from)) checksums.forget(from, end)
    else if (log.files.check?.verify(bytes, from) !== 'intact') await checksums.scan(from, end)
    if (damage.repairedBytes !== repairedBytes) return this.readForCopy(target, from, copy)
    const usable = { from, end: damage.waiting.inside({ from, end })[0]?.from ?? end }
    const hasLost = copy.takesGaps && damage.lost.overlaps(from, usable.end) && !holes.has(from)
    const gap = hasLost ? this.#gapsIn(usable).find((each) => !this.#showsDamage(each)) : undefined
    if (!gap || gap.from > from) return { bytes: (gap?.from ?? usable.end) - from }
    const limit = Math.min(copy.end, log.files.startOf(from) + log.files.fileBytes)
    const continues = gap.end < limit && damage.lost.overlaps(gap.end, gap.end + 1)
    return { bytes: 0, gapEnd: continues ? gap.end : nextWhole(this.unchecked, gap.end, limit) }
  }

  #gapsIn(range: Range): readonly Range[] {
    return new RecordSurvey(this.unchecked).of(range).gaps
  }

  /** Whether a gap is one record with a wrong CRC. No reader accepts it, and a copy needs it for its queue offset. */
  #showsDamage({ from, end }: Range): boolean {
    if (this.#lengthAt(from) !== end - from) return false
    const [record, bytes] = [new RecordScan(), Buffer.alloc(end - from)]
    return record.read(bytes, 0, this.unchecked.readSync(bytes, from), from) === 'bad' && record.isPlaced
  }

  #lengthAt(offset: number): number {
    const head = Buffer.alloc(BLANK_BYTES)
    this.unchecked.readSync(head, offset)
    return int32At(head, 0)
  }
}

/** Splits a range that begins with a block. */
export function blocksOf({ from, end }: Range): Range[] {
  const blocks: Range[] = []
  for (let at = from; at < end; at += CHECKED_BYTES)
    blocks.push({ from: at, end: Math.min(at + CHECKED_BYTES, end) })
  return blocks
}

/** A view of a part of an excerpt. */
export function bytesIn(excerpt: Pick<Excerpt, 'bytes' | 'from'>, { from, end }: Range): Buffer {
  return excerpt.bytes.subarray(from - excerpt.from, end - excerpt.from)
}

/** Whether a damaged block has only zeros, so that the disk may not have allocated it. */
export function hasEmptyBlock(excerpt: Excerpt): boolean {
  return blocksOf(excerpt).some((block) => excerpt.bad.covers(block) && isZero(bytesIn(excerpt, block)))
}

function isZero(bytes: Buffer): boolean {
  return bytes[0] === 0 && bytes.subarray(1).equals(bytes.subarray(0, -1))
}
