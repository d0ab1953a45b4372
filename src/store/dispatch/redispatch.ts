import { latestMsOf } from '../../protocol/batch/latest-time.ts'
import { PRODUCER_MARK } from '../../protocol/message/producer-mark.ts'
import { PropertyScan } from '../../protocol/message/property-scan.ts'
import type { RecordScan } from '../../protocol/message/record-scan.ts'
import { TOPIC_QUEUES_MAX } from '../../protocol/model/topic-config.ts'
import { type LogGap, skipAllGaps } from '../commit-log/log-gap.ts'
import { LogWalk } from '../commit-log/log-walk.ts'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import type { ConsumeQueueTable } from '../consume-queue/consume-queue-table.ts'
import type { EntryRange } from '../consume-queue/log-of-queues.ts'
import { endOf, entryFor, type QueueEntry } from '../consume-queue/queue-entry.ts'
import { isFolderName } from '../consume-queue/queue-folders.ts'
import type { TagsCode } from '../consume-queue/tags-code.ts'
import type { FileSequence } from '../files/file-sequence.ts'
import type { Range } from '../files/range-set.ts'
import { IndexKeys } from '../index/index-keys.ts'
import { type ClaimedEntry, Strays } from './strays.ts'

/** Thrown when a queue lacks entries that the log still has. */
export class QueueGapError extends Error {}

/** Options for `Redispatch.queue`, which adds a log record to its queue again. */
export interface RedispatchRules {
  readonly isWholeLog: boolean
  /** Whether all topic deletions are known and applied. Not so with a RocketMQ master, which reports them late. */
  readonly knowsDeletions?: boolean
  readonly deletedTopics: ReadonlyMap<string, number>
  readonly gaps: readonly LogGap[]
  /** Size of the log's files. */
  readonly fileBytes: number
  /** Log offsets of valid-looking records whose queue or queue offset belongs to another record. */
  readonly misplaced: ReadonlySet<number>
  /** Called before a queue skips offsets after its end. Returns whether log damage explains the missing records. */
  readonly onJump?: (queueOffset: number, physicalOffset: number, gaps: readonly LogGap[]) => boolean
}

/** Called for each dispatched record that carries a producer id and sequence (`PRODUCER_MARK`). */
export type ProducerMarkListener = (queue: ConsumeQueue, queueOffset: number) => void

/** What a replicated record adds to its queue and to the key index. */
export interface CopiedEntry {
  queue: ConsumeQueue | undefined
  tagsCode: number
  readonly keys: IndexKeys
}

const NONE_DELETED: ReadonlyMap<string, number> = new Map()
export const NONE_MISPLACED: ReadonlySet<number> = new Set()
const [TRANSACTION_BITS, PREPARED, ROLLED_BACK] = [0xc, 4, 12]

/** Adds records of the log to queues and key index again. */
export class Redispatch {
  /** Store time of the last dispatched record; 0 before the first. The next field is its log offset, or -1. */
  lastStoreMs = 0
  lastRecordAt = -1
  readonly #queues: ConsumeQueueTable
  readonly #tagsCode: TagsCode
  readonly #onMark: ProducerMarkListener | undefined
  readonly #onCopiedMark: ProducerMarkListener | undefined
  readonly #properties = new PropertyScan()
  readonly #keys = new IndexKeys()
  readonly #copied: CopiedEntry = { queue: undefined, tagsCode: 0, keys: this.#keys }
  #strays = new Strays()
  /** Log offset of the first record that was dispatched. Earlier records were dispatched before. */
  #firstRecordAt = Number.POSITIVE_INFINITY
  #topicName = ''
  #topic = Buffer.alloc(0)
  #canHaveQueues = false

  /** @param parts `onMark` and `onCopiedMark` get recovered and replicated records that have a producer sequence */
  constructor(parts: {
    queues: ConsumeQueueTable
    tagsCode: TagsCode
    onMark?: ProducerMarkListener
    onCopiedMark?: ProducerMarkListener
  }) {
    this.#onMark = parts.onMark
    this.#onCopiedMark = parts.onCopiedMark
    this.#queues = parts.queues
    this.#tagsCode = parts.tagsCode
  }

  /**
   * Adds a record to its queue.
   * @param rules `isWholeLog`: a queue may begin at any offset, because none of its older records
   *   is in the log; `deletedTopics`: records below the given offset belong to a deleted topic;
   *   `gaps`: damaged parts of the log
   * @throws QueueGapError
   */
  queue(record: RecordScan, rules: RedispatchRules): void {
    this.lastStoreMs = record.storeTimestampMs
    this.lastRecordAt = record.physicalOffset
    this.#firstRecordAt = Math.min(this.#firstRecordAt, record.physicalOffset)
    const transaction = record.sysFlag & TRANSACTION_BITS
    if (transaction === PREPARED || transaction === ROLLED_BACK) return
    const name = this.#topicOf(record)
    if (record.physicalOffset < (rules.deletedTopics.get(name) ?? 0)) return
    const { queueId, queueOffset } = record
    const tagsCode = this.#tagsCodeOf(record, name)
    if (record.isBatch) this.#queues.hasBatches = true
    const isPossible = this.#canHaveQueues && queueId >= 0 && queueId < TOPIC_QUEUES_MAX
    if (!isPossible || rules.misplaced.has(record.physicalOffset)) {
      this.#strays.add(claimedEntryOf(undefined, record, tagsCode))
      return
    }
    const queue = this.#queues.queueAt(this.#queues.topic(name), queueId, record)
    if (this.#properties.find(PRODUCER_MARK) >= 0) this.#onMark?.(queue, queueOffset)
    if (queueOffset > queue.maxOffset && !rules.onJump) queue.appendDamagedEntries(rules.gaps)
    const isNext = this.#strays.isNoneWaiting && queueOffset === queue.maxOffset
    if (isNext || this.#isNextInQueue(queue, claimedEntryOf(queue, record, tagsCode), rules))
      this.#append(queue, record, tagsCode, rules)
    if (isNext) addTime(queue, record)
  }

  /**
   * Checks a record's queue offset. First adds an earlier out-of-sequence record if this one confirms it.
   * @returns whether this record is the next one of the queue
   */
  #isNextInQueue(queue: ConsumeQueue, record: ClaimedEntry, rules: RedispatchRules): boolean {
    const { physicalOffset, queueOffset } = record
    const { offsetBytesMin } = this.#queues
    const before = this.#strays.follow(queue, record, rules.gaps, offsetBytesMin)
    if (before) this.#append(queue, before, before.tagsCode, rules)
    const ahead = queueOffset - queue.maxOffset
    // The queue offset must be damaged if the skipped messages could not fit in the log since the last record.
    const aheadMax = (physicalOffset - Math.max(queue.lastRecordAt, 0)) / offsetBytesMin
    if (ahead > 0 && ahead > aheadMax) this.#strays.add(record)
    else if (ahead !== 0) this.#strays.holdBack(queue, record)
    return ahead === 0
  }

  /** Appends a record's entry to its queue. @throws QueueGapError if earlier entries are missing without explanation */
  #append(
    queue: ConsumeQueue,
    { bytes, count, physicalOffset, queueOffset, storeTimestampMs }: Omit<ClaimedEntry, 'queue' | 'tagsCode'>,
    tagsCode: number,
    { gaps, isWholeLog, onJump }: RedispatchRules,
  ): void {
    const { lastRecordAt, maxOffset, queueId, topic } = queue
    if (queueOffset > maxOffset) {
      if (!onJump?.(queueOffset, physicalOffset, gaps) && !isWholeLog)
        throw new QueueGapError(`${topic}/${queueId} ends at ${maxOffset}, before ${queueOffset}`)
      if (lastRecordAt >= 0)
        this.#strays.addMissingOffsets({
          queue,
          first: maxOffset,
          end: queueOffset,
          from: lastRecordAt,
          to: physicalOffset,
        })
    }
    // If two records claim this queue offset, keep the second and treat the first as having a damaged header.
    const other = queueOffset > 0 && queueOffset < maxOffset ? queue.logEntry(queueOffset) : undefined
    if (
      other?.queueOffset === queueOffset &&
      endOf(other) === maxOffset &&
      other.physicalOffset > this.#firstRecordAt &&
      other.physicalOffset !== physicalOffset &&
      !isInGap(gaps, other)
    )
      this.#strays.add({ queue, storeTimestampMs, ...other }, true)
    queue.appendAgain(queueOffset, physicalOffset, bytes, tagsCode, count)
    queue.lastStoreTimestampMs = storeTimestampMs
    this.#queues.markDirty(queue)
  }

  /**
   * Adds the out-of-sequence records that no later record has confirmed to their queues.
   * @throws QueueGapError
   */
  #appendHeldBack(rules: RedispatchRules): void {
    for (const record of this.#strays.takeHeldBack()) {
      const { physicalOffset, queue, queueOffset } = record
      const end = queue?.maxOffset ?? 0
      const entry = queueOffset < end ? queue?.logEntry(queueOffset) : undefined
      const isThere = entry?.physicalOffset === physicalOffset
      // Skip the record if its queue already has it and later ones, because the queue was restored from the log.
      if (isThere && endOf(record) < end) continue
      const isLast = [record, entry].some((each) => each && endOf(each) === end)
      // The offset is free if it has this record, belongs to a recreated topic, or holds a damaged last record.
      const isFree =
        isThere || this.#isTopicRecreated(record, entry, rules) || (isLast && isInGap(rules.gaps, entry))
      if (!queue || (queueOffset < end && !isFree)) this.#strays.add(record, isLast && this.#isScanned(entry))
      else this.#append(queue, record, record.tagsCode, rules)
    }
  }

  /** Whether a record at queue offset 0 starts a recreated topic. `holder` is the entry that has this offset now. */
  #isTopicRecreated(
    { queueOffset }: ClaimedEntry,
    holder: QueueEntry | undefined,
    rules: RedispatchRules,
  ): boolean {
    return queueOffset === 0 && (!rules.knowsDeletions || this.#isScanned(holder))
  }

  /** Whether the record of an entry is in the scanned part of the log. */
  #isScanned(entry: QueueEntry | undefined): boolean {
    return entry !== undefined && entry.physicalOffset >= this.#firstRecordAt
  }

  /**
   * Fills missing queue offsets with entries that point to damaged records, so that each such record has a queue.
   * @returns the log ranges of misplaced records
   */
  #fillMissingOffsets({ fileBytes, gaps }: RedispatchRules): LogGap[] {
    for (const { queue, ...entry } of this.#strays.placeholderEntries(gaps, fileBytes)) {
      queue.markUnverified(entry.queueOffset)
      this.#queues.writes.repair(queue, entry)
    }
    return this.#strays.found.map(({ bytes, physicalOffset, queue, queueOffset }) => {
      if (queue) this.#queues.discard(queue)
      const reason = queue
        ? `it claims to be offset ${queueOffset} of ${queue.topic}/${queue.queueId}`
        : 'it belongs to another queue than it claims'
      return { from: physicalOffset, end: physicalOffset + bytes, reason, record: undefined }
    })
  }

  /**
   * Adds a damaged record to the queue that it names, if it is the next one there. Otherwise its
   * queue or offset may be damaged: it must not take the place of another message, and the records
   * around it show where it belongs.
   */
  damaged(record: RecordScan, rules: RedispatchRules): void {
    const topic = this.#topicOf(record)
    const queue = this.#canHaveQueues ? this.#queues.existing(topic, record.queueId) : undefined
    if (!queue) return
    if (queue.maxOffset !== record.queueOffset && !this.#strays.isExpected(queue, record.queueOffset)) return
    queue.markUnverified(endOf(record) - 1)
    this.queue(record, rules)
  }

  /**
   * Called after all records. Queues keep the entries of damaged last records.
   * @returns whole records that count as damaged, because they claim a wrong place
   * @throws QueueGapError
   */
  finish(rules: RedispatchRules): LogGap[] {
    this.#appendHeldBack(rules)
    const strays = this.#fillMissingOffsets(rules)
    const gaps = [...rules.gaps, ...strays]
    if (gaps.length > 0)
      for (const queue of this.#queues.open())
        if (queue.appendDamagedEntries(gaps)) this.#queues.markDirty(queue)
    return strays
  }

  /** Log ranges of the records whose queue or queue offset is clearly damaged. Complete once `finish` has run. */
  get disputed(): Range[] {
    return this.#strays.disputed
  }

  /**
   * Adds all records to a queue that begin between two log offsets and are missing at its end.
   * @param range `isWholeLog`: see `queue`. Records of a topic that was deleted since are replaced
   *   by newer ones
   * @returns the number of records added
   */
  complete(
    queue: ConsumeQueue,
    files: FileSequence,
    { from, end, ...given }: Range & Pick<RedispatchRules, 'isWholeLog' | 'onJump'>,
  ): number {
    const before = queue.maxOffset
    const gaps: LogGap[] = []
    const { fileBytes } = files
    const rules = { ...given, deletedTopics: NONE_DELETED, gaps, fileBytes, misplaced: NONE_MISPLACED }
    this.#strays = new Strays()
    const walk = new LogWalk(
      files,
      from,
      skipAllGaps(end, (gap) => gaps.push(gap)),
    )
    while (walk.end < end && walk.next()) {
      const { queueId, queueOffset, topic } = walk.record
      if (queueId !== queue.queueId || queueOffset < before || topic !== queue.topic) continue
      this.queue(walk.record, rules)
    }
    this.#appendHeldBack(rules)
    return queue.maxOffset - before
  }

  /** Loads entries that a queue has dropped back into its memory. */
  reloadEntries(queue: ConsumeQueue, files: FileSequence, range: EntryRange): void {
    // If the topic was deleted and created again, newer records replace older ones with the same offsets.
    queue.tail.extendBack(range.first, this.#entriesIn(queue, files, range))
  }

  *#entriesIn(
    queue: ConsumeQueue,
    files: FileSequence,
    { first, end, from, to }: EntryRange,
  ): Generator<QueueEntry> {
    const walk = new LogWalk(files, Math.max(from, files.firstOffset), skipAllGaps(to))
    while (walk.end < to && walk.next()) {
      const entry =
        endOf(walk.record) > first && endOf(walk.record) <= end && this.entryIn(queue, walk.record)
      if (entry) yield entry
    }
  }

  /** A record's entry in a queue; undefined if the record does not belong to it. */
  entryIn(queue: ConsumeQueue, record: RecordScan): QueueEntry | undefined {
    const transaction = record.sysFlag & TRANSACTION_BITS
    if (record.queueId !== queue.queueId || transaction === PREPARED || transaction === ROLLED_BACK)
      return undefined
    return record.topic === queue.topic ? entryFor(record, this.#tagsCodeOf(record, queue.topic)) : undefined
  }

  /**
   * What a record of another machine's log adds to its queue and to the index. Valid until the next
   * call.
   * @param isDeleted whether its topic was deleted since. Then it belongs to no queue
   */
  copied(record: RecordScan, isDeleted: boolean): CopiedEntry {
    const entry = this.#copied
    entry.queue = undefined
    entry.tagsCode = 0
    entry.keys.count = 0
    const transaction = record.sysFlag & TRANSACTION_BITS
    const name = this.#topicOf(record)
    if (!this.#canHaveQueues || transaction === ROLLED_BACK) return entry
    const topic = this.#queues.topic(name)
    this.#properties.read(record.buffer, record.propertiesAt, record.propertiesEnd)
    entry.keys.collectStored(topic.keyHash, record, this.#properties)
    const { queueId } = record
    if (isDeleted || transaction === PREPARED || queueId < 0 || queueId >= TOPIC_QUEUES_MAX) return entry
    entry.queue = this.#queues.queue(topic, queueId)
    entry.tagsCode = this.#tagsCode.ofRecord(name, this.#properties, record)
    if (this.#properties.find(PRODUCER_MARK) >= 0) this.#onCopiedMark?.(entry.queue, record.queueOffset)
    return entry
  }

  #tagsCodeOf(record: RecordScan, topic: string): number {
    this.#properties.read(record.buffer, record.propertiesAt, record.propertiesEnd)
    return this.#tagsCode.ofRecord(topic, this.#properties, record)
  }

  /** The record's key hashes for the key index. Valid until the next call. */
  keysOf(record: RecordScan): IndexKeys {
    this.#keys.count = 0
    const topic = this.#topicOf(record)
    if (!this.#canHaveQueues || (record.sysFlag & TRANSACTION_BITS) === ROLLED_BACK) return this.#keys
    this.#properties.read(record.buffer, record.propertiesAt, record.propertiesEnd)
    this.#keys.collectStored(this.#queues.topic(topic).keyHash, record, this.#properties)
    return this.#keys
  }

  /** Name of the record's topic. Reuses the string of the previous record if it has the same topic. */
  #topicOf(record: RecordScan): string {
    if (!hasBytes(record.buffer, record.topicAt, record.topicEnd, this.#topic)) {
      this.#topicName = record.topic
      this.#topic = Buffer.from(this.#topicName)
      this.#canHaveQueues = isFolderName(this.#topicName)
    }
    return this.#topicName
  }
}

function claimedEntryOf(
  queue: ConsumeQueue | undefined,
  { bytes, count, physicalOffset, queueOffset, storeTimestampMs }: RecordScan,
  tagsCode: number,
): ClaimedEntry {
  return { queue, queueOffset, count, physicalOffset, bytes, storeTimestampMs, tagsCode }
}

/** Whether `[at, end)` of a buffer has these bytes. For a few bytes faster than `Buffer.compare`. */
function hasBytes(buffer: Buffer, at: number, end: number, bytes: Buffer): boolean {
  if (end - at !== bytes.length) return false
  for (let i = 0; i < bytes.length; i++) if (buffer[at + i] !== bytes[i]) return false
  return true
}

/** Whether an entry's record begins in one of the damaged log ranges. */
function isInGap(gaps: readonly LogGap[], entry: QueueEntry | undefined): boolean {
  return gaps.some(({ from, end }) => entry && entry.physicalOffset >= from && entry.physicalOffset < end)
}

/** Adds a record to its queue's time index, unless the record is damaged and its times may be wrong. */
function addTime(queue: ConsumeQueue, record: RecordScan): void {
  if (record.queueOffset >= queue.entries.unverifiedEnd)
    queue.addTime(record.count, record.bytes, latestMsOf(record), record.storeTimestampMs)
}
