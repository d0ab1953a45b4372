import type { PopRange } from '../../../../../protocol/body/consumer-offsets-body.ts'
import { type Range, RangeSet } from '../../../../../store/files/range-set.ts'
import type { PopQueue } from './pop-queue.ts'

/** What recovery has found so far in the revive log about one queue's pops. */
interface PopHistory {
  /** End offset of the popped messages found so far. */
  end: number
  /** End offset of the messages that were popped before the restart. */
  readonly poppedEnd: number
  /** Number of revive log gaps (missing records) that were already checked for lost pops of this queue. */
  gapCount: number
  /** Messages at or after `end` that were acknowledged. */
  readonly settled: RangeSet
  readonly lost: RangeSet
}

/**
 * Finds popped messages whose check point in the revive log is damaged or lost. A group pops a queue in order, so a gap
 * between two check points may have covered the messages between them. If a filter rejected those messages instead, it
 * rejects them again at redelivery.
 */
export class LostPops {
  #gapCount = 0
  readonly #histories = new Map<PopQueue, PopHistory>()

  /**
   * Starts to track a queue.
   * @param minOffset messages below this offset have expired
   */
  watch(queue: PopQueue, { from, end }: PopRange, minOffset: number): void {
    const trail = { end: Math.max(from, minOffset), poppedEnd: end, gapCount: 0 }
    this.#histories.set(queue, { ...trail, settled: new RangeSet(), lost: new RangeSet() })
  }

  /** Records a gap: revive log records are missing at the current read position. */
  addGap(): void {
    this.#gapCount++
  }

  /**
   * Records a check point found in the revive log.
   * @param queueOffsets ascending
   */
  popped(queue: PopQueue, startOffset: number, queueOffsets: readonly number[]): void {
    const trail = this.#histories.get(queue)
    if (!trail) return
    if (trail.gapCount < this.#gapCount) markLostUpTo(trail, startOffset)
    for (const offset of queueOffsets) markFound(trail, offset)
    const end = (queueOffsets.at(-1) ?? -1) + 1
    if (end <= trail.end) return
    trail.end = end
    // Only a check point with several messages closes the gap: a single one may just renew a message of the lost one.
    if (queueOffsets.length > 1) trail.gapCount = this.#gapCount
  }

  /** Records an acknowledgement found in the revive log. */
  settled(queue: PopQueue, queueOffsets: readonly number[]): void {
    const trail = this.#histories.get(queue)
    if (!trail) return
    for (const offset of queueOffsets) {
      if (offset >= trail.end) trail.settled.add({ from: offset, end: offset + 1 })
      else markFound(trail, offset)
    }
  }

  /** Whether the part of the revive log that was read shows no missing messages. */
  get isNothingLost(): boolean {
    return (
      this.#gapCount === 0 && [...this.#histories.values()].every(({ end, poppedEnd }) => end >= poppedEnd)
    )
  }

  /** Yields each queue's offsets whose check point is lost, ascending. After compaction most may have no message. */
  *all(): Generator<[queue: PopQueue, ranges: readonly Range[]]> {
    for (const [queue, trail] of this.#histories) {
      markLostUpTo(trail, trail.poppedEnd)
      if (!trail.lost.isEmpty) yield [queue, trail.lost.ranges]
    }
  }
}

/** Marks the messages from the end of the known pops up to `offset` as lost, except acknowledged ones. */
function markLostUpTo(trail: PopHistory, offset: number): void {
  for (const range of trail.settled.outside({ from: trail.end, end: offset })) trail.lost.add(range)
}

function markFound({ lost }: PopHistory, offset: number): void {
  if (!lost.isEmpty) lost.delete({ from: offset, end: offset + 1 })
}
