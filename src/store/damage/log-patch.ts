import type { LogChecksums } from '../checksums/log-checksums.ts'
import { type Range, RangeSet } from '../files/range-set.ts'
import { blocksOf, bytesIn, type LogExcerpt } from './log-excerpts.ts'

/** Completes a damaged excerpt of this log with the intact parts of other replicas, in memory. */
export class LogPatch {
  /** The local bytes of the blocks to repair, plus one block on each side to check that a replica's log matches. */
  readonly excerpt: LogExcerpt
  /** The blocks to repair. */
  readonly core: Range
  /** Blocks whose repaired content differs from the log files. */
  readonly changed = new RangeSet()
  /** Blocks whose local checksum is wrong: another replica has the same bytes and reports them as intact. */
  readonly wrongChecksumBlocks = new RangeSet()
  readonly #checksums: Pick<LogChecksums, 'judge'>

  constructor(excerpt: LogExcerpt, core: Range, checksums: Pick<LogChecksums, 'judge'>) {
    this.excerpt = excerpt
    this.core = core
    this.#checksums = checksums
  }

  /** The blocks of this patch that are not fully repaired yet. */
  get missing(): RangeSet {
    return new RangeSet(blocksOf(this.core).filter(({ from, end }) => this.excerpt.bad.overlaps(from, end)))
  }

  /**
   * Merges another replica's blocks that match the local checksums, and other bytes if nothing contradicts them.
   * @returns false if the logs differ
   */
  merge(other: LogExcerpt): boolean {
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
      if (isWrong) this.wrongChecksumBlocks.add(block)
      if (!isKept(block)) this.changed.add(block)
      bytesIn(merged, block).copy(bytesIn(excerpt, block))
      for (const part of isProven ? [block] : bad.outside(block)) excerpt.bad.delete(part)
    }
    return isSameLog
  }
}
