import { counter, gauge, type Metric, type Samples, singleSample } from '../../../base/metric.ts'
import type { CallStats } from './call-stats.ts'

interface KafkaMetricsSource {
  readonly connectionCount: number
  /** The call statistics. Undefined if the Kafka port is off. */
  readonly notes: CallStats | undefined
}

/** Metrics of the port for Kafka clients. */
export const kafkaMetrics: readonly Metric<KafkaMetricsSource>[] = [
  gauge('ternmq_kafka_connections', 'Connections of Kafka clients', [], ({ connectionCount }) =>
    singleSample(connectionCount),
  ),
  counter('ternmq_kafka_requests_total', 'Requests of Kafka clients', ['kafka_call'], requestSamples),
  counter(
    'ternmq_kafka_errors_total',
    'Responses to Kafka clients that have an error, by the first one',
    ['kafka_call', 'kafka_error'],
    errorSamples,
  ),
]

function* requestSamples({ notes }: KafkaMetricsSource): Samples {
  for (const [call, { count }] of notes?.calls ?? []) yield { labels: { kafka_call: call }, value: count }
}

function* errorSamples({ notes }: KafkaMetricsSource): Samples {
  for (const [call, figures] of notes?.calls ?? [])
    for (const [error, value] of figures.errors)
      yield { labels: { kafka_call: call, kafka_error: error }, value }
}
