import { counter, gauge, type Metric, one, type Samples } from '../../base/metric.ts'
import type { Broker } from '../../broker/broker.ts'

interface Source {
  readonly broker: Broker
}

/** Metrics of the port for Kafka clients. */
export const kafkaMetrics: readonly Metric<Source>[] = [
  gauge('ternmq_kafka_connections', 'Connections of Kafka clients', [], ({ broker }) =>
    one(broker.kafkaFigures?.connectionCount ?? 0),
  ),
  counter('ternmq_kafka_requests_total', 'Requests of Kafka clients', ['kafka_call'], requests),
  counter(
    'ternmq_kafka_errors_total',
    'Responses to Kafka clients that have an error, by the first one',
    ['kafka_call', 'kafka_error'],
    errors,
  ),
]

function* requests({ broker }: Source): Samples {
  for (const [call, { count }] of broker.kafkaFigures?.calls ?? [])
    yield { labels: { kafka_call: call }, value: count }
}

function* errors({ broker }: Source): Samples {
  for (const [call, figures] of broker.kafkaFigures?.calls ?? [])
    for (const [error, value] of figures.errors)
      yield { labels: { kafka_call: call, kafka_error: error }, value }
}
