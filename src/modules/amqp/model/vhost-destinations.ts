import { endpointText } from '../../../base/written/address.ts'
import type { DestinationSource, WithQueue } from '../../../broker/admin/reports/destinations.ts'
import type { Broker } from '../../../broker/broker.ts'
import type { Queue } from '../../../broker/queues/model/queue.ts'
import { type Destination, RECENT_TROUBLE_MS, type Trouble } from '../../../protocol/model/destinations.ts'
import { amqpModel } from './amqp-model.ts'
import { deadLetterQueuesOf } from './dead-letter-queues.ts'
import { clientNameOf, consumersOf } from './listing.ts'
import { amountsOf } from './queue-census.ts'
import { DEFAULT_EXCHANGE } from './types/vhost-reports.ts'
import type { VirtualHost } from './virtual-host.ts'

/** The queues and exchanges of all virtual hosts, for the tools. */
export function vhostDestinations(broker: Broker): DestinationSource {
  const { vhosts } = broker.feature(amqpModel)
  const { totals } = broker.queues
  return {
    counts: () => ({ inCount: totals.publishedInVhosts, outCount: totals.deliveredInVhosts }),
    *all() {
      for (const host of vhosts.all()) {
        const letterQueues = yield* deadLetterQueuesOf(host)
        for (const queue of host.queues.all())
          yield destinationOf(broker, host, queue, letterQueues.has(queue))
        for (const { name } of host.exchanges.all())
          yield { kind: 'exchange', vhost: host.name, name: name || DEFAULT_EXCHANGE }
      }
    },
    *troubles(stuckMs) {
      for (const host of vhosts.all()) {
        yield* stuckConsumers(broker, host, stuckMs)
        for (const exchange of host.exchanges.all()) {
          const { lastUnroutableMs = 0, unroutable: count = 0 } = vhosts.traffic.of(exchange) ?? {}
          const sinceMs = Math.max(broker.host.clock.nowMs() - lastUnroutableMs, 0)
          const at = { kind: 'exchange', vhost: host.name, name: exchange.name || DEFAULT_EXCHANGE } as const
          yield lastUnroutableMs > 0 && sinceMs < RECENT_TROUBLE_MS
            ? { kind: 'unroutable', at, count, sinceMs }
            : undefined
        }
      }
    },
  }
}

function destinationOf(
  broker: Broker,
  host: VirtualHost,
  queue: Queue,
  hasDeadLetters: boolean,
): WithQueue<Destination> {
  const status = host.queues.statusOf(queue)
  const { bytes, consumers, ready, unacked } = amountsOf(status)
  const { deliver, publish } = broker.feature(amqpModel).vhosts.rates.measured(queue)
  // A stream keeps the messages that were read, so they are no backlog.
  const count = host.queues.typeOf(queue) === 'stream' ? undefined : ready + unacked
  return {
    kind: 'queue',
    vhost: host.name,
    name: queue.name,
    backlog: hasDeadLetters ? 0 : count,
    deadLetters: hasDeadLetters ? count : 0,
    bytes,
    consumers,
    inPerSecond: publish,
    outPerSecond: deliver,
    stalledMs: unacked > 0 ? broker.queues.stallsMsOf(queue).reduce((a, b) => Math.max(a, b), 0) : undefined,
    queue,
    status,
    topic: host.queues.privateTopicOf(queue),
  }
}

/** Finds the stuck queues first, because listing all consumers with their connections costs much more. */
function* stuckConsumers(
  { queues }: Broker,
  host: VirtualHost,
  stuckMs: number,
): Iterable<WithQueue<Trouble> | undefined> {
  const isStuck = (stalledMs: number): boolean => stalledMs > 0 && stalledMs >= stuckMs
  const stuck = new Map<string, Pick<WithQueue<Trouble>, 'queue' | 'backlog' | 'isCritical'>>()
  for (const queue of host.queues.all()) {
    const { ready, unacked } = queues.statusOf(queue)
    const stallsMs = unacked > 0 ? queues.stallsMsOf(queue) : []
    if (stallsMs.some(isStuck))
      stuck.set(queue.name, {
        queue,
        backlog: ready + unacked,
        isCritical: ready > 0 && stallsMs.every(isStuck),
      })
    yield
  }
  for (const { connection, consumer } of stuck.size > 0 ? consumersOf(host.connections) : []) {
    const { count = 0, stalledMs: sinceMs = 0 } = consumer.unacked ?? {}
    yield isStuck(sinceMs)
      ? {
          kind: 'stuckConsumer',
          at: { kind: 'queue', vhost: host.name, name: consumer.queue },
          ...{
            count,
            sinceMs,
            client: clientNameOf(connection),
            user: connection.user,
            addresses: [endpointText(connection.remote)],
          },
          ...stuck.get(consumer.queue),
        }
      : undefined
  }
}
