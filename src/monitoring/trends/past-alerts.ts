import type { Alert } from '../../protocol/body/alerts.ts'
import { KEPT_SECONDS } from './resolution.ts'

const COUNT_MAX = 1000

/** The recent alerts, including ended ones, which the alert tables do not keep. */
export class PastAlerts {
  readonly #alerts = new Map<string, Alert>()

  get all(): Alert[] {
    return [...this.#alerts.values()]
  }

  restore(alert: Alert): void {
    this.#alerts.set(keyOf(alert), alert)
  }

  /** Records the open alerts, and marks those that are no longer open as ended at `nowMs`. */
  recordOpenAlerts(open: readonly Alert[], nowMs: number): void {
    const current = new Map(open.slice(0, COUNT_MAX).map((alert) => [keyOf(alert), alert]))
    for (const [key, alert] of current) this.#alerts.set(key, alert)
    for (const [key, alert] of this.#alerts) {
      if (current.has(key)) continue
      const endedMs = alert.endedMs ?? Math.max(nowMs, alert.sinceMs)
      if (this.#alerts.size > COUNT_MAX || endedMs < nowMs - KEPT_SECONDS * 1000) this.#alerts.delete(key)
      else if (alert.endedMs === undefined) this.#alerts.set(key, { ...alert, endedMs })
    }
  }
}

function keyOf({ kind, sinceMs, subject }: Alert): string {
  return `${kind} ${sinceMs} ${subject}`
}
