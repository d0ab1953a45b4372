import type { Logger } from '../../../base/host.ts'
import { PropertyScan } from '../../../protocol/message/property-scan.ts'
import type { StoreClock } from '../../../store/append/store-clock.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import { FoundRecords } from '../../../store/read/found-records.ts'
import type { MessageReader } from '../../../store/read/message-reader.ts'
import type { BrokerCounters } from '../../topics/stats/broker-counters.ts'
import type { TimerEntry } from './index/timer-entry.ts'
import type { TimerCountChange } from './timer-counts.ts'
import { timerCountChangeOf, timerEntryOf } from './timer-message.ts'

/** Maximum number of messages read per turn, and of their bytes. The first message is always read. */
const TURN_COUNT_MAX = 512
const TURN_BYTES_MAX = 1024 * 1024

/** Reads new messages of the timer topic, in order. */
export class TimerTopicReader {
  readonly #store: MessageStore
  readonly #log: Logger
  readonly #counters: BrokerCounters
  readonly #queue: ConsumeQueue
  readonly #reader: MessageReader
  readonly #time: StoreClock
  readonly #rollWindowMs: () => number
  readonly #found = new FoundRecords()
  readonly #properties = new PropertyScan()
  /** Queue offset of the next message. */
  #nextQueueOffset: number
  /** Store time of the last message that was read. */
  #readUntilMs = 0
  /** Whether the next read is limited to one record, because the last one found a damaged record. */
  #readsSingleRecord = false
  /** Whether the next record is damaged, and must be repaired before the next read. */
  #needsRepair = false

  constructor(parts: {
    store: MessageStore
    log: Logger
    counters: BrokerCounters
    queue: ConsumeQueue
    next: number
    rollWindowMs: () => number
  }) {
    this.#store = parts.store
    this.#log = parts.log
    this.#counters = parts.counters
    this.#queue = parts.queue
    this.#reader = parts.store.makeReader(TURN_COUNT_MAX)
    this.#time = parts.store.time
    this.#rollWindowMs = parts.rollWindowMs
    this.#nextQueueOffset = parts.next
  }

  get next(): number {
    return this.#nextQueueOffset
  }

  /** All messages stored before this time were read; ms since 1970. Infinity if there is nothing left to read. */
  get readUntilMs(): number {
    return this.hasMore ? this.#time.wallMs(this.#readUntilMs) : Number.POSITIVE_INFINITY
  }

  /** Log offset of the next message; undefined if there is nothing left to read. */
  get firstRecordAt(): number | undefined {
    return this.#store.entryAudit.entry(this.#queue, Math.max(this.#nextQueueOffset, this.#queue.localStart))
      ?.physicalOffset
  }

  get hasMore(): boolean {
    return this.#nextQueueOffset < this.#queue.maxOffset
  }

  /**
   * Reads as many messages as are allowed per turn.
   * @param take is called with each timer and its change of the pending counts
   * @returns false if data must be loaded first
   */
  read(take: (entry: TimerEntry, weight: TimerCountChange | undefined) => void): boolean {
    this.#nextQueueOffset = Math.max(this.#nextQueueOffset, this.#queue.localStart)
    if (!this.hasMore) return true
    const request = {
      queueOffset: this.#nextQueueOffset,
      countMax: this.#readsSingleRecord ? 1 : TURN_COUNT_MAX,
      bytesMax: TURN_BYTES_MAX,
      filter: undefined,
    }
    const status = this.#reader.read(this.#queue, request)
    if (status === 'loading') return false
    if (status === 'FOUND' && !this.#takeFound(take)) return this.#handleDamaged()
    this.#readsSingleRecord = false
    this.#nextQueueOffset = Math.max(this.#nextQueueOffset, this.#reader.nextBeginOffset)
    return true
  }

  /** Loads the next timer records from the disk. @throws the disk's error */
  async load(): Promise<void> {
    if (!this.#needsRepair) return this.#reader.load()
    this.#needsRepair = false
    return this.#store.repair(this.#queue, this.#nextQueueOffset)
  }

  /** Passes the timers that were read to `take`. @returns false if a record cannot be read */
  #takeFound(take: (entry: TimerEntry, weight: TimerCountChange | undefined) => void): boolean {
    const found = this.#found
    const { record } = found
    found.copy(this.#reader.slices, this.#queue, this.#nextQueueOffset)
    let kind = found.next()
    for (; kind === 'message'; kind = found.next()) {
      this.#properties.read(record.buffer, record.propertiesAt, record.propertiesEnd)
      const entry = timerEntryOf(record, this.#properties, this.#time, this.#rollWindowMs())
      if (entry) take(entry, timerCountChangeOf(this.#properties, record.physicalOffset))
      else this.#skipUndeliverable({ queueOffset: record.queueOffset, reason: 'the message has no due time' })
      this.#nextQueueOffset = record.queueOffset + 1
      this.#readUntilMs = record.storeTimestampMs
    }
    return kind === 'end'
  }

  /**
   * Handles an unreadable record. Its stored offset cannot be trusted, so it is reread alone before it is skipped.
   * @returns false if it must be repaired first
   */
  #handleDamaged(): boolean {
    if (!this.#readsSingleRecord) this.#readsSingleRecord = true
    else if (this.#store.isRecordLost(this.#queue, this.#nextQueueOffset)) {
      this.#counters.skipped++
      this.#nextQueueOffset++
      this.#readsSingleRecord = false
    } else this.#needsRepair = true
    return !this.#needsRepair
  }

  /** Skips a message that can never be delivered, so that it does not block the following ones. */
  #skipUndeliverable(what: { readonly queueOffset: number; readonly reason: string }): void {
    this.#counters.skipped++
    this.#log.error(what, 'cannot deliver a timer message; skipping it')
  }
}
