import { counter, gauge, type Metric, one, type Samples } from '../../../base/metric.ts'
import type { CallNotes } from './call-notes.ts'

interface Source {
  readonly connectionCount: number
  /** Undefined if the port is off. */
  readonly notes: CallNotes | undefined
}

/** Metrics of the port for Kafka clients. */
export const kafkaMetrics: readonly Metric<Source>[] = [
  gauge('ternmq_kafka_connections', 'Connections of Kafka clients', [], ({ connectionCount }) =>
    one(connectionCount),
  ),
  counter('ternmq_kafka_requests_total', 'Requests of Kafka clients', ['kafka_call'], requests),
  counter(
    'ternmq_kafka_errors_total',
    'Responses to Kafka clients that have an error, by the first one',
    ['kafka_call', 'kafka_error'],
    errors,
  ),
]

function* requests({ notes }: Source): Samples {
  for (const [call, { count }] of notes?.calls ?? []) yield { labels: { kafka_call: call }, value: count }
}

function* errors({ notes }: Source): Samples {
  for (const [call, figures] of notes?.calls ?? [])
    for (const [error, value] of figures.errors)
      yield { labels: { kafka_call: call, kafka_error: error }, value }
}
