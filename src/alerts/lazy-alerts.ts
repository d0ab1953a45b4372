import { messageOf } from '../base/errors.ts'
import type { Timer } from '../base/host.ts'
import type { AlertCounts, Alerting } from '../broker/tables/alerts/alerting.ts'
import type { AlertList } from '../protocol/body/alerts.ts'
import type { AlertWatch, WatchParts } from './alert-watch.ts'

/** Runs the checks for alerts, and loads their code for the first one. It outlasts changes of the broker's role. */
export class LazyAlerts implements Alerting {
  readonly #parts: WatchParts
  #watch: AlertWatch | undefined
  #timer: Timer | undefined
  /** Of the last check. It is logged when it changes. */
  #error: string | undefined
  #isStopped = false

  constructor(parts: WatchParts) {
    this.#parts = parts
  }

  get counts(): AlertCounts {
    const broker = this.#parts.broker()
    const tables = broker ? [broker.ownAlerts, ...(broker.role.isSlave ? [] : [broker.alerts])] : []
    const open = new Map<string, number>()
    for (const { kind } of tables.flatMap((table) => table.open)) open.set(kind, (open.get(kind) ?? 0) + 1)
    return { open, waiting: 0, failedDeliveries: 0, dropped: 0, ...this.#watch?.deliveries }
  }

  async list(countMax: number): Promise<AlertList> {
    return (await this.#loaded()).list(countMax)
  }

  async test(): Promise<string | undefined> {
    return (await this.#loaded()).test()
  }

  /** Plans the next check. */
  start(): void {
    const { clock, config } = this.#parts
    if (!this.#isStopped) this.#timer = clock.after(config.alertCheckIntervalMs, () => void this.#check())
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    this.#timer?.cancel()
    await this.#watch?.stop()
  }

  async #loaded(): Promise<AlertWatch> {
    const { AlertWatch } = await import('./alert-code.ts')
    this.#watch ??= new AlertWatch(this.#parts)
    if (this.#isStopped) await this.#watch.stop()
    return this.#watch
  }

  async #check(): Promise<void> {
    const broker = this.#parts.broker()
    try {
      await (await this.#loaded()).check()
      this.#error = undefined
    } catch (cause) {
      const error = messageOf(cause)
      // a broker that is closed during a check makes it fail
      const isNews = error !== this.#error && !this.#isStopped && this.#parts.broker() === broker
      this.#parts.log[isNews ? 'warn' : 'debug']({ error }, 'could not check for alerts; retrying')
      this.#error = error
    }
    this.start()
  }
}
