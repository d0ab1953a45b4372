import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { largestChange } from '../../../broker/test-kit/test-queues.ts'
import { amqpModel } from '../model/amqp-model.ts'
import { TestStomp } from './test-kit/test-stomp.ts'

const Q = '/queue/q'
const BODIES = Array.from({ length: 10_000 }, (_, index) => String(index))

describe('very many unacknowledged messages of a STOMP client', () => {
  for (const how of ['disconnect', 'UNSUBSCRIBE', 'NACK', 'ACK'] as const)
    it(`are settled in slices and in order at ${how}`, async (t) => {
      const stomp = await TestStomp.open(t)
      const client = await stomp.subscriber(Q, { ack: 'client', 'activemq.prefetchSize': BODIES.length })
      client.publish(Q, BODIES)
      await stomp.clock.advance(1000)
      assert.deepEqual(client.take(), BODIES)
      const { queues } = stomp.test.broker
      const queue = queues.find('/', 'q') ?? assert.fail()
      const largest = largestChange(stomp.clock, () => queues.statusOf(queue).unacked)
      if (how === 'disconnect') client.connection.destroy()
      else if (how === 'UNSUBSCRIBE') client.send(how, { id: 's' })
      else {
        client.settle(how, '9999', { receipt: 'first' })
        client.send('DISCONNECT', { receipt: 'second' })
        await stomp.clock.advance(1000)
        const replies = client.take().filter((line) => !/^\d/.test(line))
        assert.deepEqual(replies, ['RECEIPT first', 'RECEIPT second', 'closed'])
      }
      await stomp.clock.advance(1000)
      assert.ok(largest() < 6000, `${largest()} in one turn`)
      const other = await stomp.subscriber(Q)
      await stomp.expect(other, ...(how === 'ACK' ? [] : BODIES))
    })
})

describe('very many subscriptions of a STOMP client', () => {
  const DURABLE = { 'activemq.subscriptionName': 'd' }
  const CLIENT = { 'client-id': 'shop' }

  async function subscribed(t: TestContext) {
    const stomp = await TestStomp.open(t)
    const client = await stomp.subscriber(Q, { ack: 'client', 'activemq.prefetchSize': 1 }, CLIENT)
    client.publish(Q, ['a'])
    for (const id of BODIES) client.send('SUBSCRIBE', { id, destination: `/topic/t${id}` })
    client.send('SUBSCRIBE', { id: 'durable', destination: '/topic/d', ...DURABLE })
    await stomp.clock.advance(1000)
    assert.deepEqual(client.take(), ['a'])
    return { stomp, client, queues: stomp.test.broker.feature(amqpModel).vhosts.get('/').queues }
  }

  it('end in slices, and before the receipt of DISCONNECT', async (t) => {
    const { stomp, client, queues } = await subscribed(t)
    const largest = largestChange(stomp.clock, () => queues.count)
    client.send('DISCONNECT', { receipt: 'bye' })
    const lines: string[] = []
    await stomp.clock.advanceUntil(() => lines.push(...client.take()) > 0, 1000)
    assert.deepEqual([lines[0], queues.count, largest()], ['RECEIPT bye', 2, 4096])
    await stomp.expect(await stomp.subscriber(Q), 'a')
  })

  it('let a new connection with the client id wait for their end', async (t) => {
    const { stomp, client, queues } = await subscribed(t)
    const next = await stomp.dial()
    client.connection.destroy()
    next.send('CONNECT', { 'accept-version': '1.2', ...CLIENT })
    next.send('SUBSCRIBE', { id: 's', destination: '/topic/d', receipt: 'resumed', ...DURABLE })
    await stomp.expect(next, 'CONNECTED', 'RECEIPT resumed')
    assert.equal(queues.count, 2)
  })
})

describe('a wildcard for very many queues', () => {
  for (const browser of ['false', 'true'])
    it(`finds them in slices, with browser:${browser}`, async (t) => {
      const stomp = await TestStomp.open(t)
      const client = await stomp.connect()
      const { queues } = stomp.test.broker.feature(amqpModel).vhosts.get('/')
      const flags = { isDurable: true, isExclusive: false, isAutoDelete: false, arguments: {} }
      for (const id of BODIES) queues.createInternal({ name: `q.${id}`, ...flags })
      const names = Array.from(queues.all(), ({ name }) => name)
      client.publish(`/queue/${names.at(-1)}`, ['last'])
      await stomp.clock.advance(100)
      const { vhosts } = stomp.test.broker.feature(amqpModel)
      const readers = (): number =>
        [...([...vhosts.connections()][0]?.channels() ?? [])][0]?.consumers.length ?? 0
      const largest = largestChange(stomp.clock, readers)
      client.send('SUBSCRIBE', { id: 's', destination: '/queue/q.*', browser })
      await stomp.clock.advance(1000)
      assert.deepEqual(client.take(), browser === 'true' ? ['last', 'end'] : ['last'])
      if (browser === 'false') assert.equal(largest(), 4096)
    })
})
