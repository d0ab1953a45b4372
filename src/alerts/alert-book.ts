import type { Clock } from '../base/host.ts'
import type { AlertTable } from '../broker/tables/alerts/alert-table.ts'
import type { Alert, AlertEnd, AlertKind } from '../protocol/body/alerts.ts'
import type { IgnoredAlerts } from './ignored-alerts.ts'
import type { Finding, Reading } from './reading.ts'

/** Producers fail during these problems, so they wait for at most `URGENT_MS`. */
const URGENT_KINDS: readonly string[] = [
  'noMaster',
  'refusesMessages',
  'queuesDown',
  'blockedPublishers',
] satisfies AlertKind[]
const URGENT_MS = 10_000

/** Their findings have commands that delete messages, so they must not keep the names of former holders. */
const DISK_KINDS: readonly string[] = ['disk', 'refusesMessages'] satisfies AlertKind[]

/** A problem must be absent for this time before its alert ends, or for `afterMs` if that is less. */
const SOLVED_MS = 60_000

/** What an alert says about its problem. */
export interface AlertRules {
  /** How long a problem must last. */
  readonly afterMs: number
  readonly ignored: IgnoredAlerts
}

/** Decides from readings when alerts start and end, and keeps them in a table. */
export class AlertBook {
  readonly table: AlertTable
  readonly #clock: Clock
  readonly #onChange: (alert: Alert) => void
  /** Numbers of the open alerts, by key. */
  readonly #open = new Map<string, number>()
  /** Monotonic time since which a problem without an alert is present, or one with an alert is absent. */
  readonly #changing = new Map<string, number>()
  /** Keys of those two maps that had a reading since the last `finish`. */
  readonly #read = new Set<string>()

  /** @param onChange called once when an alert starts, and once when it ends */
  constructor(table: AlertTable, clock: Clock, onChange: (alert: Alert) => void) {
    this.table = table
    this.#clock = clock
    this.#onChange = onChange
    for (const [number, alert] of table.all) if (!alert.end) this.#open.set(keyOf(alert), number)
  }

  take(reading: Reading, { afterMs, ignored }: AlertRules): void {
    const { kind, state, subject } = reading
    const key = keyOf(reading)
    const isOpen = this.#open.has(key)
    if (ignored.has(kind, subject) || (state === 'fine' && !isOpen)) {
      this.#end(key, 'ignored')
      return
    }
    this.#read.add(key)
    if (isOpen && state !== 'fine') this.#renew(key, state)
    else if (state === 'fine') {
      if (this.#lastedMs(key) >= Math.min(afterMs, SOLVED_MS)) this.#end(key, 'solved')
    } else if (state !== 'undecided') {
      const lastedMs = this.#lastedMs(key)
      if (lastedMs < (URGENT_KINDS.includes(kind) ? Math.min(afterMs, URGENT_MS) : afterMs)) return
      const sinceMs = this.#clock.nowMs() - Math.round(lastedMs)
      this.#raise(key, { kind, subject, ...state, sinceMs, isSent: false })
    }
  }

  /** Called when all subjects were read. Each step ends the alert of one that had no reading. */
  *finish({ ignored }: AlertRules): Generator<void> {
    for (const key of this.#changing.keys()) if (!this.#read.has(key)) this.#changing.delete(key)
    for (const [key, number] of this.#open) {
      const alert = this.#read.has(key) ? undefined : this.table.all.get(number)
      if (!alert) continue
      this.#end(key, ignored.has(alert.kind, alert.subject) ? 'ignored' : 'gone')
      yield
    }
    this.#read.clear()
  }

  #renew(key: string, state: Finding | 'undecided'): void {
    this.#changing.delete(key)
    const number = this.#open.get(key) ?? 0
    const alert = this.table.all.get(number)
    if (alert && DISK_KINDS.includes(alert.kind) && state !== 'undecided' && state.finding !== alert.finding)
      this.table.set(number, { ...alert, ...state })
  }

  #lastedMs(key: string): number {
    const monoMs = this.#clock.monoMs()
    const sinceMs = this.#changing.get(key) ?? monoMs
    this.#changing.set(key, sinceMs)
    return monoMs - sinceMs
  }

  #raise(key: string, alert: Alert): void {
    this.#changing.delete(key)
    this.#open.set(key, this.table.add(alert))
    this.#onChange(alert)
  }

  /** Also forgets a problem that has no alert yet. */
  #end(key: string, end: AlertEnd): void {
    this.#changing.delete(key)
    const number = this.#open.get(key)
    const alert = number === undefined ? undefined : this.table.all.get(number)
    if (number === undefined || !alert) return
    const ended = { ...alert, end, endedMs: Math.max(this.#clock.nowMs(), alert.sinceMs) }
    this.#open.delete(key)
    this.table.set(number, ended)
    this.#onChange(ended)
  }
}

function keyOf({ kind, subject }: Pick<Alert, 'kind' | 'subject'>): string {
  return `${kind} ${subject}`
}
