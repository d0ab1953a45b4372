import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Table } from '../model/types/table.ts'
import { Unacked } from './channel/unacked.ts'
import { DEPTH_MAX } from './codec/field-table.ts'
import { FRAME_BYTES_MAX } from './codec/frames.ts'
import { TestAmqp } from './test-kit/test-amqp.ts'
import { publishFrames, type TestAmqpClient } from './test-kit/test-client.ts'

const MIB = 2 ** 20

/** Four whole frames. */
const LARGE = Buffer.alloc(4 * (FRAME_BYTES_MAX - 8), 'abcdefg')

/** Sixteen large messages exceed it. */
const SMALL_BUDGET = { memory: { bufferBytes: 8 * MIB } }

async function clientsOf(amqp: TestAmqp, count: number): Promise<TestAmqpClient[]> {
  const clients: TestAmqpClient[] = []
  while (clients.length < count) clients.push(await amqp.connect())
  return clients
}

describe('bad input of an AMQP client', () => {
  it('closes the connection if a table is too deep', async (t) => {
    const amqp = await TestAmqp.open(t)
    const nested = (depth: number): Table => (depth > 1 ? { a: nested(depth - 1) } : {})
    const [publisher, declarer] = [await amqp.connect(), await amqp.connect()]
    for (const depth of [DEPTH_MAX, DEPTH_MAX + 1]) {
      publisher.write(publishFrames(1, 'q', '', { headers: nested(depth) }))
      declarer.send('queue.declare', { arguments: nested(depth) })
    }
    await amqp.expect(publisher, 'basic.return 312', 'connection.close 501')
    await amqp.expect(declarer, 'queue.declare-ok', 'connection.close 501')
  })

  it('closes the channel before the body of a message that is too large', async (t) => {
    const amqp = await TestAmqp.open(t, { settings: { maxMessageSize: LARGE.length - 1 } })
    const [client, frames] = [await amqp.connect(), publishFrames(1, 'q', LARGE)]
    client.write(frames.subarray(0, 100))
    await amqp.expect(client, 'channel.close 406')
    client.write(frames.subarray(100))
    client.send('channel.open', {}, 2)
    await amqp.expect(client, 'channel.open-ok')
    assert.ok(amqp.budget.memory.usedBytes < 1024)
  })

  it('closes the channel at a get beyond the limit of unacknowledged messages', async (t) => {
    const amqp = await TestAmqp.open(t)
    const client = await amqp.connect()
    amqp.queue('q')
    t.mock.getter(Unacked.prototype, 'count', () => 1_000_000)
    for (const noAck of [true, false]) client.send('basic.get', { queue: 'q', noAck })
    await amqp.expect(client, 'basic.get-empty', 'channel.close 406')
  })

  it('closes the channel of a transaction that is too large', async (t) => {
    const amqp = await TestAmqp.open(t)
    const client = await amqp.connect()
    client.send('tx.select')
    for (let count = 0; count < 34; count++) client.publish('q', LARGE)
    await amqp.expect(client, 'tx.select-ok', 'channel.close 406')
    assert.ok(amqp.budget.memory.usedBytes < 1024)
  })
})

describe('the memory of AMQP connections', () => {
  it('lets large messages of many publishers and consumers take turns [sweep]', async (t) => {
    const amqp = await TestAmqp.open(t, SMALL_BUDGET)
    const [status, clients] = [amqp.queue('q'), await clientsOf(amqp, 24)]
    const frames = publishFrames(1, 'q', LARGE)
    for (let at = 0; at < frames.length; at += 50_000) {
      for (const client of clients) client.write(frames.subarray(at, at + 50_000))
      await amqp.clock.advance(5)
    }
    await amqp.pass(1)
    assert.equal(status().ready, 24)
    for (const client of clients) client.send('basic.qos', { prefetchCount: 1 })
    for (const client of clients) client.send('basic.consume', { queue: 'q' })
    await amqp.pass(1)
    assert.ok(clients.every(({ bodies }) => LARGE.equals(Buffer.concat(bodies))))
    assert.deepEqual([amqp.budget.memory.waitedCount > 0, amqp.budget.memory.evictedCount], [true, 0])
  })

  for (const [what, hold] of Object.entries<(client: TestAmqpClient) => void>({
    'stop between two frames': (client) =>
      client.write(publishFrames(1, 'q', LARGE).subarray(0, -4 * FRAME_BYTES_MAX)),
    'never commit': (client) => {
      client.send('tx.select')
      client.publish('q', LARGE)
    },
  }))
    it(`is taken from clients that ${what}`, async (t) => {
      const amqp = await TestAmqp.open(t, SMALL_BUDGET)
      const [status, client] = [amqp.queue('q'), await amqp.connect()]
      for (const other of await clientsOf(amqp, 12)) hold(other)
      await amqp.pass(1)
      client.publish('q', LARGE)
      await amqp.pass(10)
      assert.equal(status().ready, 1)
    })

  it('suffices for basic.get of large messages on many channels at once [sweep]', async (t) => {
    const amqp = await TestAmqp.open(t, SMALL_BUDGET)
    const client = await amqp.connect()
    amqp.queue('q')
    for (let count = 0; count < 20; count++) client.publish('q', LARGE)
    await amqp.pass(1)
    for (let channel = 2; channel < 22; channel++) {
      client.send('channel.open', {}, channel)
      client.send('basic.get', { queue: 'q' }, channel)
    }
    await amqp.pass(1)
    assert.equal(client.bodies.length, 20 * 4)
  })

  it('holds few messages for a consumer without a prefetch that does not read', async (t) => {
    const amqp = await TestAmqp.open(t)
    const [status, client] = [amqp.queue('q'), await amqp.connect()]
    client.connection.pause()
    client.send('basic.consume', { queue: 'q', noAck: true })
    for (let count = 0; count < 100; count++) client.publish('q', LARGE.subarray(0, 30_000))
    await amqp.pass(1)
    assert.ok(status().ready > 70)
    client.connection.resume()
    await amqp.pass(1)
    assert.equal(client.bodies.length, 100)
  })
})

describe('a full disk', () => {
  it('blocks a publishing channel, while another one of its connection drains a queue', async (t) => {
    const amqp = await TestAmqp.open(t)
    const [status, client] = [amqp.queue('q'), await amqp.connect()]
    client.publish('q', 'old')
    client.send('confirm.select')
    await amqp.expect(client, 'confirm.select-ok')
    const free = await amqp.fillDisk()
    client.publish('q', 'a', 'b')
    client.send('channel.open', {}, 2)
    client.send('basic.get', { queue: 'q' }, 2)
    client.send('basic.ack', { deliveryTag: 1 }, 2)
    await amqp.expect(client, 'connection.blocked', 'channel.open-ok', 'basic.get-ok 1')
    assert.equal(status().acked, 1)
    await free()
    await amqp.expect(client, 'connection.unblocked', 'basic.ack ..2')
  })

  it('is drained while blocked publishers hold all the memory that they get, and loses none of them [sweep]', async (t) => {
    const amqp = await TestAmqp.open(t, SMALL_BUDGET)
    const [status, consumer] = [amqp.queue('q'), await amqp.connect()]
    const publishers = await clientsOf(amqp, 16)
    consumer.publish('q', LARGE, LARGE, LARGE)
    await amqp.pass(1)
    const free = await amqp.fillDisk()
    const frames = publishFrames(1, 'q', LARGE)
    for (let at = 0; at < frames.length; at += 50_000) {
      for (const client of publishers) client.write(frames.subarray(at, at + 50_000))
      await amqp.clock.advance(5)
    }
    consumer.send('basic.consume', { queue: 'q', noAck: true })
    await amqp.pass(1)
    assert.equal(status().acked, 3)
    await amqp.pass(40)
    await free()
    assert.deepEqual([status().acked, amqp.budget.memory.evictedCount], [19, 0])
  })
})
