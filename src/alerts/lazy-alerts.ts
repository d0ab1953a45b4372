import { messageOf } from '../base/errors.ts'
import type { Timer } from '../base/host.ts'
import type { AlertCounts, Alerting } from '../broker/tables/alerts/alerting.ts'
import type { AlertList } from '../protocol/body/alerts.ts'
import type { AlertWatch, AlertWatchParts } from './alert-watch.ts'

/** Runs the periodic alert checks, and loads their code on first use. Survives role changes of the broker. */
export class LazyAlerts implements Alerting {
  readonly #parts: AlertWatchParts
  #alertWatch: AlertWatch | undefined
  #timer: Timer | undefined
  /** The last check's error, kept so that only a changed error is logged as a warning. */
  #lastError: string | undefined
  #isStopped = false

  constructor(parts: AlertWatchParts) {
    this.#parts = parts
  }

  get counts(): AlertCounts {
    const broker = this.#parts.broker()
    const tables = broker ? [broker.ownAlerts, ...(broker.role.isSlave ? [] : [broker.alerts])] : []
    const open = new Map<string, number>()
    for (const { kind } of tables.flatMap((table) => table.open)) open.set(kind, (open.get(kind) ?? 0) + 1)
    return { open, waiting: 0, failedDeliveries: 0, dropped: 0, ...this.#alertWatch?.deliveryCounts }
  }

  async list(countMax: number): Promise<AlertList> {
    return (await this.#loadWatch()).list(countMax)
  }

  async test(): Promise<string | undefined> {
    return (await this.#loadWatch()).test()
  }

  /** Schedules the next check. */
  start(): void {
    const { clock, config } = this.#parts
    if (!this.#isStopped) this.#timer = clock.after(config.alertCheckIntervalMs, () => void this.#check())
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    this.#timer?.cancel()
    await this.#alertWatch?.stop()
  }

  async #loadWatch(): Promise<AlertWatch> {
    const { AlertWatch } = await import('./alert-code.ts')
    this.#alertWatch ??= new AlertWatch(this.#parts)
    if (this.#isStopped) await this.#alertWatch.stop()
    return this.#alertWatch
  }

  async #check(): Promise<void> {
    const broker = this.#parts.broker()
    try {
      await (await this.#loadWatch()).check()
      this.#lastError = undefined
    } catch (cause) {
      const error = messageOf(cause)
      // Warn only about a new error, and not if the check failed because its broker was closed.
      const isNews = error !== this.#lastError && !this.#isStopped && this.#parts.broker() === broker
      this.#parts.log[isNews ? 'warn' : 'debug']({ error }, 'could not check for alerts; retrying')
      this.#lastError = error
    }
    this.start()
  }
}
