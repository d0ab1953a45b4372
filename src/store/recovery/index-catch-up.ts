import { messageOf } from '../../base/errors.ts'
import type { Clock, Logger, Timer } from '../../base/host.ts'
import { waitUntil } from '../../base/wait-until.ts'
import type { CommitLog } from '../commit-log/commit-log.ts'
import type { LogDamage } from '../commit-log/log-damage.ts'
import { neededWalk } from '../damage/needed-walk.ts'
import type { Redispatch } from '../dispatch/redispatch.ts'
import type { IndexService } from '../index/index-service.ts'

/** How often to check whether the index has stopped. */
const INTERVAL_MS = 2000

/** Records indexed before other work can run, and length of that pause. */
const RECORDS_PER_SLICE = 2000
const PAUSE_MS = 5

/**
 * Adds missing messages to an index that was stopped by a disk error. Works in the background, in
 * small steps.
 */
export class IndexCatchUp {
  readonly #index: IndexService
  readonly #damage: LogDamage
  readonly #commitLog: CommitLog
  readonly #redispatch: Redispatch
  readonly #confirmedEnd: () => number
  readonly #clock: Clock
  readonly #log: Logger
  #timer: Timer | undefined
  /** Log offset of the next step; undefined while the index is not reopened. */
  #at: number | undefined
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
    this.#arm(INTERVAL_MS)
  }

  stop(): void {
    this.#timer?.cancel()
    this.#timer = undefined
  }

  /**
   * Called for repaired messages that the index may have passed. It waits for the end of the repair.
   * @throws as `IndexService.goBackTo`
   */
  async repeatFrom(offset: number): Promise<void> {
    const index = this.#index
    await waitUntil(this.#clock, () => !index.isFlushing, INTERVAL_MS)
    const isBefore = index.failure !== undefined && this.#at === undefined && index.nextOffset <= offset
    if (!this.#timer || isBefore) return
    this.#at = undefined
    index.goBackTo(offset)
  }

  #arm(delayMs: number): void {
    this.#timer = this.#clock.after(delayMs, () => {
      this.#arm(this.#step() ? PAUSE_MS : INTERVAL_MS)
    })
  }

  /** @returns whether to continue at once */
  #step(): boolean {
    if (this.#index.failure === undefined || this.#damage.isWaiting) return false
    try {
      this.#at ??= this.#begin()
      return this.#slice(this.#at)
    } catch (error) {
      this.#at = undefined
      this.#log.warn({ error: messageOf(error) }, 'the key index cannot catch up yet; retrying')
      return false
    }
  }

  #begin(): number {
    this.#index.reopen()
    this.#indexedEnd = this.#index.nextOffset
    return this.#commitLog.files.startOf(this.#indexedEnd)
  }

  #slice(from: number): boolean {
    const end = this.#confirmedEnd()
    // a new walk each time: the previous one has buffered the end of the log as it was then
    const walk = neededWalk({ damage: this.#damage, log: this.#commitLog }, from, end)
    let count = 0
    while (walk.end < end && count < RECORDS_PER_SLICE && walk.next()) {
      const { record } = walk
      count++
      if (record.physicalOffset < this.#indexedEnd) continue
      const keys = this.#redispatch.keysOf(record)
      if (keys.count > 0) count += record.count - 1
      this.#index.putAgain(keys.hashes, 0, keys.count, record.physicalOffset, record.storeTimestampMs)
    }
    this.#at = walk.end
    if (count >= RECORDS_PER_SLICE) return true
    if (walk.end < end)
      this.#log.error({ offset: walk.end, reason: walk.reason }, 'the log is damaged at its end')
    this.#at = undefined
    this.#index.recovered()
    this.#log.info({ indexedFrom: this.#indexedEnd, end }, 'the key index has caught up with the log')
    return false
  }
}
