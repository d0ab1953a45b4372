import { counter, distinct, gauge, type Metric, one } from '../../../base/metric.ts'
import type { Broker } from '../../../broker/broker.ts'
import { amqpModel } from '../model/amqp-model.ts'
import { LARGEST_MAX } from '../model/queue-census.ts'
import type { QueueAmounts, QueueReport } from '../model/types/host-reports.ts'

interface Source {
  readonly broker: Broker
  readonly queues: Promise<QueueReport>
}

/** Metrics of the queues in virtual hosts (docs/amqp/tools.md#metrics). */
export const queueMetrics: readonly Metric<Source>[] = [
  gauge('ternmq_queues', 'Queues of all virtual hosts', [], async ({ queues }) =>
    one((await queues).queueCount),
  ),
  ...sumAndLargest('ready_messages', 'Messages that wait for a consumer', 'ready'),
  ...sumAndLargest('unacked_messages', 'Messages that consumers have not acknowledged', 'unacked'),
  ...sumAndLargest('size_bytes', 'Bytes of the bodies', 'bytes'),
  ...sumAndLargest('consumers', 'Consumers', 'consumers'),
  total('published', 'Messages that queues have accepted'),
  total('delivered', 'Deliveries from queues'),
  total('redelivered', 'Deliveries from queues that may be repeats'),
  total('acked', 'Messages of queues that were acknowledged'),
  total('refused', 'Messages that a full queue has refused'),
  total(
    'unroutable',
    'Dead letters and delayed messages that had no destination, and MQTT messages that could not cross',
  ),
  counter(
    'ternmq_exchanges_unroutable_total',
    'Published messages that had no destination',
    [],
    ({ broker }) => one(broker.feature(amqpModel).hosts.traffic.unroutable),
  ),
  total('lost', 'Messages of queues that could not be read'),
  counter(
    'ternmq_queues_dead_total',
    'Messages that queues have dropped or made dead letters',
    ['kind'],
    ({ broker }) =>
      Object.entries(broker.queues.totals.deaths).map(([kind, value]) => ({ labels: { kind }, value })),
  ),
]

function sumAndLargest(name: string, help: string, field: keyof QueueAmounts): Metric<Source>[] {
  return [
    gauge(`ternmq_queues_${name}`, `${help}, in all queues`, [], async ({ queues }) =>
      one((await queues)[field]),
    ),
    distinct(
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

function total(field: Exclude<keyof Broker['queues']['totals'], 'deaths'>, help: string): Metric<Source> {
  return counter(`ternmq_queues_${field}_total`, help, [], ({ broker }) => one(broker.queues.totals[field]))
}
