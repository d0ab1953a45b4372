import { PRODUCE } from '#ternmq/modules/kafka/gateway/produce/produce-api.ts'
import { batchOf, produceOf } from '#ternmq/modules/kafka/test-kit/test-batches.ts'
import type { RawAmqp } from '../../peer/raw-amqp.ts'
import type { LoadRun, Loads } from '../load-run.ts'
import { amqp, amqpMessage, fill, kafka, manage, mqtt, receive, times } from './clients.ts'
import { accepted, createTopics } from './kafka-calls.ts'
import { retain } from './mqtt-loads.ts'

/** Fills queues, and lets one channel without a prefetch limit read each of them. Nothing is acknowledged. */
async function readWithoutAck(
  run: LoadRun,
  queueCount: number,
  countMax: number,
  type: string,
): Promise<RawAmqp[]> {
  const [client, queues] = [await amqp(run), times(queueCount, (n) => `unacked-${n}`)]
  const readers = await Promise.all(queues.map(() => amqp(run)))
  for (const queue of queues) {
    await client.call('queue.declare', { queue, durable: true, arguments: { 'x-queue-type': type } })
    await client.call('queue.bind', { queue, exchange: 'amq.fanout' })
  }
  const count = await fill(run, client, countMax, amqpMessage({ exchange: 'amq.fanout' }))
  // a quorum queue gives a consumer without a prefetch only 2,000
  const consumerCount = type === 'quorum' ? Math.ceil(count / 2000) : 1
  for (const [index, reader] of readers.entries())
    for (let left = consumerCount; left > 0; left--)
      reader.send('basic.consume', { queue: `unacked-${index}` })
  await receive(run, readers, count * queueCount)
  return readers
}

/** Returns two kinds of traffic for 10 s: messages of 3 MB, and transactions. Both have consumers. */
async function heavyTraffic(run: LoadRun): Promise<() => Promise<unknown>> {
  const [senders, committers] = [
    await Promise.all(times(10, () => amqp(run))),
    await Promise.all(times(4, () => amqp(run))),
  ]
  for (const queue of ['large', 'committed']) {
    const reader = await amqp(run)
    await reader.call('queue.declare', { queue, durable: true })
    await reader.call('basic.consume', { queue, noAck: true })
  }
  await Promise.all(committers.map((client) => client.call('tx.select')))
  const large = amqpMessage({ routingKey: 'large' }, Buffer.alloc(3_000_000, 'l'))
  const medium = amqpMessage({ routingKey: 'committed' }, Buffer.alloc(100_000))
  const commit = (client: RawAmqp): Promise<unknown> => {
    client.write(...times(10, () => medium))
    return client.call('tx.commit')
  }
  return () =>
    Promise.all([
      run.grow('messages of 3 MB', { countMax: 1000, batch: senders.length, seconds: 10 }, () =>
        Promise.all(senders.map((client) => client.publish([large]))),
      ),
      run.grow('transactions of 1 MB', { countMax: 1000, batch: committers.length, seconds: 10 }, () =>
        Promise.all(committers.map(commit)),
      ),
    ])
}

export const AMQP_MESSAGE_LOADS: Loads = {
  prefetch: (run) => readWithoutAck(run, 8, 400_000 * run.scale, 'classic'),

  'broken-consumer': (run) => readWithoutAck(run, 1, Math.min(250_000 * run.scale, 1_000_000), 'quorum'),

  async 'mass-nack'(run) {
    const [reader] = await readWithoutAck(run, 1, Math.min(250_000 * run.scale, 1_000_000), 'classic')
    await run.shrink('rejection of all', { countMax: 1 }, async () => {
      reader?.send('basic.nack', { multiple: true })
      await reader?.call('basic.qos')
    })
  },

  async 'amqp-transactions'(run) {
    const clients = await Promise.all(times(60 * run.scale, () => amqp(run)))
    await clients[0]?.call('queue.declare', { queue: 'committed', durable: true })
    await Promise.all(clients.map((client) => client.call('tx.select')))
    const message = amqpMessage({ routingKey: 'committed' }, Buffer.alloc(100_000))
    await run.grow(
      `messages of 100 kB in each of ${clients.length} transactions`,
      { countMax: 100, batch: 2 },
      () =>
        Promise.all(
          clients.map((client) => {
            client.write(message, message)
            return client.call('basic.qos')
          }),
        ),
    )
    await run.measure()
    const open = clients.filter(({ refusal }) => refusal === undefined)
    await run.once(`${open.length} commits`, () =>
      Promise.all(open.map((client) => client.call('tx.commit'))),
    )
  },

  async 'large-messages'(run) {
    const [body, count, admin] = [Buffer.alloc(3_000_000, 'l'), 100, await amqp(run)]
    await admin.call('queue.declare', { queue: 'large', durable: true })
    await createTopics(await kafka(run), ['large'], 1)
    for (const reader of await Promise.all(times(20, () => amqp(run))))
      await reader.call('basic.consume', { queue: 'large', noAck: true })
    const message = amqpMessage({ routingKey: 'large' }, body)
    const request = produceOf('large', [
      batchOf([{ value: body.subarray(0, 1_000_000) }], { baseTimeMs: Date.now() }),
    ])
    const clients = await Promise.all(times(count, () => Promise.all([amqp(run), mqtt(run), kafka(run)])))
    await run.once(`${3 * count} messages at once`, () =>
      Promise.all(
        clients.flatMap(([first, second, third], n) => [
          first.publish([message]),
          second.publish([{ topic: `large/${n}`, payload: body, isRetained: true }]),
          third.ask(PRODUCE, request).then(({ topics }) => accepted(topics[0]?.partitions ?? [])),
        ]),
      ),
    )
  },

  traffic: async (run) => (await heavyTraffic(run))(),

  async 'state-and-traffic'(run) {
    const traffic = await heavyTraffic(run)
    await retain(run, 2_000_000)
    await traffic()
  },

  async 'management-gets'(run) {
    const [client, queue] = [await amqp(run), 'peeked']
    await client.call('queue.declare', { queue, durable: true })
    const message = amqpMessage({ routingKey: queue }, Buffer.alloc(1_000_000, 'p'))
    await run.grow('messages of 1 MB', { countMax: 500, batch: 5 }, (numbers) =>
      client.publish(numbers.map(() => message)),
    )
    const get = { count: 100, ackmode: 'ack_requeue_true', encoding: 'base64' }
    await run.once('30 requests at once', () =>
      Promise.all(times(30, () => manage(run, `POST queues/%2F/${queue}/get`, get))),
    )
  },

  async 'management-publishes'(run) {
    await (await amqp(run)).call('queue.declare', { queue: 'posted', durable: true })
    const message = {
      properties: {},
      routing_key: 'posted',
      payload: 'p'.repeat(2_000_000),
      payload_encoding: 'string',
    }
    await run.once('100 messages of 2 MB at once', () =>
      Promise.all(times(100, () => manage(run, 'POST exchanges/%2F/amq.default/publish', message))),
    )
  },

  async 'slow-pattern'(run) {
    const [client, queue] = [await amqp(run), 'orders.shipped']
    const definition = { 'dead-letter-exchange': 'amq.fanout' }
    await manage(run, 'PUT policies/%2F/dead', { pattern: '^([a-z]+\\.?)+$', definition })
    await client.call('queue.declare', { queue: 'DEAD', durable: true })
    await client.call('queue.bind', { queue: 'DEAD', exchange: 'amq.fanout' })
    // a search with backtracking needs exponential time for these names, which the pattern does not match
    await run.grow('slow names', { countMax: 20, batch: 1 }, ([n]) =>
      client.call('queue.declare', {
        queue: `accounting.invoices.reminders.scheduled.weekly.v${n}`,
        durable: true,
      }),
    )
    await client.call('queue.declare', { queue, durable: true })
    await client.publish([amqpMessage({ routingKey: queue })])
    await client.call('basic.get', { queue })
    client.send('basic.reject', { deliveryTag: 1 })
    await client.call('basic.consume', { queue: 'DEAD', noAck: true })
    run.lostCount += 1 - (await receive(run, [client], 1))
  },
}
