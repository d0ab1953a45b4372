import { messageOf } from '../../base/errors.ts'
import { clockOffsetText, clockReadingOf, type GroupClock } from '../../base/group-clock.ts'
import type { Logger, Timer } from '../../base/host.ts'
import { JsonFields } from '../../protocol/json/json-fields.ts'

const INTERVAL_MS = 10_000

/** Makes a slave follow its master's clock, so that time does not jump at a promotion (decision 0040). */
export class MasterTime {
  readonly #clock: GroupClock
  readonly #log: Logger
  #timer: Timer | undefined
  #isClockWrong = false
  #isStopped = false

  constructor(clock: GroupClock, log: Logger) {
    this.#clock = clock
    this.#log = log
  }

  /** @param ask requests the master's status, and passes it to `applyStatus` */
  start(ask: () => Promise<unknown> | undefined): void {
    this.#timer = this.#clock.after(INTERVAL_MS, () => {
      this.start(ask)
      ask()?.catch((error) => this.#log.debug({ error: messageOf(error) }, 'the master does not respond'))
    })
  }

  /** Stops following the master's clock. As a master, this broker has no other clock to confirm a time jump. */
  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
    this.#clock.isShared = false
  }

  /**
   * @param status the master's `ReplicationStatus`. Before 0.12.0, it has no time
   * @param fromMs monotonic time of the request
   * @throws MqError badBody
   */
  applyStatus(status: Buffer, fromMs: number): void {
    const clock = this.#clock
    const timeMs = JsonFields.ofBody(status, 'replication status').optionalInteger('timeMs')
    if (timeMs === undefined || this.#isStopped) return
    clock.follow(clockReadingOf(timeMs, { fromMs, toMs: clock.monoMs() }))
    clock.isShared = true
    clock.markSettled()
    const { aheadMs } = clock
    if (aheadMs !== 0 && !this.#isClockWrong)
      this.#log.warn(
        { aheadMs },
        `the clock of this slave is ${clockOffsetText(aheadMs)} its master; using the master's time. Synchronise both clocks (NTP)`,
      )
    this.#isClockWrong = aheadMs !== 0
  }
}
