import type { Clock } from '../base/host.ts'
import type { AlertTable } from '../broker/tables/alerts/alert-table.ts'
import type { Alert, AlertEnd, AlertKind } from '../protocol/body/alerts.ts'
import type { IgnoredAlerts } from './ignored-alerts.ts'
import type { AlertReading, Finding } from './reading.ts'

/** The kinds of problem that make producers fail. Their alerts are raised after a shorter delay. */
const URGENT_KINDS: readonly string[] = [
  'noMaster',
  'refusesMessages',
  'queuesDown',
  'blockedPublishers',
] satisfies AlertKind[]
const URGENT_RAISE_MS = 10_000

/** The alert kinds whose text is updated while they are open, as it suggests commands for freeing disk space. */
const DISK_KINDS: readonly string[] = ['disk', 'refusesMessages'] satisfies AlertKind[]

/** How long a problem must be absent before its alert ends. Capped by the delay for raising an alert. */
const RESOLVE_AFTER_MS = 60_000

/** The settings that decide whether a problem raises an alert. */
export interface AlertRules {
  /** How long a problem must last before its alert is raised. */
  readonly afterMs: number
  readonly ignored: IgnoredAlerts
}

/** Decides from health readings when alerts start and end, and records the alerts in a table. */
export class AlertTracker {
  readonly table: AlertTable
  readonly #clock: Clock
  readonly #onChange: (alert: Alert) => void
  /** The table ids of the open alerts, by kind and subject. */
  readonly #openAlertIds = new Map<string, number>()
  /** When each problem appeared (if it has no alert yet) or disappeared (if it has one), in monotonic ms. */
  readonly #pendingSinceMs = new Map<string, number>()
  /** The keys of the problems and alerts that the running round of checks has examined. */
  readonly #checkedKeys = new Set<string>()

  /** @param onChange called once when an alert starts, and once when it ends */
  constructor(table: AlertTable, clock: Clock, onChange: (alert: Alert) => void) {
    this.table = table
    this.#clock = clock
    this.#onChange = onChange
    for (const [number, alert] of table.all) if (!alert.end) this.#openAlertIds.set(keyOf(alert), number)
  }

  applyReading(reading: AlertReading, { afterMs, ignored }: AlertRules): void {
    const { kind, state, subject } = reading
    const key = keyOf(reading)
    const isOpen = this.#openAlertIds.has(key)
    if (ignored.has(kind, subject) || (state === 'fine' && !isOpen)) {
      this.#end(key, 'ignored')
      return
    }
    this.#checkedKeys.add(key)
    if (isOpen && state !== 'fine') this.#refreshAlert(key, state)
    else if (state === 'fine') {
      if (this.#pendingForMs(key) >= Math.min(afterMs, RESOLVE_AFTER_MS)) this.#end(key, 'solved')
    } else if (state !== 'undecided') {
      const lastedMs = this.#pendingForMs(key)
      if (lastedMs < (URGENT_KINDS.includes(kind) ? Math.min(afterMs, URGENT_RAISE_MS) : afterMs)) return
      const sinceMs = this.#clock.nowMs() - Math.round(lastedMs)
      this.#raise(key, { kind, subject, ...state, sinceMs, isSent: false })
    }
  }

  /** Completes a round of checks: ends the open alerts whose subject was not examined, and yields after each. */
  *finish({ ignored }: AlertRules): Generator<void> {
    for (const key of this.#pendingSinceMs.keys())
      if (!this.#checkedKeys.has(key)) this.#pendingSinceMs.delete(key)
    for (const [key, number] of this.#openAlertIds) {
      const alert = this.#checkedKeys.has(key) ? undefined : this.table.all.get(number)
      if (!alert) continue
      this.#end(key, ignored.has(alert.kind, alert.subject) ? 'ignored' : 'gone')
      yield
    }
    this.#checkedKeys.clear()
  }

  #refreshAlert(key: string, state: Finding | 'undecided'): void {
    this.#pendingSinceMs.delete(key)
    const number = this.#openAlertIds.get(key) ?? 0
    const alert = this.table.all.get(number)
    if (alert && DISK_KINDS.includes(alert.kind) && state !== 'undecided' && state.finding !== alert.finding)
      this.table.set(number, { ...alert, ...state })
  }

  #pendingForMs(key: string): number {
    const monoMs = this.#clock.monoMs()
    const sinceMs = this.#pendingSinceMs.get(key) ?? monoMs
    this.#pendingSinceMs.set(key, sinceMs)
    return monoMs - sinceMs
  }

  #raise(key: string, alert: Alert): void {
    this.#pendingSinceMs.delete(key)
    this.#openAlertIds.set(key, this.table.add(alert))
    this.#onChange(alert)
  }

  /** Ends an open alert, or forgets a problem that has no alert yet. */
  #end(key: string, end: AlertEnd): void {
    this.#pendingSinceMs.delete(key)
    const number = this.#openAlertIds.get(key)
    const alert = number === undefined ? undefined : this.table.all.get(number)
    if (number === undefined || !alert) return
    const ended = { ...alert, end, endedMs: Math.max(this.#clock.nowMs(), alert.sinceMs) }
    this.#openAlertIds.delete(key)
    this.table.set(number, ended)
    this.#onChange(ended)
  }
}

function keyOf({ kind, subject }: Pick<Alert, 'kind' | 'subject'>): string {
  return `${kind} ${subject}`
}
