import { MqError } from '../../../../../base/errors.ts'
import type { Clock, Logger } from '../../../../../base/host.ts'
import { DeletionMarks } from '../../../../../broker/tables/metadata/deletion-marks.ts'
import type { TopicTable } from '../../../../../broker/tables/metadata/topic-table.ts'
import type { ConsumerOffsets } from '../../../../../broker/topics/offsets/consumer-offsets.ts'
import { propertyOf } from '../../../../../broker/topics/retries/retry-record.ts'
import type { QueueViews } from '../../../../../broker/topics/view/queue-views.ts'
import type { PopRange } from '../../../../../protocol/body/consumer-offsets-body.ts'
import { decodePopAck, decodePopCheckPoint, PopTag } from '../../../../../protocol/body/pop-check-point.ts'
import { PropertyName } from '../../../../../protocol/message/message-properties.ts'
import { RecordScan } from '../../../../../protocol/message/record-scan.ts'
import {
  dlqTopicOf,
  isRetryTopic,
  poppedTopicOf,
  popRetryTopicOf,
  popRetryTopicV2Of,
} from '../../../../../protocol/model/names.ts'
import { ONE_QUEUE } from '../../../../../protocol/model/topic-config.ts'
import type { MessageStore } from '../../../../../store/message-store.ts'
import { storedOffsets } from '../../../../../store/read/stored-offsets.ts'
import type { PopCheckPoint } from './check-point.ts'
import type { InFlight } from './in-flight.ts'
import { LostPops } from './lost-pops.ts'
import type { PopQueue } from './pop-queue.ts'
import type { ReviveLog, ReviveRecord } from './revive-log.ts'

/**
 * If revive log records are missing, recovery also reads this many earlier ones, which may hold an earlier check point
 * of the same message. It also covers the lag of `PopQueue.trimmed`: twice the records kept for old check points, plus
 * those that wait for a sync or a slave.
 */
const LOOK_BACK_RECORDS = 262_144

/** Invisible time of messages whose check points were lost: the default of RocketMQ's clients. */
const LOST_INVISIBLE_MS = 60_000

/** Maximum number of messages per check point. */
const POINT_MESSAGES_MAX = 32

/** Restores, after a restart, which popped messages clients still hold. */
export class PopRecovery {
  readonly #clock: Clock
  readonly #store: MessageStore
  readonly #deletionMarks: DeletionMarks
  readonly #topics: TopicTable
  readonly #views: QueueViews
  readonly #offsets: ConsumerOffsets
  readonly #inFlight: InFlight
  readonly #reviveLog: ReviveLog
  readonly #log: Logger
  readonly #record = new RecordScan()
  readonly #originalRecord = new RecordScan()

  constructor(parts: {
    clock: Clock
    store: MessageStore
    topics: TopicTable
    views: QueueViews
    offsets: ConsumerOffsets
    inFlight: InFlight
    reviveLog: ReviveLog
    log: Logger
  }) {
    this.#clock = parts.clock
    this.#store = parts.store
    this.#deletionMarks = new DeletionMarks(parts.store)
    this.#topics = parts.topics
    this.#views = parts.views
    this.#offsets = parts.offsets
    this.#inFlight = parts.inFlight
    this.#reviveLog = parts.reviveLog
    this.#log = parts.log
  }

  /**
   * Reads the revive log from an offset on. If check points are missing because records are damaged
   * or lost, their messages are assumed to be held.
   */
  run(from: number): void {
    let { count, lost } = this.#readLog(from)
    if (!lost.isNothingLost) ({ count, lost } = this.#readLog(Math.max(from - LOOK_BACK_RECORDS, 0)))
    const withoutCheckPoint = this.#holdLost(lost)
    const copied = this.#settleCopied()
    for (const [queue] of this.#poppedQueues()) queue.trimmed(from, this.#reviveLog.existing?.maxOffset ?? 0)
    if (count === 0 && withoutCheckPoint === 0) return
    const held = this.#inFlight.points().size
    this.#log.info(
      { records: count, held, copied, withoutCheckPoint },
      'restored the check points of popped messages',
    )
  }

  /** @returns the number of records, and the popped messages without a check point */
  #readLog(from: number): { count: number; lost: LostPops } {
    const lost = new LostPops()
    for (const [queue, range] of this.#poppedQueues()) {
      lost.watch(queue, range, this.#views.at(queue)?.start ?? 0)
    }
    // Start at `from`, not at the queue's first record, so that damaged records at the start count as a gap.
    let next = from
    let count = 0
    for (const record of this.#reviveLog.records(from)) {
      if (record.reviveOffset > next) lost.addGap()
      next = record.reviveOffset + 1
      if (!this.#apply(record, lost)) lost.addGap()
      count++
    }
    if (next < (this.#reviveLog.existing?.maxOffset ?? 0)) lost.addGap()
    return { count, lost }
  }

  /** @returns false if the record is invalid */
  #apply(record: ReviveRecord, lost: LostPops): boolean {
    try {
      if (record.tag === PopTag.CHECK_POINT) this.#applyPoint(record, lost)
      else if (record.tag === PopTag.ACK || record.tag === PopTag.BATCH_ACK) this.#applyAck(record, lost)
      else throw new MqError('badBody', `tag ${record.tag}`)
      return true
    } catch (error) {
      if (!(error instanceof MqError)) throw error
      const { reviveOffset } = record
      this.#log.error({ reviveOffset, reason: error.message }, 'skipped an invalid record of the revive log')
      return false
    }
  }

  #applyPoint({ body, reviveOffset }: ReviveRecord, lost: LostPops): void {
    const { group, topic, queueId, ...given } = decodePopCheckPoint(body)
    const offsets = this.#offsets.find(group, topic)
    if (!offsets || this.#isObsolete(group, topic, reviveOffset)) return
    const queue = this.#inFlight.queue(offsets, queueId)
    const point = this.#inFlight.restore(queue, given, reviveOffset)
    const aheadMs = given.popTimeMs - this.#clock.nowMs()
    // A pop time in the future means that the clock was set back, which must not prolong the invisible time. A renewal
    // has already subtracted that change, but shows it only by a negative invisible time; otherwise the change is
    // subtracted twice, and the message is redelivered early.
    if (point && aheadMs > 0 && given.invisibleMs >= 0) {
      point.clockSetByMs = -aheadMs
      this.#inFlight.postpone(point, point.dueMs)
    }
    lost.popped(queue, given.startOffset, given.queueOffsets)
  }

  /**
   * Whether a record's group or topic was deleted after it, or has skipped its retries. Such a record must not hide a
   * lost check point, because a new group or topic of that name reuses the offsets.
   */
  #isObsolete(group: string, topic: string, reviveOffset: number): boolean {
    const ofPair = this.#deletionMarks.obsoleteBefore({ group, topic: poppedTopicOf(group, topic) })
    const mark = Math.max(
      ofPair,
      this.#deletionMarks.ofTopic(topic),
      this.#deletionMarks.ofPops(group, topic),
    )
    return mark > 0 && (this.#reviveLog.existing?.entrySync(reviveOffset)?.physicalOffset ?? mark) < mark
  }

  #applyAck({ body, reviveOffset }: ReviveRecord, lost: LostPops): void {
    const { group, popTimeMs, queueId, queueOffsets, topic } = decodePopAck(body)
    const offsets = this.#offsets.find(group, topic)
    if (!offsets || this.#isObsolete(group, topic, reviveOffset)) return
    const queue = this.#inFlight.queue(offsets, queueId)
    for (const offset of queueOffsets) this.#inFlight.restoreSettled(queue, offset, popTimeMs)
    lost.settled(queue, queueOffsets)
  }

  /** Yields the queues in which groups may have held messages when the broker stopped. */
  *#poppedQueues(): Generator<[queue: PopQueue, range: PopRange]> {
    for (const offsets of this.#offsets.all()) {
      if (!offsets.popRanges) continue
      for (const [queueId, range] of offsets.popRanges) yield [this.#inFlight.queue(offsets, queueId), range]
    }
  }

  /** Makes messages with lost check points invisible again. @returns their number */
  #holdLost(lost: LostPops): number {
    let count = 0
    for (const [queue, ranges] of lost.all()) {
      const queueOffsets = ranges.flatMap((range) => [...storedOffsets(this.#store.segments, queue, range)])
      count += queueOffsets.length
      for (let at = 0; at < queueOffsets.length; at += POINT_MESSAGES_MAX)
        this.#makeInvisible(queue, queueOffsets.slice(at, at + POINT_MESSAGES_MAX))
    }
    return count
  }

  #makeInvisible(queue: PopQueue, queueOffsets: readonly number[]): void {
    const [startOffset = 0] = queueOffsets
    const times = { popTimeMs: this.#clock.nowMs(), invisibleMs: LOST_INVISIBLE_MS }
    const point = this.#inFlight.restore(queue, { startOffset, queueOffsets, ...times }, -1)
    if (!point) return
    try {
      this.#reviveLog.putLost(point, (isStored, reviveOffset) => {
        if (isStored) this.#inFlight.moved(point, reviveOffset)
      })
    } catch (error) {
      // Not fatal: the messages are held in memory anyway, and the next start detects them again.
      if (!(error instanceof MqError)) throw error
      this.#log.warn(
        { group: queue.group, topic: queue.topic, reason: error.message },
        'cannot store a check point',
      )
    }
  }

  /**
   * Settles messages that were copied to a retry topic without a record in the revive log. A copy
   * and its record are written in the same turn, but a kill can cut that write: the copy is then
   * stored without its record, and maybe with later records of the revive log after it. Without
   * this step these messages would be delivered twice.
   */
  #settleCopied(): number {
    let count = 0
    let oldest = Number.POSITIVE_INFINITY
    const topicsByGroup = new Map<string, Set<string>>()
    for (const point of this.#inFlight.points()) {
      const { group, topic } = point
      oldest = Math.min(oldest, this.#logOffsetOf(point))
      const topics = topicsByGroup.get(group) ?? new Set([dlqTopicOf(group)])
      topicsByGroup.set(group, topics)
      const origin = poppedTopicOf(group, topic)
      if (isRetryTopic(origin)) topics.add(topic)
      else topics.add(popRetryTopicOf(group, origin)).add(popRetryTopicV2Of(group, origin))
    }
    for (const [group, topics] of topicsByGroup)
      for (const topic of topics) count += this.#settleCopiedTo(topic, group, oldest)
    return count
  }

  /** @param oldest commit log offset of the oldest open check point; copies of its messages are stored after it */
  #settleCopiedTo(topic: string, group: string, oldest: number): number {
    const queue = this.#store.queues.existing(topic, 0)
    const remoteEnd = queue ? this.#store.sealed.remoteEnd(queue) : 0
    let count = 0
    for (let offset = (queue?.maxOffset ?? 0) - 1; queue && offset >= remoteEnd; offset--) {
      const entry = this.#store.entryAudit.entry(queue, offset)
      if (!entry || entry.physicalOffset < oldest) break
      const point = this.#originOf(entry.physicalOffset, group)
      // A copy stored before the check point belongs to an earlier pop of the same message.
      if (!point || entry.physicalOffset < this.#logOffsetOf(point)) continue
      const { queueOffset } = this.#originalRecord
      point.settle(queueOffset)
      this.#reviveLog.settle(point, queueOffset, (isStored) => {
        if (isStored) this.#inFlight.settled(point, queueOffset)
      })
      count++
    }
    // Create the topic if needed: its first copy can reach the log before the topic reaches the journal.
    if (count > 0) this.#topics.ensure(topic, ONE_QUEUE)
    return count
  }

  /** Returns a check point's commit log offset. For a lost check point, returns that of its first message instead. */
  #logOffsetOf({ queueId, reviveOffset, startOffset, topic }: PopCheckPoint): number {
    const queue = reviveOffset < 0 ? this.#store.queues.existing(topic, queueId) : this.#reviveLog.existing
    const offset = reviveOffset < 0 ? startOffset : reviveOffset
    const remote = queue && this.#store.sealed.remoteRun(queue, offset)
    return remote?.firstPosition ?? queue?.entrySync(offset)?.physicalOffset ?? 0
  }

  /**
   * Returns the check point of the message that the record at this offset is a copy of. Reads the original record into
   * `#originalRecord`.
   */
  #originOf(physicalOffset: number, group: string): PopCheckPoint | undefined {
    if (!this.#read(this.#record, physicalOffset)) return undefined
    // Check the group, because two groups can hold the same record of a shared retry topic.
    const isRetry = isRetryTopic(this.#record.topic)
    if (isRetry && (propertyOf(this.#record, PropertyName.TERN_RETRY_GROUP) ?? group) !== group)
      return undefined
    const originOffset = this.#record.preparedTransactionOffset - 1
    if (originOffset < 0 || !this.#read(this.#originalRecord, originOffset)) return undefined
    const { queueId, queueOffset, topic } = this.#originalRecord
    return this.#inFlight.openCheckPointOf(this.#offsets.find(group, topic), queueId, queueOffset)
  }

  #read(scan: RecordScan, physicalOffset: number): boolean {
    const bytes = this.#store.localRecordAt(physicalOffset)
    return bytes !== undefined && scan.read(bytes, 0, bytes.length, physicalOffset) === 'message'
  }
}
