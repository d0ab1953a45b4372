import type { PopRange } from '../../../../../protocol/body/consumer-offsets-body.ts'
import { type Range, RangeSet } from '../../../../../store/files/range-set.ts'
import type { PopQueue } from './pop-queue.ts'

/** What the revive log contains so far about the pops of a queue. */
interface Trail {
  /** End offset of the popped messages found so far. */
  end: number
  /** End offset of the messages that were popped before the start. */
  readonly poppedEnd: number
  /** Number of gaps in the log that have been handled for this queue. */
  gapCount: number
  /** Messages at or after `end` that were acknowledged. */
  readonly settled: RangeSet
  readonly lost: RangeSet
}

/**
 * Finds popped messages without a check point in the revive log, because a record is damaged or
 * lost. A group pops the messages of a queue in order. If the log has a gap between two check
 * points, a missing check point may have contained the messages between those two. A filter may
 * also have rejected them: then it rejects them again when they are redelivered.
 */
export class LostPops {
  #gapCount = 0
  readonly #trails = new Map<PopQueue, Trail>()

  /**
   * Starts to track a queue.
   * @param minOffset messages below have expired
   */
  watch(queue: PopQueue, { from, end }: PopRange, minOffset: number): void {
    const trail = { end: Math.max(from, minOffset), poppedEnd: end, gapCount: 0 }
    this.#trails.set(queue, { ...trail, settled: new RangeSet(), lost: new RangeSet() })
  }

  /** Called where records of the revive log are missing. */
  gap(): void {
    this.#gapCount++
  }

  /**
   * Called for a check point in the log.
   * @param queueOffsets ascending
   */
  popped(queue: PopQueue, startOffset: number, queueOffsets: readonly number[]): void {
    const trail = this.#trails.get(queue)
    if (!trail) return
    if (trail.gapCount < this.#gapCount) lose(trail, startOffset)
    for (const offset of queueOffsets) find(trail, offset)
    const end = (queueOffsets.at(-1) ?? -1) + 1
    if (end <= trail.end) return
    trail.end = end
    // a check point with one message may only be a new invisible time for a message of the missing
    // one
    if (queueOffsets.length > 1) trail.gapCount = this.#gapCount
  }

  /** Called for an acknowledgement in the log. */
  settled(queue: PopQueue, queueOffsets: readonly number[]): void {
    const trail = this.#trails.get(queue)
    if (!trail) return
    for (const offset of queueOffsets) {
      if (offset >= trail.end) trail.settled.add({ from: offset, end: offset + 1 })
      else find(trail, offset)
    }
  }

  /** Whether no message is missing in the part of the log that was read. */
  get isNone(): boolean {
    return this.#gapCount === 0 && [...this.#trails.values()].every(({ end, poppedEnd }) => end >= poppedEnd)
  }

  /** Yields the missing offsets of each queue, in ascending order. After a compaction, most may have no message. */
  *all(): Generator<[queue: PopQueue, ranges: readonly Range[]]> {
    for (const [queue, trail] of this.#trails) {
      lose(trail, trail.poppedEnd)
      if (!trail.lost.isEmpty) yield [queue, trail.lost.ranges]
    }
  }
}

/** Marks the messages from the end of a trail to this offset as lost, except acknowledged ones. */
function lose(trail: Trail, offset: number): void {
  for (const range of trail.settled.outside({ from: trail.end, end: offset })) trail.lost.add(range)
}

function find({ lost }: Trail, offset: number): void {
  if (!lost.isEmpty) lost.delete({ from: offset, end: offset + 1 })
}
