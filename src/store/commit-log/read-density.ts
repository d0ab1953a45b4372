import type { ReadQueue, UpcomingRecords } from './upcoming-records.ts'

/** A topic with a smaller share of the log is not read in blocks. */
const TOPIC_SHARE_MIN = 1 / 8

/** Records of this size are read in blocks only if their own queue has `QUEUE_SHARE_MIN` of the log. */
const BIG_RECORD_BYTES = 16 * 1024
const QUEUE_SHARE_MIN = 7 / 8

/** Entries from which a share is estimated. */
const SAMPLE_ENTRIES = 256

/** A block is loaded when the topic of its readers has changed this often. */
const TOPIC_CHANGES_MIN = 8

/** Blocks for which that is counted. */
const SLOTS = 128

/** How the records of a queue in `[from, end)` of the log are read. */
interface Estimate {
  readonly from: number
  readonly end: number
  readonly isScattered: boolean
}

/**
 * Decides between reading blocks of the log, and only the pages of the records. A block pays off if readers need
 * much of it: those of all queues of a topic, or those of many small topics.
 */
export class ReadDensity {
  readonly #upcoming: UpcomingRecords
  readonly #blockBytes: number
  readonly #estimates = new WeakMap<ReadQueue, Estimate>()
  readonly #totals = new WeakMap<object, { readonly count: number; usesLeft: number }>()
  readonly #slots = new Map<number, { block: number; topic: object | undefined; changes: number }>()

  constructor(upcoming: UpcomingRecords, blockBytes: number) {
    this.#upcoming = upcoming
    this.#blockBytes = blockBytes
  }

  /** Whether the upcoming records from this position on are too far apart for blocks. */
  isScattered(offset: number, logEnd: number): boolean {
    const { queue } = this.#upcoming
    if (!queue) return false
    const known = this.#estimates.get(queue)
    if (known && offset >= known.from && offset < known.end) return known.isScattered
    const estimate = this.#estimate(queue, offset, logEnd, known)
    this.#estimates.set(queue, estimate)
    return estimate.isScattered
  }

  /** Called when a small part of a block was read on its own. */
  noteRead(block: number): void {
    const topic = this.#upcoming.queue?.ofTopic
    const slot = this.#slots.get(block % SLOTS)
    if (slot?.block !== block) this.#slots.set(block % SLOTS, { block, topic, changes: 0 })
    else if (slot.topic !== topic) {
      slot.topic = topic
      slot.changes++
    }
  }

  /** Whether readers of many topics have recently needed parts of a block. */
  isShared(block: number): boolean {
    const slot = this.#slots.get(block % SLOTS)
    return slot?.block === block && slot.changes >= TOPIC_CHANGES_MIN
  }

  #estimate(queue: ReadQueue, from: number, logEnd: number, before: Estimate | undefined): Estimate {
    const upcoming = this.#upcoming
    const first = upcoming.indexOf(from)
    let [end, bytes, count] = [from, 0, 0]
    for (; count < SAMPLE_ENTRIES && upcoming.isWithin(first + count, end, logEnd); count++) {
      bytes += upcoming.bytesOf(first + count)
      end = upcoming.offsetOf(first + count) + upcoming.bytesOf(first + count)
    }
    const areBig = count > 0 && bytes >= count * BIG_RECORD_BYTES
    if (count < 2 || (count < SAMPLE_ENTRIES && end - from <= this.#blockBytes)) {
      // the sample is too short. Near the end of the log, blocks cannot waste much
      const isFar = logEnd - from > this.#blockBytes / TOPIC_SHARE_MIN
      return { from, end, isScattered: areBig || (before?.isScattered ?? isFar) }
    }
    const share = bytes / (end - from)
    if (areBig) return { from, end, isScattered: share < QUEUE_SHARE_MIN }
    return {
      from,
      end,
      isScattered: share * Math.max(this.#totalOf(queue) / queue.maxOffset, 1) < TOPIC_SHARE_MIN,
    }
  }

  /** Messages in the open queues of its topic. They are counted less often in a topic with many queues. */
  #totalOf({ ofTopic }: ReadQueue): number {
    const known = this.#totals.get(ofTopic)
    if (known && known.usesLeft-- > 0) return known.count
    const count = ofTopic.queues.reduce((sum, queue) => sum + (queue?.maxOffset ?? 0), 0)
    this.#totals.set(ofTopic, { count, usesLeft: Math.floor(ofTopic.queues.length / SAMPLE_ENTRIES) })
    return count
  }
}
