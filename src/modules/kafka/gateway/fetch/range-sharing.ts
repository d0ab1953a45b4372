import { SHARING_PARTITIONS_MIN } from './fetch-round.ts'

/** The queue entries of more partitions do not fit into their part of a block cache of the default size. */
const SHARING_PARTITIONS_MAX = 1300

/** If the cache lacks the entries of this share of the partitions in two successive rounds, sharing pauses. */
const UNKNOWN_SHARE_MAX = 1 / 8
const PAUSE_ROUNDS = 64

/**
 * Decides whether a client's next round may share a range. Such a round needs the queue entries of all partitions. If
 * other readers keep evicting them from the cache, loading them again costs far more than the range saves.
 */
export class RangeSharing {
  #unknownRounds = 0
  #pausedRounds = 0

  /** @returns whether this round may share a range */
  beginRound(partitionCount: number): boolean {
    if (partitionCount < SHARING_PARTITIONS_MIN || partitionCount > SHARING_PARTITIONS_MAX) return false
    return this.#pausedRounds-- <= 0
  }

  /** Called with the log offsets that were found for such a round. Unknown ones are negative. */
  record(logOffsets: readonly number[]): void {
    const hasUnknown = logOffsets.filter((each) => each < 0).length > UNKNOWN_SHARE_MAX * logOffsets.length
    this.#unknownRounds = hasUnknown ? this.#unknownRounds + 1 : 0
    if (this.#unknownRounds < 2) return
    this.#unknownRounds = 0
    this.#pausedRounds = PAUSE_ROUNDS
  }
}
