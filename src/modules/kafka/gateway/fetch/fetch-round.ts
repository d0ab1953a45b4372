/** Size of a shared range. It fits into one response, and into the block cache together with those of other fetches. */
const RANGE_BYTES = 4 * 1024 * 1024

/** With fewer partitions in a range, reading it in whole blocks costs more than reading the page of each record. */
export const SHARING_PARTITIONS_MIN = 128

/** A partition that is at most this far ahead of a range gets half of its share, so that the range reaches it. */
const NEAR_DISTANCE_BYTES_MAX = 16 * RANGE_BYTES

interface LogRange {
  readonly from: number
  readonly end: number
}

/** How much a partition may read in a round. */
export interface Turn {
  /** Its share of the response. Reads are usually larger, if that saves overhead. */
  readonly bytes: number
  /** A strict limit. Only the first record may exceed it. */
  readonly bytesMax?: number
  /** The turn ends at the end of this range. */
  readonly range?: LogRange | undefined
  /** Whether the turn lasts until then, even if that takes several reads. */
  readonly readsWholeRange?: boolean
}

/** The turn of a partition whose place in the log is unknown. The next round knows it. */
const ONE_RECORD: Turn = { bytes: 0, bytesMax: 0 }

/**
 * Gives each partition of a fetch its turn in one round. Usually that is an equal share of the response. But small
 * records of many partitions would then each need a read of the log. So if their next records are near each other, they
 * all read one range, whose blocks are loaded and checked once.
 */
export class FetchRound {
  readonly range: LogRange | undefined
  readonly #logOffsets: readonly number[]
  readonly #share: Turn
  readonly #behindRange: Turn
  readonly #inRange: Turn
  readonly #aheadOfRange: Turn

  /** @param logOffsets of each partition, from `RangeReader.smallRecordAt`. Empty if they must not share a range */
  constructor(shareBytes: number, logOffsets: readonly number[]) {
    const range = firstSharedRange(logOffsets)
    this.range = range
    this.#logOffsets = logOffsets
    this.#share = { bytes: shareBytes }
    this.#behindRange = { bytes: shareBytes, range }
    this.#inRange = { bytes: RANGE_BYTES, range, readsWholeRange: true }
    this.#aheadOfRange = { bytes: shareBytes, bytesMax: shareBytes / 2 }
  }

  /** No partition has to wait for the range, because a client can fetch the same offsets again and again. */
  turnOf(index: number): Turn {
    const { range } = this
    const logOffset = this.#logOffsets[index]
    if (logOffset === undefined) return this.#share
    if (logOffset < 0) return ONE_RECORD
    if (!range || logOffset >= range.end + NEAR_DISTANCE_BYTES_MAX) return this.#share
    if (logOffset >= range.end) return this.#aheadOfRange
    return logOffset < range.from ? this.#behindRange : this.#inRange
  }
}

function firstSharedRange(logOffsets: readonly number[]): LogRange | undefined {
  if (logOffsets.length < SHARING_PARTITIONS_MIN) return undefined
  const sorted = new Float64Array(logOffsets).sort()
  for (let last = SHARING_PARTITIONS_MIN - 1; last < sorted.length; last++) {
    const from = sorted[last - SHARING_PARTITIONS_MIN + 1] as number
    if (from >= 0 && (sorted[last] as number) < from + RANGE_BYTES) return { from, end: from + RANGE_BYTES }
  }
  return undefined
}
