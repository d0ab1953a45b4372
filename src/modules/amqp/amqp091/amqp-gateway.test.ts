import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { saltedHashOf } from '../../../auth/salted-hash.ts'
import { fullPermission, NO_GRANTS } from '../../../auth/vhost-grants.ts'
import { methodFrame } from './codec/methods.ts'
import { TestAmqp } from './test-kit/test-amqp.ts'
import { openingFrames, publishFrames } from './test-kit/test-client.ts'

const QUORUM = { 'x-queue-type': 'quorum' }

describe('an AMQP channel', () => {
  it('confirms the messages of a turn at once, after their returns and refusals', async (t) => {
    const amqp = await TestAmqp.open(t)
    const client = await amqp.connect()
    amqp.queue('q', { 'x-max-length': 2, 'x-overflow': 'reject-publish' })
    client.send('confirm.select', { nowait: true })
    client.write(...['q', 'missing', 'q', 'q'].map((queue) => publishFrames(1, queue, 'a')))
    await amqp.expect(client, 'basic.return 312', 'basic.nack 4', 'basic.ack ..3')
  })

  it('waits for the sync of a quorum queue with all later confirms, and with its end', async (t) => {
    const amqp = await TestAmqp.open(t)
    amqp.queue('classic')
    amqp.queue('quorum', QUORUM)
    const client = await amqp.connect()
    const release = amqp.holdSyncs()
    client.send('confirm.select', { nowait: true })
    client.publish('classic', 'a')
    await amqp.expect(client, 'basic.ack 1')
    client.publish('quorum', 'b')
    await amqp.expect(client)
    client.publish('classic', 'c', 'd')
    client.send('channel.close')
    await amqp.expect(client)
    release()
    await amqp.expect(client, 'basic.ack 2', 'basic.ack ..4', 'channel.close-ok')
  })

  it('syncs durable definitions before its next reply, but not between methods with nowait', async (t) => {
    const amqp = await TestAmqp.open(t)
    amqp.queue('first')
    const client = await amqp.connect()
    const release = amqp.holdSyncs()
    for (const queue of 'abc') client.send('queue.declare', { queue, durable: true, nowait: true })
    client.send('queue.declare', { queue: 'a', passive: true })
    client.publish('a', 'later')
    client.send('basic.get')
    client.send('channel.open', {}, 2)
    client.send('connection.close')
    await amqp.expect(client, 'channel.open-ok')
    assert.equal(amqp.test.broker.queues.countOf('/'), 4)
    release()
    await amqp.expect(client, 'queue.declare-ok', 'basic.get-ok 1', 'connection.close-ok')
    assert.ok(!client.isClosed, 'the client closes the socket')
  })

  it('answers a close that has crossed its own', async (t) => {
    const amqp = await TestAmqp.open(t)
    const client = await amqp.connect()
    client.write(methodFrame(1, 'queue.purge', { queue: 'missing' }), methodFrame(1, 'channel.close'))
    await amqp.expect(client, 'channel.close 404', 'channel.close-ok')
    client.send('channel.close-ok')
    client.send('channel.open')
    await amqp.expect(client, 'channel.open-ok')
  })

  it('shares its prefetch among the consumers of several queues', async (t) => {
    const amqp = await TestAmqp.open(t)
    const client = await amqp.connect()
    client.send('basic.qos', { prefetchCount: 1, global: true })
    for (const queue of 'ab') {
      amqp.queue(queue)
      client.publish(queue, ...queue.repeat(9))
      client.send('basic.consume', { queue })
    }
    for (let deliveryTag = 1; deliveryTag <= 6; deliveryTag++) {
      await amqp.pass(1)
      client.send('basic.ack', { deliveryTag })
    }
    assert.match(client.bodies.sort().join(''), /^aa..bb$/)
  })

  it('changes the prefetch of a running consumer only for Celery', async (t) => {
    const amqp = await TestAmqp.open(t)
    for (const [product, expected] of Object.entries({ 'py-amqp': 2, other: 1 })) {
      const [client, status] = [await amqp.connect({ product }), amqp.queue(product)]
      client.send('basic.qos', { prefetchCount: 1 })
      client.send('basic.consume', { queue: product })
      client.publish(product, 'a', 'b', 'c')
      await amqp.pass(1)
      client.send('basic.qos', { prefetchCount: 2 })
      await amqp.pass(1)
      assert.equal(status().unacked, expected)
    }
  })

  it('delays messages beyond the quotas, and keeps their order', async (t) => {
    for (const direction of ['send', 'pull']) {
      const amqp = await TestAmqp.open(t)
      const client = await amqp.connect()
      amqp.queue('q')
      amqp.test.broker.quotas.setRules(`${direction} client:guest 2/s`)
      client.send('basic.consume', { queue: 'q', noAck: true })
      client.publish('q', ...'abcdefghij')
      await amqp.pass(1)
      assert.ok(client.bodies.length < 7)
      await amqp.pass(5)
      assert.equal(client.bodies.join(''), 'abcdefghij')
    }
  })
})

describe('an AMQP connection', () => {
  it('works with one byte at a time', async (t) => {
    const amqp = await TestAmqp.open(t)
    const client = await amqp.dial()
    amqp.queue('q')
    const frames = [
      ...openingFrames(),
      publishFrames(1, 'q', 'body', { headers: { a: 1 } }),
      methodFrame(1, 'basic.get', { queue: 'q' }),
    ]
    for (const byte of Buffer.concat(frames)) {
      client.write(Buffer.of(byte))
      await amqp.clock.advance(3)
    }
    await amqp.pass(1)
    assert.equal(client.bodies.join(), 'body')
  })

  it('ends without a handshake or without the agreed heartbeats', async (t) => {
    const amqp = await TestAmqp.open(t)
    const clients = [await amqp.dial(), await amqp.connect({ heartbeat: 4 }), await amqp.connect()]
    const states = (): string[] =>
      clients.map(({ heartbeatCount, isClosed }) => (isClosed ? 'closed' : `${heartbeatCount}`))
    await amqp.pass(8)
    assert.deepEqual(states(), ['0', '4', '0'])
    await amqp.pass(3)
    assert.deepEqual(states(), ['closed', 'closed', '0'])
  })

  for (const queue of ['jms.temp-queue.ID:a:1', 'jms.temp-topic.ID:a:1'])
    it(`cannot declare ${queue}`, async (t) => {
      const amqp = await TestAmqp.open(t)
      const client = await amqp.connect()
      client.send('queue.declare', { queue, exclusive: true, arguments: { 'x-jms': 'temporary' } })
      await amqp.expect(client, 'channel.close 403')
    })

  it('loses its consumers with their permission, and ends with its user', async (t) => {
    const amqp = await TestAmqp.open(t)
    const { users } = amqp.accounts.tables
    const grantsWith = (read: string) => ({ ...NO_GRANTS, permissions: [{ ...fullPermission('/'), read }] })
    users.create('alice', {
      hashes: { salted: saltedHashOf('alice', amqp.test.host.random) },
      grants: grantsWith('q'),
    })
    amqp.queue('q')
    const client = await amqp.connect({ user: 'alice' })
    client.send('basic.consume', { queue: 'q' })
    await amqp.pass(2)
    await amqp.expect(client, 'basic.consume-ok')
    users.update('alice', { grants: grantsWith('other') })
    await amqp.pass(1)
    await amqp.expect(client, 'channel.close 403')
    users.delete('alice')
    await amqp.pass(1)
    await amqp.expect(client, 'connection.close 320')
  })

  for (const ending of ['end', 'destroy'] as const)
    it(`stores the messages that wait for a quota after a socket's ${ending}, at the rate of the quota`, async (t) => {
      const amqp = await TestAmqp.open(t)
      const [status, client] = [amqp.queue('q'), await amqp.connect({ heartbeat: 1 })]
      amqp.test.broker.quotas.setRules('send client:guest 2/s')
      client.send('basic.consume', { queue: 'q', noAck: true })
      client.publish('q', ...'a'.repeat(20))
      await amqp.clock.advance(100)
      client.connection[ending]()
      await amqp.pass(1)
      assert.ok(status().ready < 7)
      await amqp.pass(12)
      assert.deepEqual([status().ready + client.bodies.length, amqp.gateway.connectionCount], [20, 0])
    })

  it('is refused by a slave', async (t) => {
    const amqp = await TestAmqp.open(t, { settings: { isSlave: true, brokerId: 1 } })
    const client = await amqp.dial()
    client.write(...openingFrames())
    await amqp.expect(client, 'connection.start', 'connection.tune', 'connection.close 530')
  })

  it('gets its confirms before the broker stops, which counts against the delivery limit', async (t) => {
    const amqp = await TestAmqp.open(t)
    const [status, client] = [amqp.queue('q', { ...QUORUM, 'x-delivery-limit': 0 }), await amqp.connect()]
    client.publish('q', 'a')
    client.send('basic.get', { queue: 'q' })
    client.send('confirm.select')
    await amqp.expect(client, 'basic.get-ok 1', 'confirm.select-ok')
    const release = amqp.holdSyncs()
    client.publish('q', 'b')
    await amqp.expect(client)
    const drained = amqp.gateway.drain()
    await amqp.expect(client)
    release()
    await amqp.expect(client, 'basic.ack 1', 'connection.close 320')
    await drained
    assert.deepEqual([client.isClosed, status().ready], [true, 1])
  })

  it('ends without a confirm if its message cannot be written', async (t) => {
    const amqp = await TestAmqp.open(t)
    amqp.queue('q')
    const client = await amqp.connect()
    amqp.disk.fail(({ kind, path }) => kind === 'write' && path.includes('commitlog'), 'EIO')
    client.send('confirm.select', { nowait: true })
    client.publish('q', 'a')
    await amqp.pass(1)
    assert.deepEqual(
      client.take().filter((each) => each !== 'basic.nack 1'),
      ['connection.close 320'],
    )
  })
})
