import { type Attributes, ValueType } from '@opentelemetry/api'
import type { MetricDescriptor } from '@opentelemetry/sdk-metrics'
import type { Metric, Sample } from '../../base/metric.ts'

/** Matches the metrics whose unit suffix RocketMQ adds only for Prometheus. Their OTLP names have no suffix. */
const APPENDED_UNIT = /^(rocketmq_\w+)_milliseconds$|^(rocketmq_storage_size)_bytes$/

/** Returns a metric's name, unit and type as RocketMQ exports it. RocketMQ's own metrics are all integers. */
export function descriptorOf({ help, name }: Metric<undefined>): MetricDescriptor {
  const [, ofTime, ofSize] = APPENDED_UNIT.exec(name) ?? []
  return {
    name: ofTime ?? ofSize ?? name,
    description: help,
    unit: /_(bytes|seconds|milliseconds)(_total)?$/.exec(name)?.[1] ?? '',
    valueType: name.startsWith('rocketmq_') ? ValueType.INT : ValueType.DOUBLE,
  }
}

/** Converts labels to OTLP attributes. As in RocketMQ, `is_retry` and `is_system` become booleans. */
export function attributesOf(labels: Sample['labels'], shared: Sample['labels']): Attributes {
  const { is_retry, is_system } = labels
  return {
    ...labels,
    ...(is_retry && { is_retry: is_retry === 'true' }),
    ...(is_system && { is_system: is_system === 'true' }),
    ...shared,
  }
}
