import type { Clock } from '../../base/host.ts'
import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../base/work-slices.ts'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import type { SummedRange } from './entry-bytes.ts'

/** Queues are measured in pieces of this many offsets. Each piece is read at once, and its size is cached. */
const PIECE_OFFSETS = 8192

/** A size estimate reads about this many uncached pieces as samples. */
const SAMPLED_PIECES = 8

/** The size of the records with the offsets from `from` up to `end`. */
export interface SizedRange {
  readonly from: number
  readonly end: number
  readonly bytes: number
}

/** Sums the sizes of a queue's log records in a range of offsets, as `entryBytes` does. */
export type EntrySum = (queue: ConsumeQueue, range: SummedRange) => Promise<number>

/** The cached sizes of one queue's pieces (fixed ranges of offsets), by piece index. */
type Pieces = Map<number, SizedRange>

/**
 * Measures the records that queues have in the log. It sums their entries on demand, so appends count nothing, and
 * replicas and restarts need no state. It remembers the sums from the last asked offset on, so use one instance for
 * each kind of range.
 */
export class QueueBytes {
  readonly #entrySum: EntrySum
  readonly #slices: WorkSlices
  readonly #cachedPieces = new WeakMap<ConsumeQueue, Pieces>()

  constructor(clock: Clock, entrySum: EntrySum) {
    this.#entrySum = entrySum
    this.#slices = new WorkSlices(clock, 4096)
  }

  /** Total record size of a range of offsets. A long uncached range is estimated, and gets exact over later calls. */
  async between(queue: ConsumeQueue, from: number, end: number): Promise<number> {
    if (from >= end) return 0
    const pieces = this.#piecesFrom(queue, from)
    const [first, last] = [pieceIndexOf(from), pieceIndexOf(end - 1)]
    const stride = Math.max(Math.ceil((last - first - pieces.size) / SAMPLED_PIECES), 1)
    let [bytes, sampleBytes, newCount] = [0, 0, 0]
    for (let index = first; index <= last; index++) {
      if (this.#slices.isDue()) await this.#slices.pause()
      const isNew = index > first && index < last && !pieces.has(index)
      if (isNew && newCount++ % stride > 0) {
        bytes += sampleBytes
        continue
      }
      const piece = await this.#measure(queue, pieces, pieceOf(index, from, end))
      if (isNew) sampleBytes = piece.bytes
      bytes += piece.bytes
    }
    return bytes
  }

  /** The cached result of `between` for a short range that was measured before; otherwise undefined. */
  cachedBetween(queue: ConsumeQueue, from: number, end: number): number | undefined {
    if (from >= end) return 0
    const piece = this.#cachedPieces.get(queue)?.get(pieceIndexOf(from))
    return piece?.from === from && piece.end === end ? piece.bytes : undefined
  }

  /**
   * Finds the fewest newest records that total at least `bytesMin`, or else all from `from` on. The result is exact.
   */
  async newest(queue: ConsumeQueue, from: number, bytesMin: number): Promise<SizedRange> {
    const end = queue.maxOffset
    if (from >= end || bytesMin === 0) return { from: end, end, bytes: 0 }
    const pieces = this.#piecesFrom(queue, from)
    let bytes = 0
    for (let index = pieceIndexOf(end - 1); index >= pieceIndexOf(from); index--) {
      if (this.#slices.isDue()) await this.#slices.pause()
      const piece = await this.#measure(queue, pieces, pieceOf(index, from, end))
      if (bytes + piece.bytes >= bytesMin) {
        const rest = await this.#trimPieceStart(queue, piece, bytesMin - bytes)
        return { from: rest.from, end, bytes: bytes + rest.bytes }
      }
      bytes += piece.bytes
    }
    return { from, end, bytes }
  }

  /** Leaves out the first records of a piece, as long as `bytesMin` remain. */
  async #trimPieceStart(queue: ConsumeQueue, piece: SizedRange, bytesMin: number): Promise<SizedRange> {
    let { bytes, end, from } = piece
    // Binary search. The first probe drops only one record, because that settles the usual case of an idle queue.
    for (let next = from + 1; end - from > 1; next = Math.floor((from + end) / 2)) {
      const rest = bytes - (await this.#sum(queue, from, next))
      if (rest >= bytesMin) [from, bytes] = [next, rest]
      else end = next
    }
    return { from, end: piece.end, bytes }
  }

  #piecesFrom(queue: ConsumeQueue, from: number): Pieces {
    const pieces: Pieces = this.#cachedPieces.get(queue) ?? new Map()
    this.#cachedPieces.set(queue, pieces)
    for (const index of pieces.keys()) if (index < pieceIndexOf(from)) pieces.delete(index)
    return pieces
  }

  async #measure(queue: ConsumeQueue, pieces: Pieces, [from, end]: [number, number]): Promise<SizedRange> {
    const known = pieces.get(pieceIndexOf(from))
    const begun = known?.from === from && known.end <= end ? known : { from, end: from, bytes: 0 }
    if (begun.end === end) return begun
    const piece = { from, end, bytes: begun.bytes + (await this.#sum(queue, begun.end, end)) }
    pieces.set(pieceIndexOf(from), piece)
    return piece
  }

  async #sum(queue: ConsumeQueue, from: number, end: number): Promise<number> {
    if (this.#slices.isDue(STEPS_PER_CLOCK_READ)) await this.#slices.pause()
    return this.#entrySum(queue, { from, end })
  }
}

/** Index of the piece that contains a queue offset. */
export function pieceIndexOf(offset: number): number {
  return Math.floor(offset / PIECE_OFFSETS)
}

/** Clips a range of queue offsets to the fixed-size piece with this index. */
export function pieceOf(index: number, from: number, end: number): [from: number, end: number] {
  return [Math.max(from, index * PIECE_OFFSETS), Math.min(end, (index + 1) * PIECE_OFFSETS)]
}
