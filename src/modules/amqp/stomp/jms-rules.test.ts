import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SendWindow } from '../../contract/send-window.ts'
import { amqpModel } from '../model/amqp-model.ts'
import { OPERATOR } from '../model/types/clients.ts'
import { stompFormat } from './codec/stomp-format.ts'
import { TestStomp } from './test-kit/test-stomp.ts'

const T = '/topic/t'
const [DURABLE, CLIENT] = [{ 'activemq.subscriptionName': 'd' }, { 'client-id': 'c' }]

describe('the rules of JMS, through STOMP', () => {
  it('give a message to no subscription if one is full', async (t) => {
    const stomp = await TestStomp.open(t)
    const definition = { 'max-length': 1, overflow: 'reject-publish' }
    stomp.test.broker
      .feature(amqpModel)
      .vhosts.get('/')
      .policies.put({ name: 'p', definition, pattern: 'durable', applyTo: 'all', priority: 0 })
    await stomp.leave(await stomp.subscriber(T, DURABLE, CLIENT))
    const [reader, sender] = [await stomp.subscriber(T), await stomp.connect()]
    sender.publish(T, 'ab')
    await stomp.expect(sender, 'ERROR resource', 'closed')
    await stomp.expect(reader, 'a')
  })

  it('keep a durable subscription whose replacement is refused', async (t) => {
    const stomp = await TestStomp.open(t)
    await stomp.leave(await stomp.subscriber(T, DURABLE, CLIENT))
    const sender = await stomp.connect()
    sender.publish(T, 'a')
    for (const address of ['/exchange/missing/k', T + 'é'.repeat(200)])
      assert.match((await stomp.subscriber(address, DURABLE, CLIENT)).take().join(), /^ERROR/)
    stomp.test.broker.feature(amqpModel).vhosts.put('/', { limits: { 'max-queues': 0 } })
    await stomp.expect(await stomp.subscriber(`${T}2`, DURABLE, CLIENT), 'ERROR resource', 'closed')
    await stomp.expect(await stomp.subscriber(T, DURABLE, CLIENT), 'a')
  })

  it('know a durable subscription by what its client has asked for, also without its bindings', async (t) => {
    const stomp = await TestStomp.open(t)
    const { bindings } = stomp.test.broker.feature(amqpModel).vhosts.get('/')
    const both = `${T},${T}2`
    await stomp.leave(await stomp.subscriber(both, DURABLE, CLIENT))
    const sender = await stomp.connect()
    const unbind = async (body: string, count: number): Promise<void> => {
      sender.publish(T, body)
      await stomp.expect(sender)
      for (const each of [...bindings.from('amq.topic')].slice(0, count)) bindings.remove(each, OPERATOR)
    }
    await unbind('a', 1)
    const again = await stomp.subscriber(both, DURABLE, CLIENT)
    await stomp.expect(again, 'a')
    await stomp.leave(again)
    assert.equal(bindings.count, 2)
    await unbind('b', 2)
    await stomp.expect(await stomp.subscriber(`${T}3`, DURABLE, CLIENT))
  })

  it('refuse a send whose copies are larger than a transaction', async (t) => {
    const stomp = await TestStomp.open(t)
    const sender = await stomp.connect()
    const names = Array.from({ length: 64 }, (_, index) => `q${index}`)
    sender.send('SEND', { destination: `/queue/${names.join()}` }, 'x'.repeat(300_000))
    await stomp.expect(sender, 'ERROR resource', 'closed')
    assert.equal(stomp.test.broker.queues.totals.published, 0)
  })

  it('count the time to live from the send, also in a transaction', async (t) => {
    const stomp = await TestStomp.open(t)
    const sender = await stomp.connect()
    sender.send('BEGIN', { transaction: 't' })
    sender.publish('q', 'a', { transaction: 't', expiration: '5000' })
    sender.publish('q', 'b', { transaction: 't', expiration: '50000' })
    await stomp.expect(sender)
    await stomp.clock.advance(10_000)
    sender.send('COMMIT', { transaction: 't' })
    await stomp.expect(sender)
    await stomp.expect(await stomp.subscriber('q'), 'b')
  })

  it('let no other connection bind the key of a temporary topic', async (t) => {
    const stomp = await TestStomp.open(t)
    await stomp.subscriber('/temp-topic/t')
    const [binding] = stomp.test.broker.feature(amqpModel).vhosts.get('/').bindings.from('amq.direct')
    const address = `/exchange/amq.direct/${binding?.key}`
    await stomp.expect(await stomp.subscriber(address), 'ERROR locked', 'closed')
    await stomp.expect(await stomp.subscriber(`${address}next`), 'ERROR destination', 'closed')
  })

  it('end the consumers of a temporary topic that an operator deletes', async (t) => {
    const stomp = await TestStomp.open(t)
    const client = await stomp.subscriber('/temp-topic/t')
    const { bindings, queues } = stomp.test.broker.feature(amqpModel).vhosts.get('/')
    const [binding] = bindings.from('amq.direct')
    queues.delete(binding?.key ?? '', OPERATOR)
    await stomp.expect(client, 'ERROR destination', 'closed')
    assert.deepEqual([queues.count, stomp.errors], [0, []])
  })

  for (const group of [{}, { JMSXGroupID: 'g' }])
    it(`select by the delivery count, with the headers ${JSON.stringify(group)}`, async (t) => {
      const stomp = await TestStomp.open(t)
      const third = await stomp.subscriber('q', { selector: 'JMSRedelivered AND JMSXDeliveryCount = 3' })
      const early = await stomp.subscriber('q', { selector: 'JMSXDeliveryCount < 3', ack: 'client' })
      early.publish('q', 'a', group)
      await stomp.expect(early, 'a')
      await stomp.leave(early)
      const browsing = { browser: 'true', selector: 'JMSXDeliveryCount = 2' }
      assert.equal((await stomp.subscriber('q', browsing)).take()[0], 'a')
      await stomp.expect(await stomp.subscriber('q', { selector: 'JMSRedelivered = FALSE' }))
      const second = await stomp.subscriber('q', { selector: 'JMSXDeliveryCount < 3', ack: 'client' })
      await stomp.expect(second, 'a')
      await stomp.expect(third)
      await stomp.leave(second)
      await stomp.expect(third, 'a')
    })

  for (const end of ['DISCONNECT', 'UNSUBSCRIBE', 'a lost connection'])
    it(`count only the oldest held message as failed after ${end} [sweep]`, async (t) => {
      const stomp = await TestStomp.open(t)
      const sender = await stomp.connect()
      sender.publish('q', 'abc')
      for (let round = 0; round < 10; round++) {
        const client = await stomp.subscriber('q', { ack: 'client' })
        await stomp.expect(client, ...'abc')
        assert.equal(client.headersOf('c').redelivered, round > 0 ? 'true' : undefined)
        if (end === 'a lost connection') client.connection.destroy()
        else client.send(end, { id: 's' })
      }
      await stomp.expect(await stomp.subscriber('q'), ...'bc')
      await stomp.expect(await stomp.subscriber('ActiveMQ.DLQ'), 'a')
    })

  it('drop a reply to a vanished queue, unless it has a receipt or a transaction [sweep]', async (t) => {
    const stomp = await TestStomp.open(t)
    for (const [headers, error] of [
      [{ receipt: 'r' }, 'ERROR destination r'],
      [{ transaction: 't' }, 'ERROR destination'],
    ] as const) {
      const client = await stomp.connect()
      client.send('BEGIN', { transaction: 't' })
      client.publish('/remote-temp-queue/gone', 'a')
      await stomp.expect(client)
      client.publish('/remote-temp-queue/gone', 'a', headers)
      await stomp.expect(client, error, 'closed')
    }
  })

  it('let no late ACK consume a redelivery', async (t) => {
    const stomp = await TestStomp.open(t)
    const client = await stomp.subscriber('q', { ack: 'client' })
    client.publish('q', 'ab')
    await stomp.expect(client, ...'ab')
    const id = client.headersOf('a').ack
    client.send('NACK', { id })
    await stomp.expect(client, 'a')
    client.send('ACK', { id })
    await stomp.leave(client)
    await stomp.expect(await stomp.subscriber('q'), ...'ab')
  })

  it('take the message id in an ACK of 1.2, also for a redelivery, unless it is ambiguous', async (t) => {
    const stomp = await TestStomp.open(t)
    const client = await stomp.subscriber(T, { ack: 'client', 'prefetch-count': 1 })
    const idOf = (body: string) => ({ id: client.headersOf(body)['message-id'] })
    client.publish(T, 'ab')
    await stomp.expect(client, 'a')
    client.send('NACK', idOf('a'))
    await stomp.expect(client, 'a')
    client.send('ACK', idOf('a'))
    await stomp.expect(client, 'b')
    client.send('ACK', idOf('b'))
    client.send('SUBSCRIBE', { id: 'other', destination: T, ack: 'client' })
    client.publish(T, 'c')
    await stomp.expect(client, 'c', 'c')
    client.send('ACK', idOf('c'))
    await stomp.expect(client, 'ERROR invalid', 'closed')
  })

  it('bind the queue of a virtual topic that an operator has bound elsewhere', async (t) => {
    const stomp = await TestStomp.open(t)
    const { bindings, queues } = stomp.test.broker.feature(amqpModel).vhosts.get('/')
    const name = 'Consumer.A.VirtualTopic.x'
    queues.declare(
      { name, isDurable: true, isExclusive: false, isAutoDelete: false, arguments: {} },
      OPERATOR,
    )
    bindings.add(
      { source: 'amq.topic', kind: 'queue', destination: name, key: 'retry', arguments: {} },
      OPERATOR,
    )
    const client = await stomp.subscriber(name)
    client.publish('/topic/VirtualTopic.x', 'a')
    await stomp.expect(client, 'a')
  })

  it('keep a durable backlog when an operator adds or removes a binding', async (t) => {
    const stomp = await TestStomp.open(t)
    const { bindings } = stomp.test.broker.feature(amqpModel).vhosts.get('/')
    await stomp.leave(await stomp.subscriber(T, DURABLE, CLIENT))
    const [own = assert.fail()] = bindings.from('amq.topic')
    const sender = await stomp.connect()
    for (const change of [
      () => bindings.add({ ...own, key: 'more', arguments: {} }, OPERATOR),
      () => bindings.remove(own, OPERATOR),
      () => assert.equal(bindings.count, 2),
    ]) {
      sender.publish(T, 'a')
      await stomp.pass(1)
      change()
      const client = await stomp.subscriber(T, DURABLE, CLIENT)
      await stomp.expect(client, 'a')
      await stomp.leave(client)
    }
  })

  it('refuse no-local for a durable subscription without a client id', async (t) => {
    const stomp = await TestStomp.open(t)
    const client = await stomp.subscriber(T, { durable: 'true', 'auto-delete': 'false', 'no-local': 'true' })
    await stomp.expect(client, 'ERROR invalid', 'closed')
  })

  it('apply no ACK to another subscription than it names', async (t) => {
    const stomp = await TestStomp.open(t)
    const client = await stomp.subscriber('q', { ack: 'client' }, { 'accept-version': '1.1' })
    client.publish('q', 'a')
    await stomp.expect(client, 'a')
    client.settle('ACK', 'a', { subscription: 'former' })
    await stomp.leave(client)
    await stomp.expect(await stomp.subscriber('q'), 'a')
  })

  it('count a converted body as it is written', async (t) => {
    const stomp = await TestStomp.open(t)
    const count = t.mock.method(SendWindow.prototype, 'count')
    t.mock.method(stompFormat, 'bodyOf', () => ({ kind: 'text', bytes: Buffer.from('inflated') }))
    const client = await stomp.subscriber('q')
    client.publish('q', 'a')
    await stomp.expect(client, 'inflated')
    assert.deepEqual(count.mock.calls[0]?.arguments, [8])
  })

  it('end a browse with wildcards although a queue is deleted', async (t) => {
    const stomp = await TestStomp.open(t)
    const { queues } = stomp.test.broker
    const { vhosts } = stomp.test.broker.feature(amqpModel)
    const watch = queues.watch.bind(queues)
    await stomp.subscriber('/queue/a.b')
    t.mock.method(queues, 'watch', (...given: Parameters<typeof watch>) =>
      Object.assign(watch(...given), { whenDrained: () => undefined }),
    )
    const browser = await stomp.subscriber('/queue/a.*', { browser: 'true' })
    await stomp.expect(browser)
    vhosts.get('/').queues.delete('a.b', OPERATOR)
    await stomp.expect(browser, 'end')
  })
})
