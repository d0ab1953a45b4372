import type { AlertList } from '../../../protocol/body/alerts.ts'

/** Alert counts for the metrics. */
export interface AlertCounts {
  /** Number of open alerts by kind. */
  readonly open: ReadonlyMap<string, number>
  /** Number of alert start and end notifications that the webhook has not accepted yet. */
  readonly waiting: number
  readonly failedDeliveries: number
  /** Number of alerts that were never sent, because they started and ended while the webhook was down. */
  readonly dropped: number
}

/** The alerts of this process, for request handlers and metrics. `server` provides the implementation. */
export interface Alerting {
  readonly counts: AlertCounts
  list(countMax: number): Promise<AlertList>
  /**
   * Logs a test alert, and sends it to the webhook once.
   * @returns why the webhook has not accepted it; undefined if it has
   * @throws MqError invalidParameter without a webhook; busy during another test
   */
  test(): Promise<string | undefined>
}
