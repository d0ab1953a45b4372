import { counter, gauge, type Metric, type Sample, singleSample } from '../base/metric.ts'
import type { Broker } from '../broker/broker.ts'
import type { AlertCounts } from '../broker/tables/alerts/alerting.ts'
import { ALERT_KINDS } from '../protocol/body/alerts.ts'

interface Source {
  readonly broker: Broker
}

/** Metrics of the built-in alerts (docs/tools/alerts.md). */
export const alertMetrics: readonly Metric<Source>[] = [
  gauge('ternmq_alerts_open', 'Open alerts that this broker reports', ['kind'], ({ broker }) => {
    const open = broker.monitors.alerting?.counts.open
    return ALERT_KINDS.map((kind) => ({ labels: { kind }, value: open?.get(kind) ?? 0 }))
  }),
  gauge(
    'ternmq_alert_notices_waiting',
    'Starts and ends of alerts that the webhook has not accepted yet',
    [],
    alertCountSamples('waiting'),
  ),
  gauge(
    'ternmq_certificate_expiry_timestamp_seconds',
    "When the broker's own certificate expires, as a server and as a client of other brokers",
    ['kind'],
    ({ broker }) =>
      (broker.monitors.certificates?.expiryTimes ?? []).map(({ untilMs, use }) => ({
        labels: { kind: use },
        value: untilMs / 1000,
      })),
  ),
  counter(
    'ternmq_alert_deliveries_failed_total',
    'Requests that the webhook for alerts has not accepted',
    [],
    alertCountSamples('failedDeliveries'),
  ),
  counter(
    'ternmq_alerts_dropped_total',
    'Alerts that have started and ended while the webhook was down, and were never sent',
    [],
    alertCountSamples('dropped'),
  ),
]

function alertCountSamples(name: Exclude<keyof AlertCounts, 'open'>): (source: Source) => Sample[] {
  return ({ broker }) => singleSample(broker.monitors.alerting?.counts[name] ?? 0)
}
