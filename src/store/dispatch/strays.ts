import { firstIndex } from '../../base/first-index.ts'
import { pushAll } from '../../base/lists.ts'
import type { LogGap } from '../commit-log/log-gap.ts'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import { type EntryPlace, endOf, type QueueEntry } from '../consume-queue/queue-entry.ts'
import type { Range } from '../files/range-set.ts'

/** A log record, with the queue and queue offset that its header claims. */
export interface ClaimedEntry extends QueueEntry {
  /** The queue that the record claims; undefined if no such queue can exist. */
  readonly queue: ConsumeQueue | undefined
  readonly storeTimestampMs: number
}

/** A placeholder entry for a queue offset whose message is lost. */
interface PlaceholderEntry extends QueueEntry {
  readonly queue: ConsumeQueue
}

/** A range of queue offsets that have no record in the log, with the log offsets of the records around it. */
interface MissingOffsets {
  readonly queue: ConsumeQueue
  readonly first: number
  readonly end: number
  readonly from: number
  readonly to: number
}

/**
 * Records that do not directly follow the previous one of their queue. Usually the messages in
 * between are lost or have expired, and the queue continues after such a record, which the
 * following record shows. Otherwise the record is a stray: its header is damaged. Only bodies
 * always have a CRC, so that one flipped bit can assign a message to another queue or offset, where
 * it must not replace others.
 */
export class Strays {
  /** For each queue, the out-of-sequence record that is held back until its successor has been read. */
  readonly #heldBack = new Map<ConsumeQueue, ClaimedEntry>()
  readonly #strayRecords: ClaimedEntry[] = []
  readonly #straysWithRival = new Set<ClaimedEntry>()
  readonly #missingOffsets: MissingOffsets[] = []

  /** Whether no out-of-sequence record is waiting for the next record of its queue to confirm it. */
  get isNoneWaiting(): boolean {
    return this.#heldBack.size === 0
  }

  /** Holds back an out-of-sequence record until the next record of its queue is read. */
  holdBack(queue: ConsumeQueue, record: ClaimedEntry): void {
    this.#heldBack.set(queue, record)
  }

  /**
   * Called with the next record of a queue.
   * @param gaps damaged parts of the log so far: missing messages may have been there
   * @param offsetBytesMin minimum number of log bytes per queue offset
   * @returns the held-back record, if the next one confirms that it belongs to the queue
   */
  follow(
    queue: ConsumeQueue,
    { physicalOffset, queueOffset }: EntryPlace,
    gaps: readonly LogGap[],
    offsetBytesMin: number,
  ): ClaimedEntry | undefined {
    const before = this.#heldBack.get(queue)
    if (!before) return undefined
    this.#heldBack.delete(queue)
    const missing = queueOffset - endOf(before)
    if (missing === 0) return before
    const lostBytes = gaps
      .filter(({ from }) => from > before.physicalOffset && from < physicalOffset)
      .reduce((sum, { from, end }) => sum + end - from, 0)
    if (missing > 0 && missing <= lostBytes / offsetBytesMin) return before
    this.add(before)
    return undefined
  }

  /** Whether this queue offset directly follows the queue's held-back record. */
  isExpected(queue: ConsumeQueue, queueOffset: number): boolean {
    const waiting = this.#heldBack.get(queue)
    return waiting !== undefined && endOf(waiting) === queueOffset
  }

  /** Adds a record with a wrong queue or offset. `hasRival`: another record has that offset, and may be the bad one. */
  add(stray: ClaimedEntry, hasRival = false): void {
    this.#strayRecords.push(stray)
    if (hasRival) this.#straysWithRival.add(stray)
  }

  addMissingOffsets(hole: MissingOffsets): void {
    this.#missingOffsets.push(hole)
  }

  /**
   * Returns the out-of-sequence records that no later record has confirmed, in log order. One that would begin a new
   * queue counts as damaged instead if it fills a gap in another queue.
   */
  takeHeldBack(): ClaimedEntry[] {
    const last = [...this.#heldBack.values()].sort((one, other) => one.physicalOffset - other.physicalOffset)
    this.#heldBack.clear()
    const strays = last.filter((record) => record.queue?.maxOffset === 0 && this.#missingOffsetsFor(record))
    pushAll(this.#strayRecords, strays)
    const taken = new Set(strays)
    return last.filter((record) => !taken.has(record))
  }

  get found(): readonly ClaimedEntry[] {
    return this.#strayRecords
  }

  /** Log ranges of the misplaced records that are clearly damaged, as no other record claims their queue offset. */
  get disputed(): Range[] {
    return this.#strayRecords
      .filter((stray) => !this.#straysWithRival.has(stray))
      .map(({ bytes, physicalOffset }) => ({ from: physicalOffset, end: physicalOffset + bytes }))
  }

  /**
   * Yields placeholder entries for missing queue offsets, pointing to the misplaced record or damaged range that
   * probably had them.
   * @param gaps damaged parts, in the order of the log
   * @param fileBytes size of the log's files
   */
  *placeholderEntries(gaps: readonly LogGap[], fileBytes: number): Generator<PlaceholderEntry> {
    const strayHoles = this.#strayRecords.map((stray) => ({ stray, hole: this.#missingOffsetsFor(stray) }))
    for (const hole of this.#missingOffsets) {
      const next = gaps[firstIndex(0, gaps.length, (index) => (gaps[index]?.from ?? 0) > hole.from)]
      const damaged = next && next.end <= hole.to ? placeholderRangeOf(next, fileBytes) : undefined
      const strays = strayHoles.filter((each) => each.hole === hole).map(({ stray }) => stray)
      for (let queueOffset = hole.first; queueOffset < hole.end; ) {
        const own = strays.findIndex((stray) => stray.queueOffset === queueOffset)
        const [stray] = strays.splice(Math.max(own, 0), 1)
        const place = stray ?? damaged
        for (
          const end = Math.min(queueOffset + (stray?.count ?? 1), hole.end);
          queueOffset < end;
          queueOffset++
        )
          if (place) yield { ...place, queue: hole.queue, queueOffset, count: 1, tagsCode: 0 }
      }
    }
  }

  #missingOffsetsFor({ physicalOffset, queue, queueOffset }: ClaimedEntry): MissingOffsets | undefined {
    const around = this.#missingOffsets.filter(({ from, to }) => physicalOffset > from && physicalOffset < to)
    return (
      around.find(({ first, end }) => queueOffset >= first && queueOffset < end) ??
      around.find((hole) => hole.queue === queue)
    )
  }
}

/** The log range for a placeholder entry: the gap, cut at the file end, because reads cannot cross files. */
function placeholderRangeOf(
  { from, end }: LogGap,
  fileBytes: number,
): Pick<PlaceholderEntry, 'physicalOffset' | 'bytes'> {
  return { physicalOffset: from, bytes: Math.min(end - from, fileBytes - (from % fileBytes)) }
}
