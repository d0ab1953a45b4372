import { counter, gauge, type Metric, singleSample, withDistinctLabels } from '../../../base/metric.ts'
import type { Broker } from '../../../broker/broker.ts'
import { amqpModel } from '../model/amqp-model.ts'
import { LARGEST_MAX } from '../model/queue-census.ts'
import type { QueueAmounts, QueueReport } from '../model/types/vhost-reports.ts'

interface Source {
  readonly broker: Broker
  readonly queues: Promise<QueueReport>
}

/** Metrics of the queues in virtual hosts (docs/reference/amqp.md#metrics). */
export const queueMetrics: readonly Metric<Source>[] = [
  gauge('ternmq_queues', 'Queues of all virtual hosts', [], async ({ queues }) =>
    singleSample((await queues).queueCount),
  ),
  ...sumAndPerQueueGauges('ready_messages', 'Messages that wait for a consumer', 'ready'),
  ...sumAndPerQueueGauges('unacked_messages', 'Messages that consumers have not acknowledged', 'unacked'),
  ...sumAndPerQueueGauges('size_bytes', 'Bytes of the bodies', 'bytes'),
  ...sumAndPerQueueGauges('consumers', 'Consumers', 'consumers'),
  totalCounter('published', 'Messages that queues have accepted'),
  totalCounter('delivered', 'Deliveries from queues'),
  totalCounter('redelivered', 'Deliveries from queues that may be repeats'),
  totalCounter('acked', 'Messages of queues that were acknowledged'),
  totalCounter('refused', 'Messages that a full queue has refused'),
  totalCounter(
    'unroutable',
    'Dead letters and delayed messages that had no destination, and MQTT messages that could not cross',
  ),
  counter(
    'ternmq_exchanges_unroutable_total',
    'Published messages that had no destination',
    [],
    ({ broker }) => singleSample(broker.feature(amqpModel).vhosts.traffic.unroutable),
  ),
  totalCounter('lost', 'Messages of queues that could not be read'),
  counter(
    'ternmq_queues_dead_total',
    'Messages that queues have dropped or made dead letters',
    ['kind'],
    ({ broker }) =>
      Object.entries(broker.queues.totals.deaths).map(([kind, value]) => ({ labels: { kind }, value })),
  ),
]

function sumAndPerQueueGauges(name: string, help: string, field: keyof QueueAmounts): Metric<Source>[] {
  return [
    gauge(`ternmq_queues_${name}`, `${help}, in all queues`, [], async ({ queues }) =>
      singleSample((await queues)[field]),
    ),
    withDistinctLabels(
      gauge(
        `ternmq_queue_${name}`,
        `${help}, for the ${LARGEST_MAX} longest queues`,
        ['queue_vhost', 'queue_name'],
        async ({ queues }) =>
          (await queues).largest.map((each) => ({
            labels: { queue_vhost: each.vhost, queue_name: each.queue },
            value: each[field],
          })),
      ),
    ),
  ]
}

function totalCounter(
  field: Exclude<keyof Broker['queues']['totals'], 'deaths'>,
  help: string,
): Metric<Source> {
  return counter(`ternmq_queues_${field}_total`, help, [], ({ broker }) =>
    singleSample(broker.queues.totals[field]),
  )
}
