/** Size of a shared range. It fits into one response, and into the block cache together with those of other fetches. */
const RANGE_BYTES = 4 * 1024 * 1024

/** With fewer partitions in a range, reading it in whole blocks costs more than reading the page of each record. */
export const SHARING_PARTITIONS_MIN = 128

/** The queue entries of more partitions do not fit into their share of the block cache. */
const SHARING_PARTITIONS_MAX = 1300

/** If the cache lacks the entries of this share of the partitions in two successive rounds, sharing pauses. */
const UNKNOWN_SHARE_MAX = 1 / 8
const PAUSE_ROUNDS = 64

/** A partition that is at most this far ahead of a range waits for it. One that is further ahead would wait too long. */
const WAITING_DISTANCE_BYTES_MAX = 16 * RANGE_BYTES

interface LogRange {
  readonly from: number
  readonly end: number
}

/** How much a partition may read in a round. */
export interface Turn {
  readonly bytes: number
  readonly countMax?: number
  /** The turn ends at the end of this range. */
  readonly range?: LogRange | undefined
  /** Whether the turn lasts until then, even if that takes several reads. */
  readonly readsWholeRange?: boolean
}

/** The turn of a partition whose place in the log is unknown. The next round knows it. */
const ONE_RECORD: Turn = { bytes: 0, countMax: 1 }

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

  /** @param logOffsets of each partition, from `RangeReader.smallRecordAt`. Empty if they must not share a range */
  constructor(shareBytes: number, logOffsets: readonly number[]) {
    const range = firstSharedRange(logOffsets)
    this.range = range
    this.#logOffsets = logOffsets
    this.#share = { bytes: shareBytes }
    this.#behindRange = { bytes: shareBytes, range }
    this.#inRange = { bytes: RANGE_BYTES, range, readsWholeRange: true }
  }

  /** @returns undefined if the partition must wait for a later round */
  turnOf(index: number): Turn | undefined {
    const { range } = this
    const logOffset = this.#logOffsets[index] ?? 0
    if (logOffset < 0) return ONE_RECORD
    if (!range || logOffset >= range.end + WAITING_DISTANCE_BYTES_MAX) return this.#share
    if (logOffset >= range.end) return undefined
    return logOffset < range.from ? this.#behindRange : this.#inRange
  }
}

/**
 * Decides whether a client's next round may share a range. Such a round needs the queue entries of all partitions. If
 * other readers keep evicting them from the cache, loading them again costs far more than the range saves.
 */
export class RangeSharing {
  #hadUnknown = false
  #pausedRounds = 0

  /** Called once for each round. */
  allows(partitionCount: number): boolean {
    if (partitionCount < SHARING_PARTITIONS_MIN || partitionCount > SHARING_PARTITIONS_MAX) return false
    return this.#pausedRounds-- <= 0
  }

  /** Called with the log offsets that were found for an allowed round. */
  record(logOffsets: readonly number[]): void {
    const hasUnknown = logOffsets.filter((each) => each < 0).length > UNKNOWN_SHARE_MAX * logOffsets.length
    if (hasUnknown && this.#hadUnknown) this.#pausedRounds = PAUSE_ROUNDS
    this.#hadUnknown = hasUnknown && !this.#hadUnknown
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
