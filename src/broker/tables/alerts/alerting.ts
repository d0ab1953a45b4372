import type { AlertList } from '../../../protocol/body/alerts.ts'

/** Figures for the metrics. */
export interface AlertCounts {
  /** Open alerts by kind. */
  readonly open: ReadonlyMap<string, number>
  /** Starts and ends that the webhook has not accepted yet. */
  readonly waiting: number
  readonly failedDeliveries: number
  /** Alerts that have started and ended while the webhook was down, and that were given up. */
  readonly dropped: number
}

/** The alerts of this process, as requests and metrics see them. `server` connects the implementation. */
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
