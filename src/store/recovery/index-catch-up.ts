import { messageOf } from '../../base/errors.ts'
import type { Clock, Logger, Timer } from '../../base/host.ts'
import { waitUntil } from '../../base/wait-until.ts'
import type { CommitLog } from '../commit-log/commit-log.ts'
import type { LogDamage } from '../commit-log/log-damage.ts'
import { strictWalk } from '../damage/strict-walk.ts'
import type { Redispatch } from '../dispatch/redispatch.ts'
import type { IndexService } from '../index/index-service.ts'

/** How often to check whether the index has stopped. */
const CHECK_INTERVAL_MS = 2000

/** Number of records indexed in one step. The index then pauses for `PAUSE_MS`, so that other work can run. */
const RECORDS_PER_SLICE = 2000
const PAUSE_MS = 5

/** Adds missing messages to an index that was stopped by a disk error. Works in the background, in small steps. */
export class IndexCatchUp {
  readonly #index: IndexService
  readonly #damage: LogDamage
  readonly #commitLog: CommitLog
  readonly #redispatch: Redispatch
  readonly #confirmedEnd: () => number
  readonly #clock: Clock
  readonly #log: Logger
  #timer: Timer | undefined
  /** Log offset at which indexing continues; undefined until the stopped index has been reopened. */
  #nextLogOffset: number | undefined
  /** Records before this offset were in the index when it was reopened. */
  #indexedEnd = 0

  constructor(parts: {
    index: IndexService
    damage: LogDamage
    commitLog: CommitLog
    redispatch: Redispatch
    confirmedEnd: () => number
    clock: Clock
    log: Logger
  }) {
    this.#index = parts.index
    this.#damage = parts.damage
    this.#commitLog = parts.commitLog
    this.#redispatch = parts.redispatch
    this.#confirmedEnd = parts.confirmedEnd
    this.#clock = parts.clock
    this.#log = parts.log
  }

  start(): void {
    this.#scheduleStep(CHECK_INTERVAL_MS)
  }

  stop(): void {
    this.#timer?.cancel()
    this.#timer = undefined
  }

  /**
   * Indexes the log again from an offset on, because repaired messages may have been skipped. Starts after the repair.
   * @throws as `IndexService.goBackTo`
   */
  async repeatFrom(offset: number): Promise<void> {
    const index = this.#index
    await waitUntil(this.#clock, () => !index.isFlushing, CHECK_INTERVAL_MS)
    const isBefore =
      index.failure !== undefined && this.#nextLogOffset === undefined && index.nextOffset <= offset
    if (!this.#timer || isBefore) return
    this.#nextLogOffset = undefined
    index.goBackTo(offset)
  }

  #scheduleStep(delayMs: number): void {
    this.#timer = this.#clock.after(delayMs, () => {
      this.#scheduleStep(this.#step() ? PAUSE_MS : CHECK_INTERVAL_MS)
    })
  }

  /** Indexes the next records if the index is stopped. @returns whether to continue at once */
  #step(): boolean {
    if (this.#index.failure === undefined || this.#damage.isWaiting) return false
    try {
      this.#nextLogOffset ??= this.#reopenIndex()
      return this.#indexNextRecords(this.#nextLogOffset)
    } catch (error) {
      this.#nextLogOffset = undefined
      this.#log.warn({ error: messageOf(error) }, 'the key index cannot catch up yet; retrying')
      return false
    }
  }

  #reopenIndex(): number {
    this.#index.reopen()
    this.#indexedEnd = this.#index.nextOffset
    return this.#commitLog.files.startOf(this.#indexedEnd)
  }

  #indexNextRecords(from: number): boolean {
    const end = this.#confirmedEnd()
    // Use a new walk each time, because the previous one has buffered an outdated end of the log.
    const walk = strictWalk({ damage: this.#damage, log: this.#commitLog }, from, end)
    let count = 0
    while (walk.end < end && count < RECORDS_PER_SLICE && walk.next()) {
      const { record } = walk
      count++
      if (record.physicalOffset < this.#indexedEnd) continue
      const keys = this.#redispatch.keysOf(record)
      if (keys.count > 0) count += record.count - 1
      this.#index.putAgain(keys.hashes, 0, keys.count, record.physicalOffset, record.storeTimestampMs)
    }
    this.#nextLogOffset = walk.end
    if (count >= RECORDS_PER_SLICE) return true
    if (walk.end < end)
      this.#log.error({ offset: walk.end, reason: walk.reason }, 'the log is damaged at its end')
    this.#nextLogOffset = undefined
    this.#index.recovered()
    this.#log.info({ indexedFrom: this.#indexedEnd, end }, 'the key index has caught up with the log')
    return false
  }
}
