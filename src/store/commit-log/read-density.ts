import type { ReadQueue, UpcomingRecords } from './upcoming-records.ts'

/**
 * Minimum size of a range that is read on its own, without the rest of its blocks. From this size
 * on, loading the block costs more, unless other readers need the rest of it soon.
 */
export const SEPARATE_READ_BYTES_MIN = 8 * 1024

/** A topic with a smaller fraction of the log's bytes is read record by record instead of in blocks. */
const TOPIC_SHARE_MIN = 1 / 8

/** Records from this size on are read singly, unless their queue has `QUEUE_SHARE_MIN` of the log's bytes. */
const BIG_RECORD_BYTES = 16 * 1024
const QUEUE_SHARE_MIN = 7 / 8

/** Loading a whole block for one queue pays off only if the queue has at least this many records in it. */
const BLOCK_RECORDS_MIN = 2

/** A topic's queues count as read in lockstep once reads at nearby log offsets have switched queue this often. */
const QUEUE_SWITCHES_MIN = 8
const SWITCH_DISTANCE_BYTES_MAX = 6 * 1024 * 1024

/** Number of queue entries sampled to estimate a queue's fraction of the log. */
const SAMPLE_ENTRIES = 256

/** A block is loaded whole once the topic or queue reading it has changed this often: single pages then cost more. */
const READER_CHANGES_MIN = 8

/** Number of blocks for which reader changes are counted at a time. */
const TRACKED_BLOCKS = 128

/** Estimate of how densely a queue's records lie in `[from, end)` of the log. It decides how they are read. */
interface DensityEstimate {
  readonly from: number
  readonly end: number
  /**
   * How the queue's records lie in the log. In a topic that fills much of the log, `interleaved` means big records and
   * `thin` small ones in many queues. For both, reading whole blocks pays off only if the queues are read in lockstep.
   */
  readonly kind: 'dense' | 'interleaved' | 'thin' | 'sparse'
}

/**
 * Decides between reading blocks of the log, and only the pages of the records. A block pays off if readers need
 * much of it: those of all queues of a topic, or those of many small topics.
 */
export class ReadDensity {
  readonly #upcoming: UpcomingRecords
  readonly #blockBytes: number
  readonly #estimates = new WeakMap<ReadQueue, DensityEstimate>()
  readonly #topicMessageCounts = new WeakMap<object, { readonly count: number; usesLeft: number }>()
  readonly #queueSwitches = new WeakMap<object, { queue: ReadQueue; offset: number; count: number }>()
  readonly #blockReaders = new Map<number, { block: number; reader: object | undefined; changes: number }>()
  /** The topic, or the queue if it has few records per block, that the last `isScattered` call was about. */
  #reader: object | undefined

  constructor(upcoming: UpcomingRecords, blockBytes: number) {
    this.#upcoming = upcoming
    this.#blockBytes = blockBytes
  }

  /** Whether the next records to read are so far apart in the log that loading whole blocks would be wasteful. */
  isScattered(offset: number, logEnd: number): boolean {
    const { queue } = this.#upcoming
    if (!queue) return false
    let estimate = this.#estimates.get(queue)
    if (!estimate || offset < estimate.from || offset >= estimate.end) {
      estimate = this.#estimate(queue, offset, logEnd, estimate)
      this.#estimates.set(queue, estimate)
    }
    this.#reader = estimate.kind === 'thin' ? queue : queue.ofTopic
    return estimate.kind === 'interleaved'
      ? this.#countQueueSwitches(queue, offset) < QUEUE_SWITCHES_MIN
      : estimate.kind !== 'dense'
  }

  /** Called when a small part of a block was read on its own. */
  recordPartialRead(block: number): void {
    const reader = this.#reader
    const slot = this.#blockReaders.get(block % TRACKED_BLOCKS)
    if (slot?.block !== block) this.#blockReaders.set(block % TRACKED_BLOCKS, { block, reader, changes: 0 })
    else if (slot.reader !== reader) {
      slot.reader = reader
      slot.changes++
    }
  }

  /** Resets a block's reader count after a load, so that an evicted block must qualify for loading again. */
  recordBlockLoad(block: number): void {
    const slot = this.#blockReaders.get(block % TRACKED_BLOCKS)
    if (slot?.block === block) slot.changes = 0
  }

  /** Whether many readers have recently needed parts of a block. */
  isShared(block: number): boolean {
    const slot = this.#blockReaders.get(block % TRACKED_BLOCKS)
    return slot?.block === block && slot.changes >= READER_CHANGES_MIN
  }

  #estimate(
    queue: ReadQueue,
    from: number,
    logEnd: number,
    before: DensityEstimate | undefined,
  ): DensityEstimate {
    const upcoming = this.#upcoming
    const first = upcoming.indexOf(from)
    let count = Math.min(upcoming.count - first, SAMPLE_ENTRIES)
    while (count > 0 && !upcoming.isWithin(first + count - 1, from, logEnd)) count--
    const last = first + count - 1
    const end = count > 0 ? upcoming.offsetOf(last) + upcoming.bytesOf(last) : from
    let bytes = 0
    for (let index = first; index <= last; index++) bytes += upcoming.bytesOf(index)
    const areBig = count > 0 && bytes >= count * BIG_RECORD_BYTES
    if (count < 2 || (count < SAMPLE_ENTRIES && end - from <= this.#blockBytes)) {
      // The sample is too short for an estimate. Near the log end, loading whole blocks cannot waste much.
      const isFar = logEnd - from > this.#blockBytes / TOPIC_SHARE_MIN
      return { from, end, kind: before?.kind ?? (areBig || isFar ? 'sparse' : 'dense') }
    }
    const share = bytes / (end - from)
    const topicShare = share * Math.max(this.#topicMessageCountOf(queue) / queue.maxOffset, 1)
    if (topicShare < TOPIC_SHARE_MIN) return { from, end, kind: 'sparse' }
    return { from, end, kind: this.#kindInDenseTopic(bytes / count, share) }
  }

  /** Classifies a queue whose topic fills much of the log. @param share the queue's fraction of the log's bytes */
  #kindInDenseTopic(recordBytes: number, share: number): DensityEstimate['kind'] {
    if (recordBytes >= BIG_RECORD_BYTES) return share < QUEUE_SHARE_MIN ? 'interleaved' : 'dense'
    const recordsPerBlock = (share * this.#blockBytes) / recordBytes
    return recordBytes < SEPARATE_READ_BYTES_MIN && recordsPerBlock < BLOCK_RECORDS_MIN ? 'thin' : 'dense'
  }

  /** Records a read, and returns how often reads near this offset have switched between the topic's queues. */
  #countQueueSwitches(queue: ReadQueue, offset: number): number {
    const turn = this.#queueSwitches.get(queue.ofTopic)
    if (!turn || Math.abs(offset - turn.offset) > SWITCH_DISTANCE_BYTES_MAX) {
      this.#queueSwitches.set(queue.ofTopic, { queue, offset, count: 0 })
      return 0
    }
    if (turn.queue === queue) return turn.count
    turn.queue = queue
    turn.offset = offset
    return ++turn.count
  }

  /** Total messages in the open queues of a queue's topic. Cached longer for topics with many queues. */
  #topicMessageCountOf({ ofTopic }: ReadQueue): number {
    const known = this.#topicMessageCounts.get(ofTopic)
    if (known && known.usesLeft-- > 0) return known.count
    const count = ofTopic.queues.reduce((sum, queue) => sum + (queue?.maxOffset ?? 0), 0)
    this.#topicMessageCounts.set(ofTopic, {
      count,
      usesLeft: Math.floor(ofTopic.queues.length / SAMPLE_ENTRIES),
    })
    return count
  }
}
