import type { RequestCount } from '../base/bucket.ts'
import { counter, gauge, type Metric, singleSample } from '../base/metric.ts'
import type { TierStatus } from '../broker/tables/tier/tier-status.ts'

interface Source {
  readonly tier: TierStatus | undefined
}

/** The metrics of tiered storage. Only a broker with a bucket has series. */
export const tierMetrics: readonly Metric<Source>[] = [
  tierGauge('ternmq_tier_is_owner', '1 if this broker owns the bucket', ({ role }) =>
    Number(role === 'owner'),
  ),
  tierGauge(
    'ternmq_tier_failing',
    '1 if the last attempt to write or follow the bucket has failed',
    ({ problem }) => Number(problem !== undefined),
  ),
  tierGauge(
    'ternmq_tier_upload_lag_seconds',
    'Time since the bucket had all messages',
    ({ lagMs }) => lagMs / 1000,
  ),
  tierGauge(
    'ternmq_tier_upload_lag_bytes',
    'Bytes of the log that the bucket lacks',
    ({ lagBytes }) => lagBytes,
  ),
  tierGauge(
    'ternmq_tier_upload_interval_seconds',
    'Interval of uploads',
    ({ intervalMs }) => intervalMs / 1000,
  ),
  tierGauge(
    'ternmq_tier_history_bytes',
    'Size of the history in the bucket',
    ({ historyBytes }) => historyBytes,
  ),
  tierGauge(
    'ternmq_tier_archive_bytes',
    'Size of the log copy in the bucket',
    ({ archiveBytes }) => archiveBytes,
  ),
  tierGauge(
    'ternmq_tier_damaged_objects',
    'Objects that were found damaged or missing',
    ({ faults }) => faults.length,
  ),
  requestKindCounter('ternmq_tier_requests_total', 'Requests to the bucket, with retries', 'count'),
  requestKindCounter('ternmq_tier_request_failures_total', 'Failed requests to the bucket', 'failures'),
  requestKindCounter(
    'ternmq_tier_transferred_bytes_total',
    'Bytes of objects that were written or read',
    'bytes',
  ),
]

function tierGauge(name: string, help: string, value: (tier: TierStatus) => number): Metric<Source> {
  return gauge(name, help, [], ({ tier }) => (tier ? singleSample(value(tier)) : []))
}

function requestKindCounter(name: string, help: string, field: keyof RequestCount): Metric<Source> {
  return counter(name, help, ['kind'], ({ tier }) =>
    tier
      ? Object.entries(tier.requests).map(([kind, counts]) => ({ labels: { kind }, value: counts[field] }))
      : [],
  )
}
