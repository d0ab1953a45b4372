import type { LogChecksums } from '../checksums/log-checksums.ts'
import { type Range, RangeSet } from '../files/range-set.ts'
import { blocksOf, bytesIn, type Excerpt } from './log-excerpts.ts'

/** Completes a damaged excerpt of this log with the intact parts of other replicas, in memory. */
export class LogPatch {
  /** `core`, and a block on each side by which another log can be recognised. */
  readonly excerpt: Excerpt
  /** The blocks to repair. */
  readonly core: Range
  /** Blocks that differ from the files. */
  readonly changed = new RangeSet()
  /** Blocks whose checksum is wrong, because another replica has the same bytes as intact ones. */
  readonly misjudged = new RangeSet()
  readonly #checksums: Pick<LogChecksums, 'judge'>

  constructor(excerpt: Excerpt, core: Range, checksums: Pick<LogChecksums, 'judge'>) {
    this.excerpt = excerpt
    this.core = core
    this.#checksums = checksums
  }

  /** The blocks of `core` that still lack something. */
  get missing(): RangeSet {
    return new RangeSet(blocksOf(this.core).filter(({ from, end }) => this.excerpt.bad.overlaps(from, end)))
  }

  /**
   * Takes the blocks that match the checksums of this log. Takes other bytes only if nothing contradicts them.
   * @returns false if the logs differ
   */
  take(other: Excerpt): boolean {
    const { core, excerpt } = this
    const merged = { from: excerpt.from, bytes: Buffer.from(excerpt.bytes) }
    const bad = new RangeSet(excerpt.bad.ranges)
    for (const part of other.bad.outside(other)) {
      bytesIn(other, part).copy(bytesIn(merged, part))
      bad.delete(part)
    }
    const isKept = (part: Range): boolean => bytesIn(merged, part).equals(bytesIn(excerpt, part))
    const blocks = blocksOf(excerpt).map((block) => {
      const verdict = this.#checksums.judge(bytesIn(merged, block), block.from)
      return {
        block,
        isProven: verdict === 'intact',
        isWrong: verdict === 'damaged' && !bad.overlaps(block.from, block.end),
      }
    })
    const isSameLog = blocks.every(
      ({ block, isProven, isWrong }) =>
        isProven || (isWrong ? [block] : excerpt.bad.outside(block)).every(isKept),
    )
    for (const { block, isProven, isWrong } of blocks) {
      if (block.from < core.from || block.end > core.end || !(isProven || isSameLog)) continue
      if (isWrong) this.misjudged.add(block)
      if (!isKept(block)) this.changed.add(block)
      bytesIn(merged, block).copy(bytesIn(excerpt, block))
      for (const part of isProven ? [block] : bad.outside(block)) excerpt.bad.delete(part)
    }
    return isSameLog
  }
}
