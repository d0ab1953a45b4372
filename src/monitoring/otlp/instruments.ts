import { type Attributes, ValueType } from '@opentelemetry/api'
import type { MetricDescriptor } from '@opentelemetry/sdk-metrics'
import type { Metric, Sample } from '../../base/metric.ts'

/** RocketMQ's instruments whose unit only its page for Prometheus appends to the name. */
const APPENDED_UNIT = /^(rocketmq_\w+)_milliseconds$|^(rocketmq_storage_size)_bytes$/

/** Returns the name, unit and type of a metric as RocketMQ exports it. All its values are integers. */
export function descriptorOf({ help, name }: Metric<undefined>): MetricDescriptor {
  const [, ofTime, ofSize] = APPENDED_UNIT.exec(name) ?? []
  return {
    name: ofTime ?? ofSize ?? name,
    description: help,
    unit: /_(bytes|seconds|milliseconds)(_total)?$/.exec(name)?.[1] ?? '',
    valueType: name.startsWith('rocketmq_') ? ValueType.INT : ValueType.DOUBLE,
  }
}

/** Two labels are booleans in RocketMQ. */
export function attributesOf(labels: Sample['labels'], shared: Sample['labels']): Attributes {
  const { is_retry, is_system } = labels
  return {
    ...labels,
    ...(is_retry && { is_retry: is_retry === 'true' }),
    ...(is_system && { is_system: is_system === 'true' }),
    ...shared,
  }
}
