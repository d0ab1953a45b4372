import type { Clock, Logger, Timer } from '../base/host.ts'
import type { AlertTable } from '../broker/tables/alerts/alert-table.ts'
import { type AlertNotice, type AlertOrigin, firingNoticeOf, resolvedNoticeOf } from './notice.ts'
import type { Webhook } from './webhook.ts'

const RETRY_MS_MIN = 1000
const RETRY_MS_MAX = 300_000

/** The limit, per table, of alerts that have already ended but were never sent to the webhook. */
const UNSENT_ENDED_ALERTS_MAX = 1000

/** How long shutdown waits for a running webhook request. If it does not finish, the next start resends the notices. */
const STOP_WAIT_MS = 500

interface OutboxParts {
  readonly clock: Clock
  readonly log: Logger
  readonly origin: AlertOrigin
  readonly webhook: Webhook
  /** Returns the alert tables that this broker may write in its current role. */
  readonly tables: () => readonly AlertTable[]
  /** Whether Raft has committed a table's alerts, so that after a failover no other broker would send them again. */
  readonly isCommitted: (table: AlertTable) => boolean
}

/** A notification that waits for delivery to the webhook, with the alert that it belongs to. */
interface PendingNotice {
  readonly table: AlertTable
  readonly number: number
  readonly notice: AlertNotice
}

/**
 * Delivers pending notices to the webhook, one request at a time. The alert tables are the queue, so delivery resumes
 * after a restart or failover. The notices of each problem are sent in order.
 */
export class Outbox {
  droppedCount = 0
  readonly #parts: OutboxParts
  #sending: Promise<void> | undefined
  /** The notices in the running webhook request. */
  #batch: readonly PendingNotice[] = []
  #retryTimer: Timer | undefined
  #failureCount = 0
  #isStopped = false

  constructor(parts: OutboxParts) {
    this.#parts = parts
  }

  /** The number of notices that wait for delivery. */
  get count(): number {
    let count = 0
    for (const table of this.#parts.tables())
      for (const { end, isSent } of table.all.values()) count += Number(!isSent) + Number(end !== undefined)
    return count
  }

  /** Starts a delivery if none is running or scheduled. Call this after an alert table has changed. */
  startDelivery(): void {
    if (this.#isStopped) return
    for (const table of this.#parts.tables()) this.#dropExcessAlerts(table)
    if (this.#sending || this.#retryTimer) return
    this.#batch = this.#nextBatch()
    if (this.#batch.length > 0) this.#sending = this.#send()
  }

  async stop(): Promise<void> {
    const { clock, webhook } = this.#parts
    this.#isStopped = true
    this.#retryTimer?.cancel()
    const timer = clock.after(STOP_WAIT_MS, () => webhook.abort())
    await this.#sending
    timer.cancel()
    webhook.abort()
  }

  /**
   * Drops the oldest unsent alerts that have ended. Open alerts stay, so the receiver still learns of current problems.
   */
  #dropExcessAlerts(table: AlertTable): void {
    const underWay = new Set(this.#batch.filter((each) => each.table === table).map(({ number }) => number))
    const untold = [...table.all].filter(
      ([number, { end, isSent }]) => end && !isSent && !underWay.has(number),
    )
    const dropped = untold.slice(0, Math.max(untold.length - UNSENT_ENDED_ALERTS_MAX, 0))
    if (dropped.length === 0) return
    for (const [number] of dropped) table.delete(number)
    this.droppedCount += dropped.length
    this.#parts.log.warn(
      { count: dropped.length },
      'too many alerts wait for the webhook; dropped ended ones',
    )
  }

  #nextBatch(): PendingNotice[] {
    const { isCommitted, origin, tables, webhook } = this.#parts
    const batch: PendingNotice[] = []
    for (const table of tables().filter(isCommitted))
      for (const [number, alert] of table.all)
        for (const notice of [
          alert.isSent ? undefined : firingNoticeOf(alert, origin),
          resolvedNoticeOf(alert, origin),
        ])
          if (notice && batch.push({ table, number, notice }) === webhook.batchMax) return batch
    return batch
  }

  async #send(): Promise<void> {
    const batch = this.#batch
    const failure = await this.#parts.webhook.send(batch.map(({ notice }) => notice))
    this.#sending = undefined
    this.#batch = []
    if (failure === undefined) this.#markDelivered(batch)
    else if (!this.#isStopped) this.#scheduleRetry(failure)
  }

  #markDelivered(batch: readonly PendingNotice[]): void {
    const { log, tables } = this.#parts
    const changeable = tables()
    for (const { notice, number, table } of batch) {
      const alert = changeable.includes(table) ? table.all.get(number) : undefined
      if (alert && notice.status === 'firing') table.set(number, { ...alert, isSent: true })
      else if (alert) table.delete(number)
    }
    if (this.#failureCount > 0) log.info({ failures: this.#failureCount }, 'the webhook accepts alerts again')
    this.#failureCount = 0
    this.startDelivery()
  }

  #scheduleRetry(failure: string): void {
    const { clock, log, webhook } = this.#parts
    if (this.#failureCount === 0) log.warn({ failure }, 'could not deliver alerts to the webhook; retrying')
    const backoffMs = Math.min(RETRY_MS_MIN * 2 ** this.#failureCount++, RETRY_MS_MAX)
    this.#retryTimer = clock.after(Math.max(backoffMs, webhook.pauseMs), () => {
      this.#retryTimer = undefined
      this.startDelivery()
    })
  }
}
