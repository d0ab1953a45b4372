import type { Clock, Logger, Timer } from '../base/host.ts'
import type { AlertTable } from '../broker/tables/alerts/alert-table.ts'
import { endOf, type Notice, type Origin, startOf } from './notice.ts'
import type { Webhook } from './webhook.ts'

const RETRY_MS_MIN = 1000
const RETRY_MS_MAX = 300_000

/** Alerts of a table that have started and ended, and of which the webhook knows nothing. */
const UNTOLD_MAX = 1000

/** How long a stop waits for a response. Without one, the next start sends these notices again. */
const STOP_MS = 500

interface Parts {
  readonly clock: Clock
  readonly log: Logger
  readonly origin: Origin
  readonly webhook: Webhook
  /** The tables that this process may change now. */
  readonly tables: () => readonly AlertTable[]
  /** Whether the changes of a table are safe, so that no other broker would raise its alerts again. */
  readonly isCommitted: (table: AlertTable) => boolean
}

/** A notice, and the alert that it belongs to. */
interface Letter {
  readonly table: AlertTable
  readonly number: number
  readonly notice: Notice
}

/**
 * Delivers what the webhook has not accepted yet, one request at a time. The tables are its queue, so it
 * continues after a restart and at a new master. Their order puts each start before its end, and that before
 * the next start of the same problem.
 */
export class Outbox {
  droppedCount = 0
  readonly #parts: Parts
  #sending: Promise<void> | undefined
  /** The letters of the request that is under way. */
  #batch: readonly Letter[] = []
  #retry: Timer | undefined
  #failures = 0
  #isStopped = false

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Number of notices that wait. */
  get count(): number {
    let count = 0
    for (const table of this.#parts.tables())
      for (const { end, isSent } of table.all.values()) count += Number(!isSent) + Number(end !== undefined)
    return count
  }

  /** Called after changes of the tables. */
  wake(): void {
    if (this.#isStopped) return
    for (const table of this.#parts.tables()) this.#limit(table)
    if (this.#sending || this.#retry) return
    this.#batch = this.#nextBatch()
    if (this.#batch.length > 0) this.#sending = this.#send()
  }

  async stop(): Promise<void> {
    const { clock, webhook } = this.#parts
    this.#isStopped = true
    this.#retry?.cancel()
    const timer = clock.after(STOP_MS, () => webhook.abort())
    await this.#sending
    timer.cancel()
    webhook.abort()
  }

  /** Drops starts together with their ends, so the receiver still learns which problems are open. */
  #limit(table: AlertTable): void {
    const underWay = new Set(this.#batch.filter((each) => each.table === table).map(({ number }) => number))
    const untold = [...table.all].filter(
      ([number, { end, isSent }]) => end && !isSent && !underWay.has(number),
    )
    const dropped = untold.slice(0, Math.max(untold.length - UNTOLD_MAX, 0))
    if (dropped.length === 0) return
    for (const [number] of dropped) table.delete(number)
    this.droppedCount += dropped.length
    this.#parts.log.warn(
      { count: dropped.length },
      'too many alerts wait for the webhook; dropped ended ones',
    )
  }

  #nextBatch(): Letter[] {
    const { isCommitted, origin, tables, webhook } = this.#parts
    const batch: Letter[] = []
    for (const table of tables().filter(isCommitted))
      for (const [number, alert] of table.all)
        for (const notice of [alert.isSent ? undefined : startOf(alert, origin), endOf(alert, origin)])
          if (notice && batch.push({ table, number, notice }) === webhook.batchMax) return batch
    return batch
  }

  async #send(): Promise<void> {
    const batch = this.#batch
    const failure = await this.#parts.webhook.send(batch.map(({ notice }) => notice))
    this.#sending = undefined
    this.#batch = []
    if (failure === undefined) this.#accepted(batch)
    else if (!this.#isStopped) this.#failed(failure)
  }

  #accepted(batch: readonly Letter[]): void {
    const { log, tables } = this.#parts
    const changeable = tables()
    for (const { notice, number, table } of batch) {
      const alert = changeable.includes(table) ? table.all.get(number) : undefined
      if (alert && notice.status === 'firing') table.set(number, { ...alert, isSent: true })
      else if (alert) table.delete(number)
    }
    if (this.#failures > 0) log.info({ failures: this.#failures }, 'the webhook accepts alerts again')
    this.#failures = 0
    this.wake()
  }

  #failed(failure: string): void {
    const { clock, log, webhook } = this.#parts
    if (this.#failures === 0) log.warn({ failure }, 'could not deliver alerts to the webhook; retrying')
    const backoffMs = Math.min(RETRY_MS_MIN * 2 ** this.#failures++, RETRY_MS_MAX)
    this.#retry = clock.after(Math.max(backoffMs, webhook.pauseMs), () => {
      this.#retry = undefined
      this.wake()
    })
  }
}
