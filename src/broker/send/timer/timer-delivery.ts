import { MqError } from '../../../base/errors.ts'
import type { Clock, Logger } from '../../../base/host.ts'
import { PropertyName } from '../../../protocol/message/message-properties.ts'
import { PropertyScan } from '../../../protocol/message/property-scan.ts'
import { RecordScan } from '../../../protocol/message/record-scan.ts'
import { SystemTopic } from '../../../protocol/model/names.ts'
import type { AppendWaiter } from '../../../store/append/pending-appends.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import { DeletionMarks } from '../../tables/metadata/deletion-marks.ts'
import type { BrokerCounters } from '../../topics/stats/broker-counters.ts'
import type { BrokerStats } from '../../topics/stats/broker-stats.ts'
import type { CopyChanges, MessageCopier } from '../message-copier.ts'
import { type TimerEntry, TimerKind } from './index/timer-entry.ts'
import { recallKeyOf, recallKeysFor } from './recall-key.ts'
import type { TimerCountChange } from './timer-counts.ts'
import { TIMER_PRECISION_MS, timerCountChangeOf, timerOutMsNow } from './timer-message.ts'

/** Minimum time for which the keys of recalled messages are kept. */
const RECALL_KEY_MS_MIN = 60_000

/** The property of a recall message that names the message to delete. */
const RECALL_PROPERTY = PropertyName.TIMER_DEL_UNIQKEY

/** Handles due timer messages: copies them to their topic, stores them again (rolls them), or applies recalls. */
export class TimerDelivery {
  readonly #store: MessageStore
  readonly #marks: DeletionMarks
  readonly #clock: Clock
  readonly #log: Logger
  readonly #copier: MessageCopier
  readonly #counters: BrokerCounters
  readonly #stats: BrokerStats
  readonly #waiter: AppendWaiter
  readonly #record = new RecordScan()
  readonly #properties = new PropertyScan()
  /** Records that were loaded from disk, by log offset. */
  readonly #loaded = new Map<number, Buffer>()
  /** The pending count change caused by the last `deliver`; undefined if a recall has already counted it. */
  weight: TimerCountChange | undefined
  /** Keys of recalled messages, by their TIMER_OUT_MS. */
  readonly #recalledKeys = new Map<number, Set<string>>()
  /** When the last recall key was added for each due time (TIMER_OUT_MS), in monotonic time. */
  readonly #lastRecallMs = new Map<number, number>()
  /** How much later than its TIMER_OUT_MS a message can be due, because clock jumps shift delayed messages. */
  #lateMsMax = 0

  constructor(parts: {
    store: MessageStore
    clock: Clock
    log: Logger
    copier: MessageCopier
    counters: BrokerCounters
    stats: BrokerStats
    /** Notified of each copy's append outcome, with the copy's token. */
    waiter: AppendWaiter
  }) {
    this.#store = parts.store
    this.#marks = new DeletionMarks(parts.store)
    this.#clock = parts.clock
    this.#log = parts.log
    this.#copier = parts.copier
    this.#counters = parts.counters
    this.#stats = parts.stats
    this.#waiter = parts.waiter
  }

  /** Keys of recalled messages that are not due yet. */
  get deleted(): [number, string[]][] {
    return [...this.#recalledKeys].map(([outMs, keys]) => [outMs, [...keys]])
  }

  isDeleted(outMs: number, key: string): boolean {
    return this.#recalledKeys.get(outMs)?.has(key) === true
  }

  /** Restores the keys of recalled messages from a snapshot. */
  restoreDeleted(deleted: Iterable<readonly [number, readonly string[]]>): void {
    for (const [outMs, keys] of deleted) for (const key of keys) this.#addRecalledKey(outMs, key)
  }

  clockSet(byMs: number): void {
    this.#lateMsMax += Math.abs(byMs)
  }

  /** Whether the message can be delivered without reading from disk. */
  isInMemory({ physicalOffset, bytes }: TimerEntry): boolean {
    return this.#store.recordInMemory(physicalOffset, bytes) !== undefined || this.#loaded.has(physicalOffset)
  }

  /**
   * Loads messages into memory for `deliver`.
   * @throws the disk's error
   */
  async load(entries: readonly TimerEntry[]): Promise<void> {
    const load = async ({ physicalOffset, bytes }: TimerEntry): Promise<void> => {
      const record = await this.#store.loadRecord(physicalOffset, bytes)
      // Do not cache a damaged record. It is read again when it is due, and may be repaired by then.
      if (record && this.#record.read(record, 0, bytes, physicalOffset) === 'message')
        this.#loaded.set(physicalOffset, record)
    }
    await Promise.all(entries.map(load))
  }

  /**
   * Handles a due message.
   * @returns the log offset of its copy; undefined if there is none to wait for
   * @throws MqError notWritable, busy
   */
  deliver(entry: TimerEntry, token: number): number | undefined {
    const { physicalOffset } = entry
    this.weight = undefined
    const bytes =
      this.#store.recordInMemory(physicalOffset, entry.bytes) ??
      this.#loaded.get(physicalOffset) ??
      this.#store.localRecordAt(physicalOffset)
    const record = this.#record
    const isThere = bytes && record.read(bytes, 0, bytes.length, physicalOffset) === 'message'
    // The record has expired. Files with waiting messages are kept, so another master has delivered it, unless a full
    // disk has deleted it, which `Retention` reports.
    if (!isThere && physicalOffset < this.#store.expiredEnd) return undefined
    if (!isThere) return this.#skipUndeliverable(entry, this.#reportMissing(entry))
    this.#properties.read(record.buffer, record.propertiesAt, record.propertiesEnd)
    if (this.#marks.isWaitingObsolete(physicalOffset, this.#properties)) {
      this.weight = timerCountChangeOf(this.#properties, physicalOffset)
      this.#loaded.delete(physicalOffset)
      return undefined
    }
    const outMs = Number(this.#properties.optionalText(PropertyName.TIMER_OUT_MS))
    if (this.#recordRecall(entry.kind, outMs)) {
      this.#loaded.delete(physicalOffset)
      return undefined
    }
    const changes = entry.kind === TimerKind.ROLL ? this.#rollChanges() : this.#deliverChanges(outMs)
    if (changes === 'deleted') {
      this.#loaded.delete(physicalOffset)
      return undefined
    }
    this.weight = timerCountChangeOf(this.#properties, physicalOffset)
    if (!changes) return this.#skipUndeliverable(entry, 'the message has no destination')
    return this.#copy(entry, changes, token)
  }

  #copy(entry: TimerEntry, changes: CopyChanges, token: number): number | undefined {
    const { physicalOffset } = entry
    const record = this.#record
    try {
      const copyAt = this.#copier.copy(record, changes, this.#waiter, token)
      this.#loaded.delete(physicalOffset)
      if (this.weight) this.#stats.countEvent(this.weight.topic, 'timerOut')
      if (entry.kind !== TimerKind.ROLL)
        this.#stats.delivered(changes.topic.topic, changes.queueId, record.bytes, 'due')
      return copyAt
    } catch (error) {
      if (!(error instanceof MqError) || error.kind !== 'messageIllegal') throw error
      return this.#skipUndeliverable(entry, error.message)
    }
  }

  /**
   * Remembers the key of the message to delete, if this entry is a recall.
   * @returns whether it is a recall
   */
  #recordRecall(kind: TimerEntry['kind'], outMs: number): boolean {
    const isLate = kind === TimerKind.ROLL && outMs < this.#clock.nowMs()
    // Apply an overdue recall now. Storing it again, as after a long downtime, would put it behind its message.
    const isDeletion = kind === TimerKind.DELETE || (isLate && this.#properties.find(RECALL_PROPERTY) >= 0)
    if (!isDeletion) return false
    if (!isLate) this.#dropPastRecalls(outMs)
    this.#addRecalledKey(
      outMs,
      recallKeyOf(
        this.#properties.optionalText(RECALL_PROPERTY) ?? '',
        this.#properties.optionalText(PropertyName.REAL_TOPIC),
      ),
    )
    return true
  }

  /**
   * Drops the recall keys of messages that are done: those due before this time. It keeps the previous second, whose
   * messages may still be due, and recent keys, whose messages may just have been rolled after a downtime.
   */
  #dropPastRecalls(outMs: number): void {
    const monoMs = this.#clock.monoMs()
    for (const [passedMs, deletedMs] of this.#lastRecallMs) {
      if (passedMs >= outMs - TIMER_PRECISION_MS - this.#lateMsMax || monoMs - deletedMs < RECALL_KEY_MS_MIN)
        continue
      this.#recalledKeys.delete(passedMs)
      this.#lastRecallMs.delete(passedMs)
    }
  }

  #addRecalledKey(outMs: number, key: string): void {
    const keys = this.#recalledKeys.get(outMs) ?? new Set<string>()
    this.#recalledKeys.set(outMs, keys.add(key))
    this.#lastRecallMs.set(outMs, this.#clock.monoMs())
  }

  #deliverChanges(outMs: number): CopyChanges | 'deleted' | undefined {
    const topic = this.#properties.optionalText(PropertyName.REAL_TOPIC)
    const queueId = Number(this.#properties.optionalText(PropertyName.REAL_QID) ?? Number.NaN)
    if (topic === undefined || !Number.isInteger(queueId) || queueId < 0) return undefined
    const uniqueKey = this.#properties.optionalText(PropertyName.UNIQ_KEY) ?? ''
    const deleted = this.#recalledKeys.get(outMs)
    if (deleted && isRecalled(deleted, topic, uniqueKey)) return 'deleted'
    return this.#copyChanges(topic, queueId, [])
  }

  #rollChanges(): CopyChanges {
    const times = Number(this.#properties.optionalText(PropertyName.TIMER_ROLL_TIMES) ?? 0) + 1
    const outMs = timerOutMsNow(this.#record, this.#properties, this.#store.time)
    return this.#copyChanges(SystemTopic.TIMER, 0, [
      [PropertyName.TIMER_ROLL_TIMES, String(times)],
      [PropertyName.TIMER_OUT_MS, String(outMs)],
    ])
  }

  /** Describes a timer's copy, with RocketMQ's properties for when it entered and left the index. */
  #copyChanges(topic: string, queueId: number, more: readonly [string, string][]): CopyChanges {
    const { physicalOffset, storeTimestampMs } = this.#record
    const storedMs = this.#store.time.wallMs(storeTimestampMs)
    const enqueuedMs = storedMs - (storedMs % TIMER_PRECISION_MS)
    return {
      topic: this.#store.topic(topic),
      queueId,
      // This reference lets a restart find out that the record was delivered (`forEachCopied`).
      preparedTransactionOffset: physicalOffset + 1,
      transaction: 0,
      set: new Map([
        [PropertyName.TIMER_ENQUEUE_MS, String(enqueuedMs)],
        [PropertyName.TIMER_DEQUEUE_MS, String(this.#clock.nowMs())],
        ...more,
      ]),
    }
  }

  /**
   * Reports a missing record.
   * @returns the reason
   */
  #reportMissing({ queueOffset }: TimerEntry): string {
    const queue = this.#store.queues.existing(SystemTopic.TIMER, 0)
    if (queue) this.#store.reportDamagedRecord(queue, queueOffset, this.#record.reason)
    return 'the record is damaged'
  }

  /** Skips a message that can never be delivered, so that it does not block the following ones. */
  #skipUndeliverable({ queueOffset, physicalOffset }: TimerEntry, reason: string): undefined {
    this.#loaded.delete(physicalOffset)
    this.#counters.skipped++
    this.#log.error({ queueOffset, physicalOffset, reason }, 'cannot deliver a timer message; skipping it')
  }
}

function isRecalled(keys: ReadonlySet<string>, topic: string, uniqueKey: string): boolean {
  return recallKeysFor(topic, uniqueKey).some((key) => keys.has(key))
}
