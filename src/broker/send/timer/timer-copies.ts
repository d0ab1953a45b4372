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
import type { TimerCounts, TimerWeight } from './timer-counts.ts'
import { TIMER_PRECISION_MS, timerWeightOf } from './timer-message.ts'

interface Parts {
  readonly store: MessageStore
  readonly clock: Clock
  readonly disk: Disk
  readonly log: Logger
  readonly counts: TimerCounts
}

/** The timers that were delivered before this start, but after the last snapshot. They must not be delivered again. */
export class TimerCopies {
  readonly #parts: Parts
  /**
   * Records that were copied after the snapshot, by log offset, and their changes of the counts.
   */
  readonly #copied = new Map<number, TimerWeight | undefined>()
  /**
   * Copies that RocketMQ made after the snapshot. Their originals are due before `#unmarkedEndMs`.
   */
  readonly #unmarked = new UnmarkedCopies()
  #unmarkedEndMs = 0
  readonly #record = new RecordScan()
  readonly #properties = new PropertyScan()
  /**
   * RocketMQ has delivered all timers in the topic below `#foreignEnd` that were due before this
   * time.
   */
  #foreignEndMs = 0
  #foreignEnd = 0

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Copies of this broker whose timers have not been taken yet. */
  get count(): number {
    return this.#copied.size
  }

  get hasUnmarked(): boolean {
    return !this.#unmarked.isEmpty
  }

  /**
   * Reads RocketMQ's progress, for a start without a snapshot.
   * @returns log offset from which on copies must be searched
   */
  readForeign(queueEnd: number): number {
    const { disk, store } = this.#parts
    this.#foreignEndMs = readRocketmqProgress(disk, store.settings.rootDir) ?? 0
    this.#foreignEnd = queueEnd
    // RocketMQ may have delivered a message earlier in its second than this broker would
    return this.#foreignEndMs > 0 ? store.logOffsetByTime(this.#foreignEndMs - TIMER_PRECISION_MS) : 0
  }

  /** Finds the copies in the log from an offset on. */
  search(from: number): void {
    const visit = ({ physicalOffset }: RecordScan, copied: PropertyScan): void =>
      void this.#copied.set(physicalOffset, timerWeightOf(copied, physicalOffset))
    forEachCopied(this.#parts.store, SystemTopic.TIMER, from, visit, this.#unmarked)
    this.#unmarkedEndMs =
      this.#parts.store.time.wallMs(this.#parts.store.lastStoreTimestampMs) + 2 * TIMER_PRECISION_MS
    const count = this.#copied.size
    if (count > 0)
      this.#parts.log.info(
        { count, from },
        'found timer messages that were delivered since the last snapshot',
      )
  }

  /** Whether a timer that is not in the index yet was delivered. Forgets its copy. */
  takeNew({ dueMs, physicalOffset, queueOffset }: TimerEntry): boolean {
    return (
      this.#copied.delete(physicalOffset) || (queueOffset < this.#foreignEnd && dueMs < this.#foreignEndMs)
    )
  }

  /** Like `takeNew`, for a timer of the index. Corrects the counts. */
  take(entry: TimerEntry): boolean {
    const weight = this.#copied.get(entry.physicalOffset)
    if (weight) this.#parts.counts.remove(weight, this.#parts.clock.nowMs())
    return this.#copied.delete(entry.physicalOffset) || this.#wasCopiedByRocketmq(entry)
  }

  /** Called when all timers before this time were taken. */
  passed(nowMs: number): void {
    if (nowMs > this.#unmarkedEndMs) this.#unmarked.clear()
  }

  /**
   * Removes timers that are not due yet, although a copy of them is in the log: they were stored
   * again before a crash, because their log files expired.
   */
  async dropFrom(index: TimerIndex, pause: () => Promise<void>): Promise<void> {
    const isCopied = ({ physicalOffset }: TimerEntry): boolean => this.#copied.has(physicalOffset)
    const entries = await index.takeWhere(isCopied, this.#copied.size, pause)
    for (const entry of entries) this.take(entry)
    this.#copied.clear()
  }

  #wasCopiedByRocketmq({ dueMs, kind, physicalOffset }: TimerEntry): boolean {
    if (this.#unmarked.isEmpty || dueMs > this.#unmarkedEndMs) return false
    const bytes = this.#parts.store.localRecordAt(physicalOffset)
    const record = this.#record
    if (!bytes || record.read(bytes, 0, bytes.length, physicalOffset) !== 'message') return false
    if (!this.#unmarked.take(record, kind === TimerKind.ROLL)) return false
    this.#properties.read(record.buffer, record.propertiesAt, record.propertiesEnd)
    const weight = timerWeightOf(this.#properties, physicalOffset)
    if (weight) this.#parts.counts.remove(weight, this.#parts.clock.nowMs())
    return true
  }
}
