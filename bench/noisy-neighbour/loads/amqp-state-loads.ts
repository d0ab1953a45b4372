import { methodFrame } from '#ternmq/modules/amqp/amqp091/codec/methods.ts'
import type { LoadRun, Loads } from '../load-run.ts'
import { amqp, amqpMessage, fill, manage, times } from './clients.ts'

const CHANNELS = 2000

/** Sends one request for each number, without waiting between them. */
async function declare(run: LoadRun, unit: string, frameOf: (number: number) => Buffer): Promise<number> {
  const client = await amqp(run)
  return run.grow(unit, { countMax: 1_000_000 * run.scale }, (numbers) => client.ask(numbers.map(frameOf)))
}

function queueFrame(number: number): Buffer {
  return methodFrame(1, 'queue.declare', { queue: `orders.customer-${number}`, durable: true })
}

export const AMQP_STATE_LOADS: Loads = {
  async channels(run) {
    await run.grow('channels', { countMax: 1_000_000 * run.scale, batch: CHANNELS }, async (numbers) =>
      (await amqp(run)).ask(numbers.map((_, index) => methodFrame(index + 2, 'channel.open'))),
    )
  },

  async consumers(run) {
    await (await amqp(run)).call('queue.declare', { queue: 'work', durable: true })
    const frame = methodFrame(1, 'basic.consume', { queue: 'work' })
    await run.grow('consumers', { countMax: 1_000_000 * run.scale }, async (numbers) =>
      (await amqp(run)).ask(numbers.map(() => frame)),
    )
  },

  queues: (run) => declare(run, 'queues', queueFrame),

  'exclusive-queues': (run) =>
    declare(run, 'queues', () => methodFrame(1, 'queue.declare', { exclusive: true })),

  exchanges: (run) =>
    declare(run, 'exchanges', (n) =>
      methodFrame(1, 'exchange.declare', { exchange: `events.customer-${n}`, type: 'topic', durable: true }),
    ),

  async bindings(run) {
    const [queue, owner] = ['bound', await amqp(run)]
    await owner.call('queue.declare', { queue, durable: true })
    await declare(run, 'bindings', (n) =>
      methodFrame(1, 'queue.bind', { queue, exchange: 'amq.topic', routingKey: `customer.${n}.*.created` }),
    )
    await run.shrink('deleted queue', { countMax: 1 }, () => owner.call('queue.delete', { queue }))
  },

  async 'queue-deletions'(run) {
    const client = await amqp(run)
    await client.call('exchange.declare', { exchange: 'all', type: 'fanout', durable: true })
    const countMax = await run.grow('bound queues', { countMax: 20_000 * run.scale }, (numbers) =>
      client.ask(
        numbers.flatMap((n) => [
          queueFrame(n),
          methodFrame(1, 'queue.bind', { queue: `orders.customer-${n}`, exchange: 'all' }),
        ]),
      ),
    )
    const cleaner = await amqp(run)
    await run.once('a message for all', () => cleaner.publish([amqpMessage({ exchange: 'all' })]))
    await run.once('a policy for all', () =>
      manage(run, 'PUT policies/%2F/all', { pattern: '^orders', definition: { 'max-length': 10 } }),
    )
    await run.shrink('deleted exchange', { countMax: 1 }, () =>
      cleaner.call('exchange.delete', { exchange: 'all' }),
    )
    await run.shrink('deleted queues', { countMax }, (numbers) =>
      cleaner.ask(numbers.map((n) => methodFrame(1, 'queue.delete', { queue: `orders.customer-${n}` }))),
    )
  },

  async purge(run) {
    const [queue, client, cleaner] = ['purged', await amqp(run), await amqp(run)]
    await client.call('queue.declare', { queue, durable: true })
    await fill(run, client, 1_000_000, amqpMessage({ routingKey: queue }))
    await run.shrink('purged queue', { countMax: 1 }, () => cleaner.call('queue.purge', { queue }))
  },

  async backlog(run) {
    const [queue, client] = ['sorted', await amqp(run)]
    await client.call('queue.declare', { queue, durable: true, arguments: { 'x-max-priority': 9 } })
    const messages = times(100, (n) =>
      amqpMessage({ routingKey: queue }, undefined, {
        priority: n % 10,
        expiration: String(3_600_000 - n * 1000),
      }),
    )
    await run.grow('messages', { countMax: 3_000_000 * run.scale, batch: 5000 }, (numbers) =>
      client.publish(numbers.flatMap((n) => messages[n % messages.length] ?? [])),
    )
  },
}
