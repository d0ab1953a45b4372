import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { largestChange, messageWith } from '../../../broker/test-kit/test-queues.ts'
import { amqpModel } from '../model/amqp-model.ts'
import { OPERATOR } from '../model/types/clients.ts'
import { headWith } from './codec/properties.ts'
import { TestAmqp } from './test-kit/test-amqp.ts'

const COUNT = 10_000
const SLICE = 4096
const BODIES = Array.from({ length: COUNT }, (_, index) => String(index))

/** A client holds all messages of the queue `q`, and has no consumer. */
async function holding(t: TestContext) {
  const amqp = await TestAmqp.open(t)
  const status = amqp.queue('q', { 'x-queue-type': 'quorum' })
  const { publisher } = amqp.test.broker.feature(amqpModel).vhosts.get('/')
  const publish = (body: string): void => {
    const message = messageWith(body, { key: 'q' })
    message.setHead(headWith({}))
    publisher.publish(message, OPERATOR)
  }
  BODIES.forEach(publish)
  const client = await amqp.connect()
  client.send('basic.qos', { prefetchCount: COUNT })
  client.send('basic.consume', { queue: 'q', consumerTag: 'c' })
  assert.ok(await amqp.clock.advanceUntil(() => client.bodies.length === COUNT, 10_000))
  client.send('basic.cancel', { consumerTag: 'c' })
  await amqp.clock.advance(100)
  client.take()
  return { amqp, client, publish, status }
}

describe('very many unacknowledged messages', () => {
  for (const how of ['disconnect', 'channel.close', 'basic.nack', 'basic.recover'] as const)
    it(`return in slices at ${how}, and no newer message overtakes them`, async (t) => {
      const { amqp, client, publish, status } = await holding(t)
      const other = await amqp.connect()
      other.send('basic.consume', { queue: 'q', noAck: true })
      await amqp.clock.advance(100)
      const largest = largestChange(amqp.clock, () => status().unacked)
      amqp.clock.endOfTurn(function publishMeanwhile() {
        if (status().unacked < COUNT) publish('new')
        else amqp.clock.after(0.01, publishMeanwhile)
      })
      if (how === 'disconnect') client.connection.destroy()
      else client.send(how, { deliveryTag: COUNT, multiple: true, requeue: true })
      await amqp.clock.advance(1000)
      assert.deepEqual(other.bodies.map(String), [...BODIES, 'new'])
      assert.equal(largest(), SLICE)
    })

  it('have all returned before the next command of the channel', async (t) => {
    const { amqp, client } = await holding(t)
    client.send('basic.nack', { deliveryTag: 0, multiple: true, requeue: true })
    client.send('queue.purge', { queue: 'q' })
    await amqp.clock.advance(100)
    assert.deepEqual(client.methods, [{ name: 'queue.purge-ok', messageCount: COUNT }])
  })

  it('stay acknowledged if the connection ends during the work', async (t) => {
    const { amqp, client, status } = await holding(t)
    const largest = largestChange(amqp.clock, () => status().unacked)
    client.send('basic.ack', { deliveryTag: COUNT - 1, multiple: true })
    client.write(Buffer.alloc(16, 255))
    await amqp.clock.advance(100)
    assert.deepEqual([status().ready, status().unacked], [1, 0])
    assert.ok(largest() < COUNT - 1)
  })
})

describe('a connection with very many consumers and exclusive queues', () => {
  it('ends in slices, and before its close-ok', async (t) => {
    const amqp = await TestAmqp.open(t)
    const status = amqp.queue('q')
    const client = await amqp.connect()
    for (const queue of BODIES) {
      client.send('queue.declare', { queue, exclusive: true, nowait: true })
      client.send('basic.consume', { queue: 'q', nowait: true })
    }
    await amqp.clock.advance(1000)
    const { queues } = amqp.test.broker.feature(amqpModel).vhosts.get('/')
    const largest = [() => status().consumers, () => queues.count].map((read) =>
      largestChange(amqp.clock, read),
    )
    client.send('connection.close')
    await amqp.clock.advanceUntil(() => client.methods.length > 0, 1000)
    assert.deepEqual([status().consumers, queues.count], [0, 1])
    assert.deepEqual(
      largest.map((each) => each()),
      [SLICE, SLICE],
    )
  })
})
