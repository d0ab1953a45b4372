import { WorkSlices } from '../../../../../base/work-slices.ts'
import type { Broker } from '../../../../../broker/broker.ts'
import type { QueueStatus } from '../../../../../broker/queues/model/queue-counts.ts'
import type { Rates } from '../../../model/queue-rates.ts'
import type { Table } from '../../../model/types/table.ts'
import type { VirtualHost } from '../../../model/virtual-host.ts'

export type Backlog = Pick<QueueStatus, 'consumers' | 'deadLettersHeld' | 'ready' | 'unacked'>

/** Sums the message and consumer counts of all queues, without blocking the event loop. */
export async function backlogOf({ host }: Broker, hosts: readonly VirtualHost[]): Promise<Backlog> {
  const slices = new WorkSlices(host.clock, 16_384)
  const sum = { consumers: 0, deadLettersHeld: 0, ready: 0, unacked: 0 }
  for (const { queues } of hosts)
    for (const queue of queues.all()) {
      const { consumers, deadLettersHeld, ready, unacked } = queues.statusOf(queue)
      sum.consumers += consumers
      sum.deadLettersHeld += deadLettersHeld
      sum.ready += ready
      sum.unacked += unacked
      if (slices.isDue()) await slices.pause()
    }
  return sum
}

export function backlogJson({ deadLettersHeld, ready, unacked }: Backlog): Table {
  return {
    messages: ready + unacked,
    messages_ready: ready,
    messages_unacknowledged: unacked - deadLettersHeld,
  }
}

export function messageStats(
  counts: Pick<QueueStatus, 'acked' | 'delivered' | 'published'>,
  rates: Rates,
): Table {
  const details = (rate: number): Table => ({ rate: Math.round(10 * rate) / 10 })
  return {
    publish: counts.published,
    publish_details: details(rates.publish),
    deliver_get: counts.delivered,
    deliver_get_details: details(rates.deliver),
    ack: counts.acked,
    ack_details: details(rates.ack),
  }
}
