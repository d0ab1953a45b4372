import { latestMsOf } from '../../protocol/batch/latest-time.ts'
import { PRODUCER_MARK } from '../../protocol/message/producer-mark.ts'
import { PropertyScan } from '../../protocol/message/property-scan.ts'
import type { RecordScan } from '../../protocol/message/record-scan.ts'
import { TOPIC_QUEUES_MAX } from '../../protocol/model/topic-config.ts'
import { type LogGap, passAll } from '../commit-log/log-gap.ts'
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
import { type Placed, Strays } from './strays.ts'

/** Thrown when a queue lacks entries that the log still has. */
export class QueueGap extends Error {}

/** See `Redispatch.queue`. */
export interface RedispatchRules {
  readonly isWholeLog: boolean
  /** Whether the queue files of deleted topics are gone. The slave of a RocketMQ master learns of deletions late. */
  readonly knowsDeletions?: boolean
  readonly deletedTopics: ReadonlyMap<string, number>
  readonly gaps: readonly LogGap[]
  /** Size of the log's files. */
  readonly fileBytes: number
  /** Offsets of whole records that claim the place of another one. */
  readonly misplaced: ReadonlySet<number>
  /** Called before a queue continues beyond its end. Returns whether damage explains the missing records. */
  readonly onJump?: (queueOffset: number, physicalOffset: number, gaps: readonly LogGap[]) => boolean
}

/** See `MessageStore.onMark`. */
export type MarkListener = (queue: ConsumeQueue, queueOffset: number) => void

/** See `Redispatch.copied`. */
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
  /** Store time and offset of the last record; 0 and -1 before the first. */
  lastStoreMs = 0
  lastRecordAt = -1
  readonly #queues: ConsumeQueueTable
  readonly #tagsCode: TagsCode
  readonly #onMark: MarkListener | undefined
  readonly #onCopiedMark: MarkListener | undefined
  readonly #properties = new PropertyScan()
  readonly #keys = new IndexKeys()
  readonly #copied: CopiedEntry = { queue: undefined, tagsCode: 0, keys: this.#keys }
  #strays = new Strays()
  /** Log offset of the first record that was dispatched. Earlier records were dispatched before. */
  #firstRecordAt = Number.POSITIVE_INFINITY
  #topicName = ''
  #topic = Buffer.alloc(0)
  #canHaveQueues = false

  /** @param parts `onMark` is called by `queue`, `onCopiedMark` by `copied` */
  constructor(parts: {
    queues: ConsumeQueueTable
    tagsCode: TagsCode
    onMark?: MarkListener
    onCopiedMark?: MarkListener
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
   * @throws QueueGap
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
      this.#strays.add(placed(undefined, record, tagsCode))
      return
    }
    const queue = this.#queues.queueAt(this.#queues.topic(name), queueId, record)
    if (this.#properties.find(PRODUCER_MARK) >= 0) this.#onMark?.(queue, queueOffset)
    if (queueOffset > queue.maxOffset && !rules.onJump) queue.keepDamaged(rules.gaps)
    const isNext = this.#strays.isNoneWaiting && queueOffset === queue.maxOffset
    if (isNext || this.#isTurnOf(queue, placed(queue, record, tagsCode), rules))
      this.#append(queue, record, tagsCode, rules)
    if (isNext) addTime(queue, record)
  }

  /**
   * Adds the record that waited for this one to the queue.
   * @returns whether this record is the next one of the queue
   */
  #isTurnOf(queue: ConsumeQueue, record: Placed, rules: RedispatchRules): boolean {
    const { physicalOffset, queueOffset } = record
    const { offsetBytesMin } = this.#queues
    const before = this.#strays.follow(queue, record, rules.gaps, offsetBytesMin)
    if (before) this.#append(queue, before, before.tagsCode, rules)
    const ahead = queueOffset - queue.maxOffset
    // the queue offset is damaged if the log has no room for the missing messages
    const aheadMax = (physicalOffset - Math.max(queue.lastRecordAt, 0)) / offsetBytesMin
    if (ahead > 0 && ahead > aheadMax) this.#strays.add(record)
    else if (ahead !== 0) this.#strays.wait(queue, record)
    return ahead === 0
  }

  /** @throws QueueGap */
  #append(
    queue: ConsumeQueue,
    { bytes, count, physicalOffset, queueOffset, storeTimestampMs }: Omit<Placed, 'queue' | 'tagsCode'>,
    tagsCode: number,
    { gaps, isWholeLog, onJump }: RedispatchRules,
  ): void {
    const { lastRecordAt, maxOffset, queueId, topic } = queue
    if (queueOffset > maxOffset) {
      if (!onJump?.(queueOffset, physicalOffset, gaps) && !isWholeLog)
        throw new QueueGap(`${topic}/${queueId} ends at ${maxOffset}, before ${queueOffset}`)
      if (lastRecordAt >= 0)
        this.#strays.noteHole({
          queue,
          first: maxOffset,
          end: queueOffset,
          from: lastRecordAt,
          to: physicalOffset,
        })
    }
    // two records claim this offset, and the queue continues after the second
    const other = queueOffset > 0 && queueOffset < maxOffset ? queue.logEntry(queueOffset) : undefined
    if (
      other?.queueOffset === queueOffset &&
      endOf(other) === maxOffset &&
      other.physicalOffset > this.#firstRecordAt &&
      other.physicalOffset !== physicalOffset &&
      !isIn(gaps, other)
    )
      this.#strays.add({ queue, storeTimestampMs, ...other }, true)
    queue.appendAgain(queueOffset, physicalOffset, bytes, tagsCode, count)
    queue.lastStoreTimestampMs = storeTimestampMs
    this.#queues.markDirty(queue)
  }

  /**
   * Adds the records that were not followed by others to their queues.
   * @throws QueueGap
   */
  #appendLast(rules: RedispatchRules): void {
    for (const record of this.#strays.takeLast()) {
      const { physicalOffset, queue, queueOffset } = record
      const end = queue?.maxOffset ?? 0
      const entry = queueOffset < end ? queue?.logEntry(queueOffset) : undefined
      const isThere = entry?.physicalOffset === physicalOffset
      // a queue that was completed from the log already has this record and later ones
      if (isThere && endOf(record) < end) continue
      const isLast = [record, entry].some((each) => each && endOf(each) === end)
      // a damaged record is replaced
      const isFree =
        isThere || this.#isCreatedAgain(record, entry, rules) || (isLast && isIn(rules.gaps, entry))
      if (!queue || (queueOffset < end && !isFree)) this.#strays.add(record, isLast && this.#isScanned(entry))
      else this.#append(queue, record, record.tagsCode, rules)
    }
  }

  /** A writer deletes a queue before it begins again. So there, an older `holder` of offset 0 shows the record to be damaged. */
  #isCreatedAgain({ queueOffset }: Placed, holder: QueueEntry | undefined, rules: RedispatchRules): boolean {
    return queueOffset === 0 && (!rules.knowsDeletions || this.#isScanned(holder))
  }

  /** Whether the record of an entry is in the scanned part of the log. */
  #isScanned(entry: QueueEntry | undefined): boolean {
    return entry !== undefined && entry.physicalOffset >= this.#firstRecordAt
  }

  /**
   * Fills missing offsets of queues with entries that point to damaged records, so that these are
   * assigned to a queue.
   * @returns the places of misplaced records
   */
  #settleStrays({ fileBytes, gaps }: RedispatchRules): LogGap[] {
    for (const { queue, ...entry } of this.#strays.fillings(gaps, fileBytes)) {
      queue.doubt(entry.queueOffset)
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
    queue.doubt(endOf(record) - 1)
    this.queue(record, rules)
  }

  /**
   * Called after all records. Queues keep the entries of damaged last records.
   * @returns whole records that count as damaged, because they claim a wrong place
   * @throws QueueGap
   */
  finish(rules: RedispatchRules): LogGap[] {
    this.#appendLast(rules)
    const strays = this.#settleStrays(rules)
    const gaps = [...rules.gaps, ...strays]
    if (gaps.length > 0)
      for (const queue of this.#queues.open()) if (queue.keepDamaged(gaps)) this.#queues.markDirty(queue)
    return strays
  }

  /** See `Strays.disputed`. Complete after `finish`. */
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
      passAll(end, (gap) => gaps.push(gap)),
    )
    while (walk.end < end && walk.next()) {
      const { queueId, queueOffset, topic } = walk.record
      if (queueId !== queue.queueId || queueOffset < before || topic !== queue.topic) continue
      this.queue(walk.record, rules)
    }
    this.#appendLast(rules)
    return queue.maxOffset - before
  }

  /** Loads entries that a queue has dropped back into its memory. */
  recall(queue: ConsumeQueue, files: FileSequence, range: EntryRange): void {
    // if the topic was deleted since, newer records replace older ones
    queue.tail.extendBack(range.first, this.#entriesIn(queue, files, range))
  }

  *#entriesIn(
    queue: ConsumeQueue,
    files: FileSequence,
    { first, end, from, to }: EntryRange,
  ): Generator<QueueEntry> {
    const walk = new LogWalk(files, Math.max(from, files.firstOffset), passAll(to))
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

  /** Keys of the record. Valid until the next call. */
  keysOf(record: RecordScan): IndexKeys {
    this.#keys.count = 0
    const topic = this.#topicOf(record)
    if (!this.#canHaveQueues || (record.sysFlag & TRANSACTION_BITS) === ROLLED_BACK) return this.#keys
    this.#properties.read(record.buffer, record.propertiesAt, record.propertiesEnd)
    this.#keys.collectStored(this.#queues.topic(topic).keyHash, record, this.#properties)
    return this.#keys
  }

  /**
   * Name of the record's topic. Reuses the string of the previous record if it has the same topic.
   */
  #topicOf(record: RecordScan): string {
    if (!hasBytes(record.buffer, record.topicAt, record.topicEnd, this.#topic)) {
      this.#topicName = record.topic
      this.#topic = Buffer.from(this.#topicName)
      this.#canHaveQueues = isFolderName(this.#topicName)
    }
    return this.#topicName
  }
}

function placed(
  queue: ConsumeQueue | undefined,
  { bytes, count, physicalOffset, queueOffset, storeTimestampMs }: RecordScan,
  tagsCode: number,
): Placed {
  return { queue, queueOffset, count, physicalOffset, bytes, storeTimestampMs, tagsCode }
}

/** Whether `[at, end)` of a buffer has these bytes. For a few bytes faster than `Buffer.compare`. */
function hasBytes(buffer: Buffer, at: number, end: number, bytes: Buffer): boolean {
  if (end - at !== bytes.length) return false
  for (let i = 0; i < bytes.length; i++) if (buffer[at + i] !== bytes[i]) return false
  return true
}

/** Whether the record of an entry is damaged. */
function isIn(gaps: readonly LogGap[], entry: QueueEntry | undefined): boolean {
  return gaps.some(({ from, end }) => entry && entry.physicalOffset >= from && entry.physicalOffset < end)
}

/** The times of a damaged record may be wrong. */
function addTime(queue: ConsumeQueue, record: RecordScan): void {
  if (record.queueOffset >= queue.entries.doubtedEnd)
    queue.addTime(record.count, record.bytes, latestMsOf(record), record.storeTimestampMs)
}
