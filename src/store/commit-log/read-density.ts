import type { ReadQueue, UpcomingRecords } from './upcoming-records.ts'

/**
 * Minimum size of a range that is read on its own, without the rest of its blocks. From this size
 * on, loading the block costs more, unless other readers need the rest of it soon.
 */
export const RUN_BYTES_MIN = 8 * 1024

/** A topic with a smaller share of the log is not read in blocks. */
const TOPIC_SHARE_MIN = 1 / 8

/** Records of this size are cheap to read alone, unless their own queue has `QUEUE_SHARE_MIN` of the log. */
const BIG_RECORD_BYTES = 16 * 1024
const QUEUE_SHARE_MIN = 7 / 8

/** A queue with fewer records per block cannot pay for a block on its own. */
const BLOCK_RECORDS_MIN = 2

/** Queues are read in step after so many turns, each within this distance in the log from the one before. */
const TURNS_MIN = 8
const TURN_BYTES_MAX = 6 * 1024 * 1024

/** Entries from which a share is estimated. */
const SAMPLE_ENTRIES = 256

/** A block is loaded when its reader has changed this often. So many reads of pages cost about as much. */
const READER_CHANGES_MIN = 8

/** Blocks for which that is counted. */
const SLOTS = 128

/** How the records of a queue in `[from, end)` of the log are read. */
interface Estimate {
  readonly from: number
  readonly end: number
  /**
   * `interleaved`: big records of a dense topic. `thin`: small ones of a dense topic with many queues. For both,
   * blocks pay off only while the queues are read in step.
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
  readonly #estimates = new WeakMap<ReadQueue, Estimate>()
  readonly #totals = new WeakMap<object, { readonly count: number; usesLeft: number }>()
  readonly #turns = new WeakMap<object, { queue: ReadQueue; offset: number; count: number }>()
  readonly #slots = new Map<number, { block: number; reader: object | undefined; changes: number }>()
  /** Who needs the record of the last `isScattered`: a thin queue, or else a topic. */
  #reader: object | undefined

  constructor(upcoming: UpcomingRecords, blockBytes: number) {
    this.#upcoming = upcoming
    this.#blockBytes = blockBytes
  }

  /** Whether the upcoming records from this position on are too far apart for blocks. */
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
      ? this.#countTurns(queue, offset) < TURNS_MIN
      : estimate.kind !== 'dense'
  }

  /** Called when a small part of a block was read on its own. */
  noteRead(block: number): void {
    const reader = this.#reader
    const slot = this.#slots.get(block % SLOTS)
    if (slot?.block !== block) this.#slots.set(block % SLOTS, { block, reader, changes: 0 })
    else if (slot.reader !== reader) {
      slot.reader = reader
      slot.changes++
    }
  }

  /** If the cache drops the block, its readers must pay for it again. */
  noteLoaded(block: number): void {
    const slot = this.#slots.get(block % SLOTS)
    if (slot?.block === block) slot.changes = 0
  }

  /** Whether many readers have recently needed parts of a block. */
  isShared(block: number): boolean {
    const slot = this.#slots.get(block % SLOTS)
    return slot?.block === block && slot.changes >= READER_CHANGES_MIN
  }

  #estimate(queue: ReadQueue, from: number, logEnd: number, before: Estimate | undefined): Estimate {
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
      // the sample is too short. Near the end of the log, blocks cannot waste much
      const isFar = logEnd - from > this.#blockBytes / TOPIC_SHARE_MIN
      return { from, end, kind: before?.kind ?? (areBig || isFar ? 'sparse' : 'dense') }
    }
    const share = bytes / (end - from)
    const topicShare = share * Math.max(this.#totalOf(queue) / queue.maxOffset, 1)
    if (topicShare < TOPIC_SHARE_MIN) return { from, end, kind: 'sparse' }
    return { from, end, kind: this.#kindInDenseTopic(bytes / count, share) }
  }

  /** @param share of the queue in the log */
  #kindInDenseTopic(recordBytes: number, share: number): Estimate['kind'] {
    if (recordBytes >= BIG_RECORD_BYTES) return share < QUEUE_SHARE_MIN ? 'interleaved' : 'dense'
    const recordsPerBlock = (share * this.#blockBytes) / recordBytes
    return recordBytes < RUN_BYTES_MIN && recordsPerBlock < BLOCK_RECORDS_MIN ? 'thin' : 'dense'
  }

  /** Notes a read, and returns how often the queues of its topic have taken turns near it. */
  #countTurns(queue: ReadQueue, offset: number): number {
    const turn = this.#turns.get(queue.ofTopic)
    if (!turn || Math.abs(offset - turn.offset) > TURN_BYTES_MAX) {
      this.#turns.set(queue.ofTopic, { queue, offset, count: 0 })
      return 0
    }
    if (turn.queue === queue) return turn.count
    turn.queue = queue
    turn.offset = offset
    return ++turn.count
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
