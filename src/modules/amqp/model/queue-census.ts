import { ReportSlices } from '../../../broker/admin/reports/report-page.ts'
import type { Broker } from '../../../broker/broker.ts'
import { RECOVERED_PREFIX } from '../../../broker/queues/engine-run.ts'
import type { Queue } from '../../../broker/queues/model/queue.ts'
import type { QueueStatus } from '../../../broker/queues/model/queue-counts.ts'
import { amqpModel } from './amqp-model.ts'
import { pageOf } from './listing.ts'
import type { QueueAmounts, QueueFigures, QueueReport } from './types/vhost-reports.ts'

/** Only this many of the largest queues get their own metrics, alerts and findings. */
export const LARGEST_MAX = 1000

/**
 * Collects the statistics of all queues without blocking. A broker that does not serve queues reports none.
 * @throws MqError busy if the broker stops meanwhile
 */
export async function queueCensus(broker: Broker): Promise<QueueReport> {
  const { queues } = broker
  const { vhosts } = broker.feature(amqpModel)
  const sums = { queueCount: 0, ready: 0, unacked: 0, bytes: 0, consumers: 0, blockedCount: 0 }
  function* counted(): Generator<{ queue: Queue; rank: number }> {
    for (const queue of queues.isServing ? queues.all() : []) {
      const { bytes, consumers, ready, unacked } = amountsOf(queues.statusOf(queue))
      sums.queueCount++
      sums.ready += ready
      sums.unacked += unacked
      sums.bytes += bytes
      sums.consumers += consumers
      yield { queue, rank: ready > 0 && isRecovered(queue) ? Number.MAX_SAFE_INTEGER : ready + unacked }
    }
  }
  const largest = await pageOf(broker.host.clock, counted(), {
    keyOf: ({ rank }) => -rank,
    skip: 0,
    countMax: LARGEST_MAX,
  })
  const slices = new ReportSlices(broker)
  const { refusal } = queues
  for (const connection of refusal === undefined ? [] : vhosts.connections()) {
    if (connection.facts().isBlocked) sums.blockedCount++
    if (slices.isDue()) await slices.pause()
  }
  const figures: QueueFigures[] = []
  for (const { queue } of largest.items) {
    if (!queue.isDeleted) figures.push(figuresOf(broker, queue))
    if (slices.isDue()) await slices.pause()
  }
  return { ...sums, lostCount: queues.totals.lost, refusal, problem: queues.problem, largest: figures }
}

export function figuresOf({ queues }: Broker, queue: Queue): QueueFigures {
  const { hasDeadLetters, ttlMs } = queues.rulesOf(queue)
  const usual = hasDeadLetters && Number.isFinite(ttlMs) ? 'delay' : 'plain'
  const purpose = isRecovered(queue) ? 'recovered' : usual
  return { vhost: queue.shape.space, queue: queue.name, ...amountsOf(queues.statusOf(queue)), purpose }
}

export function amountsOf({
  consumers,
  ready,
  readyBytes,
  unacked,
  unackedBytes,
}: QueueStatus): QueueAmounts {
  return { ready, unacked, bytes: readyBytes + unackedBytes, consumers }
}

function isRecovered({ name, shape }: Queue): boolean {
  return shape.details === '' && name.startsWith(RECOVERED_PREFIX)
}
