import { STEPS_PER_CLOCK_READ, type WorkSlices } from '../../base/work-slices.ts'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import type { Run } from '../segments/run.ts'
import type { SegmentReads } from '../segments/segment-reads.ts'
import { dataSegmentsOf } from '../segments/volume.ts'
import type { LiveOffsets } from './live-offsets.ts'
import { type EntrySum, pieceIndexOf, pieceOf } from './queue-bytes.ts'

/**
 * Estimates the size of a run's live records. It is 0 only if there is none.
 * @throws the disk's error
 */
export async function liveBytesOf(reads: SegmentReads, run: Run, live: LiveOffsets): Promise<number> {
  const count = run.bytes === 0 ? 0 : live.countIn(run.from, run.end)
  if (count === 0) return 0
  if (run.segment.isRemote) return Math.ceil(run.bytes * Math.min(count / recordCountOf(run), 1))
  // If the run has at least as many live offsets as it can have records, it is fully live and need not be read.
  if (!run.isCut && count >= Math.min(run.end - run.from, run.segment.layout.lookupCount)) return run.bytes
  const { bytes, offsets } = await reads.sample(run)
  const deadCount = offsets.filter((offset) => !live.has(offset)).length
  return Math.max(Math.round(bytes * (1 - deadCount / Math.max(offsets.length, 1))), 1)
}

/** Estimates the number of records in a run without reading it. */
function recordCountOf({ bytes, end, from, segment }: Run): number {
  const lookupCount = dataSegmentsOf(segment).reduce((sum, { layout }) => sum + layout.lookupCount, 0)
  return Math.min(end - from, (lookupCount * bytes) / segment.recordBytes)
}

/** Number and size of the live records in one fixed-size range of queue offsets, up to `end`. */
interface Piece {
  readonly end: number
  readonly count: number
  readonly bytes: number
}

/** Measures the still needed records that queues have in the log. Rereads only ranges in which some were deleted. */
export class LiveLogBytes {
  readonly #entrySum: EntrySum
  readonly #slices: WorkSlices
  /** The last measurements of each queue, by the first offset of each range. */
  readonly #measuredPieces = new WeakMap<ConsumeQueue, ReadonlyMap<number, Piece>>()

  constructor(slices: WorkSlices, entrySum: EntrySum) {
    this.#slices = slices
    this.#entrySum = entrySum
  }

  async from(queue: ConsumeQueue, start: number, live: LiveOffsets): Promise<number> {
    const { maxOffset } = queue
    const pieces = new Map<number, Piece>()
    let sum = 0
    for (let index = pieceIndexOf(start); index <= pieceIndexOf(maxOffset - 1); index++) {
      if (this.#slices.isDue(STEPS_PER_CLOCK_READ)) await this.#slices.pause()
      const [from, end] = pieceOf(index, start, maxOffset)
      const count = live.countIn(from, end)
      if (count === 0) continue
      const known = this.#measuredPieces.get(queue)?.get(from)
      const isKnown = known?.end === end && known.count === count
      const bytes = isKnown ? known.bytes : await this.#entrySum(queue, { from, end, live })
      pieces.set(from, { end, count, bytes })
      sum += bytes
    }
    this.#measuredPieces.set(queue, pieces)
    return sum
  }
}
