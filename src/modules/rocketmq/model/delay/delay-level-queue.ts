import { MqError, messageOf } from '../../../../base/errors.ts'
import type { Clock, Logger, Timer } from '../../../../base/host.ts'
import type { Scope } from '../../../../base/scope.ts'
import type { MessageCopier } from '../../../../broker/send/message-copier.ts'
import { DeletionMarks } from '../../../../broker/tables/metadata/deletion-marks.ts'
import type { BrokerCounters } from '../../../../broker/topics/stats/broker-counters.ts'
import type { BrokerStats } from '../../../../broker/topics/stats/broker-stats.ts'
import { PropertyName } from '../../../../protocol/message/message-properties.ts'
import { PropertyScan } from '../../../../protocol/message/property-scan.ts'
import type { RecordScan } from '../../../../protocol/message/record-scan.ts'
import type { AppendOutcome, AppendWaiter } from '../../../../store/append/pending-appends.ts'
import type { ConsumeQueue } from '../../../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../../../store/message-store.ts'
import { FoundRecords } from '../../../../store/read/found-records.ts'
import type { MessageReader } from '../../../../store/read/message-reader.ts'
import { DelayProgress } from './delay-progress.ts'
import { dueTimesOf, loadDueTimes } from './due-times.ts'

/** Limits on delayed messages that are copied but not stored yet: count and bytes. One message is always allowed. */
const IN_FLIGHT_MAX = 8192
const IN_FLIGHT_BYTES_MAX = 16 * 1024 * 1024

/** Maximum number and bytes of deliveries per event-loop turn, so that other work is not blocked. */
const TURN_COUNT_MAX = 1024
const TURN_BYTES_MAX = 1024 * 1024

/** Milliseconds until a delivery that the log refused is retried. */
const RETRY_INTERVAL_MS = 1000

/**
 * Minimum pause between timer-driven deliveries, so that due messages are delivered in batches. A wake-up per message
 * would cost more than the rest of its delivery. RocketMQ checks every 100 ms.
 */
const DELIVERY_TICK_MS = 12

/**
 * Minimum time between two deliveries when a message arrives. The broker is awake then, so due
 * messages are delivered without a timer.
 */
const ARRIVAL_TICK_MS = 10

/** Longest sleep between checks for due messages, because the timer's clock and the wall clock drift apart. */
const SLEEP_MS_MAX = 1000

/** Delivers the messages of one delay level in due order, by copying each to its real topic. */
export class DelayLevelQueue implements AppendWaiter {
  readonly level: number
  readonly #store: MessageStore
  readonly #deletionMarks: DeletionMarks
  readonly #clock: Clock
  readonly #scope: Scope
  readonly #log: Logger
  readonly #copier: MessageCopier
  readonly #counters: BrokerCounters
  readonly #stats: BrokerStats
  readonly #queue: ConsumeQueue
  readonly #reader: MessageReader
  readonly #onDelivered: (next: number) => void
  readonly #foundRecords = new FoundRecords()
  readonly #properties = new PropertyScan()
  readonly #progress: DelayProgress
  #timer: Timer | undefined
  /** Sizes of the pending copies, by offset modulo `IN_FLIGHT_MAX`, and their sum. Allocated at first use. */
  #bytesInFlight: Int32Array | undefined
  #bytesInFlightSum = 0
  /** Monotonic times of the last delivery and of the next one. */
  #lastDeliveryMs = Number.NEGATIVE_INFINITY
  #nextDeliveryMs = Number.POSITIVE_INFINITY
  /** Milliseconds until the first entry that is not due yet, at the last check; undefined if all are due. */
  #waitMs: number | undefined
  #isLoading = false
  #isBlocked = false
  #willRunAgain = false
  /** Whether the limit of pending copies has been reached. */
  #isAtInFlightLimit = false
  /** Whether the next read is limited to one record, because the previous read found a damaged record. */
  #readsSingleRecord = false

  constructor(parts: {
    store: MessageStore
    clock: Clock
    scope: Scope
    log: Logger
    copier: MessageCopier
    counters: BrokerCounters
    stats: BrokerStats
    level: number
    queue: ConsumeQueue
    next: number
    onDelivered: (next: number) => void
  }) {
    this.level = parts.level
    this.#store = parts.store
    this.#deletionMarks = new DeletionMarks(parts.store)
    this.#clock = parts.clock
    this.#scope = parts.scope
    this.#log = parts.log
    this.#copier = parts.copier
    this.#counters = parts.counters
    this.#stats = parts.stats
    this.#queue = parts.queue
    this.#reader = parts.store.makeReader(TURN_COUNT_MAX)
    this.#onDelivered = parts.onDelivered
    this.#progress = new DelayProgress(parts.next)
  }

  /** Queue offset of the next message to deliver. */
  get next(): number {
    return this.#progress.delivered
  }

  get end(): number {
    return this.#queue.maxOffset
  }

  /** Log offset of the message to deliver next; undefined if there is none. */
  get firstRecordAt(): number | undefined {
    const next = Math.max(this.next, this.#queue.localStart)
    return next < this.end ? this.#store.entryAudit.entry(this.#queue, next)?.physicalOffset : undefined
  }

  /** Called when messages have arrived in this level's queue. Keeps a running timer: it is for an earlier message. */
  arrived(): void {
    if (this.#timer === undefined || this.#clock.monoMs() >= this.#nextDeliveryMs) this.run()
  }

  /** Copies due messages, then sets a timer for the next ones. */
  run(): void {
    if (this.#scope.isClosed || this.#isLoading || this.#isBlocked) return
    this.#timer?.cancel()
    this.#timer = undefined
    try {
      this.#copyDue()
    } catch (error) {
      this.#retryLater(error)
    }
  }

  /** Called when a copy is stored or was refused, in the order of the copies. */
  appended(outcome: AppendOutcome, token: number): void {
    this.#bytesInFlightSum -= this.#bytesInFlight?.[token % IN_FLIGHT_MAX] ?? 0
    if (outcome === 'notWritable') {
      this.#progress.refused(token)
      if (!this.#isBlocked)
        this.#retryLater(new MqError('notWritable', this.#store.refusal ?? 'the log is not writable'))
      return
    }
    this.#progress.stored(token)
    this.#onDelivered(this.#progress.delivered)
    if (this.#isAtInFlightLimit && this.#progress.undeliveredCount <= IN_FLIGHT_MAX / 2) this.#runAgain()
  }

  #copyDue(): void {
    const { localStart, maxOffset } = this.#queue
    // Skip entries before `localStart`: their records have expired and cannot be delivered.
    const progress = this.#progress
    if (progress.next < localStart && progress.skipTo(localStart)) this.#onDelivered(localStart)
    this.#isAtInFlightLimit =
      progress.undeliveredCount >= IN_FLIGHT_MAX || this.#bytesInFlightSum >= IN_FLIGHT_BYTES_MAX
    if (progress.next >= maxOffset || this.#isAtInFlightLimit) return
    const dueCount = this.#dueCount(maxOffset)
    if (dueCount > 0) this.#copyNext(dueCount)
    else if (this.#waitMs !== undefined) this.#sleep(this.#waitMs)
  }

  #copyNext(dueCount: number): void {
    const progress = this.#progress
    const dueEnd = progress.next + dueCount
    const countMax = this.#readsSingleRecord ? 1 : dueCount
    const request = { queueOffset: progress.next, countMax, bytesMax: TURN_BYTES_MAX, filter: undefined }
    const status = this.#reader.read(this.#queue, request)
    if (status === 'loading') this.#load(() => this.#reader.load())
    else if (status === 'FOUND') {
      this.#store.withPriority(this.#store.priorityIfHoldingLog('timer'), () => this.#copyFound(dueEnd))
      if (this.#waitMs !== undefined && progress.next === dueEnd) this.#sleep(this.#waitMs)
      else if (progress.next < this.#queue.maxOffset) this.#runAgain()
    } else if (status === 'NO_MATCHED_MESSAGE') this.#skip(this.#reader.nextBeginOffset)
  }

  /** Skips the queue entries before `end`, because their records are missing from the log. */
  #skip(end: number): void {
    const before = this.#progress.delivered
    while (this.#progress.next < end) this.#progress.skip(this.#progress.next)
    if (this.#progress.delivered > before) this.#onDelivered(this.#progress.delivered)
    this.#runAgain()
  }

  /** Schedules another `run` at the end of this event-loop turn. */
  #runAgain(): void {
    if (this.#willRunAgain) return
    this.#willRunAgain = true
    this.#clock.endOfTurn(() => {
      this.#willRunAgain = false
      this.run()
    })
  }

  /**
   * Returns the number of due entries from the next one on, and sets `#waitMs`. Loads the entries
   * if they are not in memory.
   */
  #dueCount(maxOffset: number): number {
    const { next, undeliveredCount } = this.#progress
    this.#waitMs = undefined
    const times = dueTimesOf(this.#store, this.#queue, next)
    if (!times) {
      this.#load(() => loadDueTimes(this.#store, this.#queue, next))
      return 0
    }
    const room = Math.min(TURN_COUNT_MAX, IN_FLIGHT_MAX - undeliveredCount)
    const count = Math.min(times.count, maxOffset - next, room)
    const { nextStoreTimestampMs, time } = this.#store
    const delayMs = this.#store.delayLevels.delayMs(this.level)
    let due = 0
    while (due < count) {
      const dueMs = times.at(due)
      // Compare with the turn's start time, because copies get that store time and must not look early.
      const waitedMs = time.ageMs(dueMs - delayMs, nextStoreTimestampMs)
      // Wait 1 ms longer, because store times are rounded down to the millisecond. An entry due later than the level's
      // delay allows is due now: it was written with other settings, or before RocketMQ's clock was set back.
      if (waitedMs >= 0 && waitedMs <= delayMs) {
        this.#waitMs = delayMs + 1 - waitedMs
        break
      }
      due++
    }
    return due
  }

  #copyFound(dueEnd: number): void {
    this.#lastDeliveryMs = this.#clock.monoMs()
    const found = this.#foundRecords
    found.copy(this.#reader.slices, this.#queue, this.#progress.next)
    let kind = found.next()
    for (; kind === 'message'; kind = found.next()) {
      // The reader has skipped unreadable records, and returned some that are not due yet.
      if (found.record.queueOffset >= dueEnd) {
        this.#skip(dueEnd)
        break
      }
      this.#copy(found.record)
    }
    if (kind === 'damaged') this.#handleDamaged()
    else this.#readsSingleRecord = false
  }

  /**
   * Handles an unreadable record at the next entry. The position in a damaged record cannot be
   * trusted, so the entry is first read again alone.
   */
  #handleDamaged(): void {
    const { next } = this.#progress
    if (!this.#readsSingleRecord) this.#readsSingleRecord = true
    else if (!this.#store.isRecordLost(this.#queue, next))
      this.#load(() => this.#store.repair(this.#queue, next))
    else {
      this.#counters.skipped++
      this.#skip(next + 1)
      this.#readsSingleRecord = false
    }
  }

  #copy(record: RecordScan): void {
    this.#properties.read(record.buffer, record.propertiesAt, record.propertiesEnd)
    const topic = this.#properties.optionalText(PropertyName.REAL_TOPIC)
    const queueId = Number(this.#properties.optionalText(PropertyName.REAL_QID) ?? Number.NaN)
    if (topic === undefined || !Number.isInteger(queueId) || queueId < 0) {
      this.#skipUndeliverable(record, 'the message has no destination')
      return
    }
    if (this.#deletionMarks.isWaitingObsolete(record.physicalOffset, this.#properties)) {
      if (this.#progress.skip(record.queueOffset)) this.#onDelivered(this.#progress.delivered)
      return
    }
    const changes = {
      topic: this.#store.topic(topic),
      queueId,
      // Point the copy at its original, so that a restart can see that it was delivered (`DelaySchedule`).
      preparedTransactionOffset: record.physicalOffset + 1,
      transaction: 0,
    }
    try {
      this.#copier.copy(record, changes, this, record.queueOffset)
      this.#stats.delivered(topic, queueId, record.bytes)
      this.#stats.countDueDelay(this.level, record.bytes)
      this.#bytesInFlight ??= new Int32Array(IN_FLIGHT_MAX)
      this.#bytesInFlight[record.queueOffset % IN_FLIGHT_MAX] = record.bytes
      this.#bytesInFlightSum += record.bytes
      this.#progress.copied(record.queueOffset)
    } catch (error) {
      if (!(error instanceof MqError) || error.kind !== 'messageIllegal') throw error
      this.#skipUndeliverable(record, error.message)
    }
  }

  /** Skips a message that can never be delivered, so that it does not block later ones (apache/rocketmq#4226). */
  #skipUndeliverable({ queueOffset, physicalOffset }: RecordScan, reason: string): void {
    this.#counters.skipped++
    this.#log.error(
      { delayLevel: this.level, queueOffset, physicalOffset, reason },
      'cannot deliver a delayed message; skipping it',
    )
    if (this.#progress.skip(queueOffset)) this.#onDelivered(this.#progress.delivered)
  }

  #load(load: () => Promise<void>): void {
    this.#isLoading = true
    load().then(
      () => {
        this.#isLoading = false
        this.run()
      },
      (error) => {
        this.#isLoading = false
        this.#retryLater(error)
      },
    )
  }

  #retryLater(error: unknown): void {
    this.#log.warn(
      { delayLevel: this.level, error: messageOf(error) },
      'delivering delayed messages failed; retrying',
    )
    this.#isBlocked = true
    this.#timer?.cancel()
    this.#timer = this.#scope.after(RETRY_INTERVAL_MS, () => {
      this.#isBlocked = false
      this.run()
    })
  }

  #sleep(ms: number): void {
    const monoMs = this.#clock.monoMs()
    this.#nextDeliveryMs = Math.max(monoMs + ms, this.#lastDeliveryMs + ARRIVAL_TICK_MS)
    const tickMs = this.#lastDeliveryMs + DELIVERY_TICK_MS - monoMs
    this.#timer = this.#scope.after(Math.min(Math.max(ms, tickMs), SLEEP_MS_MAX), () => this.run())
  }
}
