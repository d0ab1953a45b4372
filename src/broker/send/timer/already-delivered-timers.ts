import type { Clock, Disk, Logger } from '../../../base/host.ts'
import { PropertyScan } from '../../../protocol/message/property-scan.ts'
import { RecordScan } from '../../../protocol/message/record-scan.ts'
import { SystemTopic } from '../../../protocol/model/names.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import { readRocketmqProgress } from '../../topics/replication/timer-rocketmq.ts'
import { forEachCopied } from '../copied-records.ts'
import { UnmarkedCopies } from '../unmarked-copies.ts'
import { type TimerEntry, TimerKind } from './index/timer-entry.ts'
import type { TimerIndex } from './index/timer-index.ts'
import type { TimerCountChange, TimerCounts } from './timer-counts.ts'
import { TIMER_PRECISION_MS, timerCountChangeOf } from './timer-message.ts'

interface AlreadyDeliveredParts {
  readonly store: MessageStore
  readonly clock: Clock
  readonly disk: Disk
  readonly log: Logger
  readonly counts: TimerCounts
}

/** The timers delivered after the last snapshot but before this startup. They must not be delivered again. */
export class AlreadyDeliveredTimers {
  readonly #parts: AlreadyDeliveredParts
  /** The timer records delivered after the snapshot, by log offset, with their effect on the pending counts. */
  readonly #deliveredByOffset = new Map<number, TimerCountChange | undefined>()
  /** Timers that RocketMQ delivered after the snapshot. Their copies do not refer to the originals. */
  readonly #unmarked = new UnmarkedCopies()
  #unmarkedEndMs = 0
  readonly #record = new RecordScan()
  readonly #properties = new PropertyScan()
  /** RocketMQ has delivered all timers below the queue offset `#rocketmqEnd` that were due before this time. */
  #rocketmqEndMs = 0
  #rocketmqEnd = 0

  constructor(parts: AlreadyDeliveredParts) {
    this.#parts = parts
  }

  /** Number of timers that this broker has already delivered, and that are not yet removed from the index. */
  get count(): number {
    return this.#deliveredByOffset.size
  }

  get hasUnmarked(): boolean {
    return !this.#unmarked.isEmpty
  }

  /**
   * Reads RocketMQ's progress, for a start without a snapshot.
   * @returns log offset from which on copies must be searched
   */
  readRocketmqPosition(queueEnd: number): number {
    const { disk, store } = this.#parts
    this.#rocketmqEndMs = readRocketmqProgress(disk, store.settings.rootDir) ?? 0
    this.#rocketmqEnd = queueEnd
    // Start one second earlier, because RocketMQ may deliver a message earlier in its second than this broker.
    return this.#rocketmqEndMs > 0 ? store.logOffsetByTime(this.#rocketmqEndMs - TIMER_PRECISION_MS) : 0
  }

  /** Finds the delivered copies of timers in the log, from an offset on. */
  search(from: number): void {
    const visit = ({ physicalOffset }: RecordScan, copied: PropertyScan): void =>
      void this.#deliveredByOffset.set(physicalOffset, timerCountChangeOf(copied, physicalOffset))
    forEachCopied(this.#parts.store, SystemTopic.TIMER, from, visit, this.#unmarked)
    this.#unmarkedEndMs =
      this.#parts.store.time.wallMs(this.#parts.store.lastStoreTimestampMs) + 2 * TIMER_PRECISION_MS
    const count = this.#deliveredByOffset.size
    if (count > 0)
      this.#parts.log.info(
        { count, from },
        'found timer messages that were delivered since the last snapshot',
      )
  }

  /** Whether a timer that is not in the index yet was already delivered. Forgets its copy. */
  claimUnindexed({ dueMs, physicalOffset, queueOffset }: TimerEntry): boolean {
    return (
      this.#deliveredByOffset.delete(physicalOffset) ||
      (queueOffset < this.#rocketmqEnd && dueMs < this.#rocketmqEndMs)
    )
  }

  /** Whether a timer from the index was already delivered. Forgets its copy, and corrects the pending counts. */
  claimIndexed(entry: TimerEntry): boolean {
    const weight = this.#deliveredByOffset.get(entry.physicalOffset)
    if (weight) this.#parts.counts.remove(weight, this.#parts.clock.nowMs())
    return this.#deliveredByOffset.delete(entry.physicalOffset) || this.#wasCopiedByRocketmq(entry)
  }

  /** Called when all timers due before this time were taken from the index. */
  takenUntil(nowMs: number): void {
    if (nowMs > this.#unmarkedEndMs) this.#unmarked.clear()
  }

  /**
   * Removes timers that are not due but already have a copy: they were rolled before a crash, as their files expired.
   */
  async dropFrom(index: TimerIndex, pause: () => Promise<void>): Promise<void> {
    const isCopied = ({ physicalOffset }: TimerEntry): boolean => this.#deliveredByOffset.has(physicalOffset)
    const entries = await index.takeWhere(isCopied, this.#deliveredByOffset.size, pause)
    for (const entry of entries) this.claimIndexed(entry)
    this.#deliveredByOffset.clear()
  }

  #wasCopiedByRocketmq({ dueMs, kind, physicalOffset }: TimerEntry): boolean {
    if (this.#unmarked.isEmpty || dueMs > this.#unmarkedEndMs) return false
    const bytes = this.#parts.store.localRecordAt(physicalOffset)
    const record = this.#record
    if (!bytes || record.read(bytes, 0, bytes.length, physicalOffset) !== 'message') return false
    if (!this.#unmarked.claimCopyOf(record, kind === TimerKind.ROLL)) return false
    this.#properties.read(record.buffer, record.propertiesAt, record.propertiesEnd)
    const weight = timerCountChangeOf(this.#properties, physicalOffset)
    if (weight) this.#parts.counts.remove(weight, this.#parts.clock.nowMs())
    return true
  }
}
