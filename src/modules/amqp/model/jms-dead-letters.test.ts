import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { QueueMessage } from '../../../broker/queues/model/queue-message.ts'
import { textOf } from '../../../broker/test-kit/test-queues.ts'
import { TEST_FORMAT, TestHosts, testMessage } from '../test-kit/test-hosts.ts'
import { OPERATOR } from './types/clients.ts'
import type { Table } from './types/table.ts'

const [QUEUE, SUBSCRIPTION] = [{ 'x-jms': 'queue' }, { 'x-jms': 'subscription' }]
const DLQ = 'ActiveMQ.DLQ'

describe('a JMS queue', () => {
  it('has ten priorities, uses its feature, and can be declared as a plain one', (t) => {
    const test = new TestHosts(t)
    assert.equal(test.queue('q', QUEUE), test.queue('q'))
    assert.equal(test.host.queues.rulesOf(test.queue('q')).levelOf(200), 9)
    assert.ok(test.fixture.broker.store.features.state.used.includes('jms'))
    for (const name of ['amq.x', 'jms.durable.x'])
      assert.throws(() => test.policy('p', { 'jms-dead-letter-queue': name }), /not a valid/)
    assert.throws(() => test.policy('p', { 'jms-delivery-limit': 0 }), /not a valid/)
  })

  for (const [name, limit] of [
    [DLQ, 10],
    ['dead', 2],
  ] as const)
    it(`moves a message to ${name} after ${limit} deliveries, where it has no limit`, async (t) => {
      const test = new TestHosts(t)
      const named = name === DLQ ? {} : { 'jms-dead-letter-queue': name }
      if (name === DLQ) test.queue(DLQ, QUEUE)
      test.policy('p', { ...named, 'jms-delivery-limit': limit }, { pattern: '^q$' })
      test.consume(test.queue('q', SUBSCRIPTION), (_, delivery) => delivery.release(true))
      test.bind('amq.topic', 'q', '#')
      test.publish('amq.topic', 'a.b')
      await test.pass(10)
      const seen: Table[] = []
      test.consume(test.queue(name), (message, delivery) =>
        seen.push(TEST_FORMAT.headersOf(message)) < 20 ? delivery.release(true) : delivery.reject(),
      )
      await test.pass(10)
      assert.deepEqual([test.queue('q').delivered, seen.length, test.queue(DLQ).published], [limit, 20, 1])
      assert.deepEqual([seen[0]?._AMQ_ORIG_ADDRESS, seen[0]?._AMQ_ORIG_QUEUE], ['a.b', 'q'])
      assert.match(String(seen[0]?.dlqDeliveryFailureCause), /delivery limit/)
    })

  it('keeps only expired messages that are persistent and in a durable place', async (t) => {
    const test = new TestHosts(t)
    test.policy('p', { 'message-ttl': 5 }, { pattern: '^.$' })
    test.queue('a', QUEUE)
    test.queue('b', SUBSCRIPTION)
    test.queue('c', SUBSCRIPTION, { isDurable: false })
    test.queue('d', { 'x-jms': 'temporary' }, { isExclusive: true })
    test.queue('e', { ...QUEUE, 'x-jms-dead-letter-queue': '' })
    for (const deliveryMode of [1, 2]) test.reached('', [...'abcde'], { deliveryMode })
    await test.pass(100)
    const origins: unknown[] = []
    test.consume(test.queue(DLQ), (message) => origins.push(TEST_FORMAT.headersOf(message)._AMQ_ORIG_QUEUE))
    await test.pass(1)
    assert.deepEqual(origins.sort(), ['a', 'b'])
  })

  it('keeps a rejected message with a time to live only if it would keep an expired one', async (t) => {
    const test = new TestHosts(t)
    test.consume(test.queue('q', QUEUE), (_, delivery) => delivery.reject())
    for (const [type, ttlMs, deliveryMode] of [
      ['dropped', 9000, 1],
      ['persistent', 9000, 2],
      ['endless', -1, 1],
    ] as const) {
      const message = testMessage('', ['q'], { deliveryMode })
      message.setBody(Buffer.from(type))
      test.host.publisher.publish(Object.assign(message, { ttlMs }), OPERATOR)
    }
    await test.pass(10)
    const kept: string[] = []
    test.consume(test.queue(DLQ), (message) => kept.push(textOf(message)))
    await test.pass(1)
    assert.deepEqual(kept, ['persistent', 'endless'])
  })

  it('creates its dead-letter queue also at max-queues', async (t) => {
    const test = new TestHosts(t)
    test.consume(test.queue('q', QUEUE), (_, delivery) => delivery.reject())
    test.hosts.put('/', { limits: { 'max-queues': 1 } })
    test.publish('', 'q')
    await test.pass(10)
    assert.equal(test.host.queues.find(DLQ)?.published, 1)
    assert.throws(() => test.queue('other'), /queue limit/)
  })

  it('holds a dead letter while its target is full', async (t) => {
    const test = new TestHosts(t)
    test.policy('p', { 'max-length': 0, overflow: 'reject-publish' }, { pattern: 'DLQ' })
    test.consume(test.queue('q', QUEUE), (_, delivery) => delivery.reject())
    test.publish('', 'q')
    await test.pass(10)
    assert.equal(test.queue(DLQ).published, 0)
    test.host.policies.delete('p')
    await test.pass(2000)
    assert.equal(test.queue(DLQ).published, 1)
  })

  it('ends a cycle of expiries in a format of JMS', async (t) => {
    const test = new TestHosts(t)
    const propertiesOf = ({ head, headAt, headEnd }: QueueMessage): [string, string][] =>
      JSON.parse(head.toString('utf8', headAt, headEnd))
    const persistent = { isPersistent: true, priority: 4, timestampMs: 0 }
    test.hosts.formats.addJms({
      id: 9,
      headOf: (message) => ({ ...persistent, properties: new Map(propertiesOf(message)) }),
      headWith: (message, more) => Buffer.from(JSON.stringify([...propertiesOf(message), ...more])),
      bodyOf: () => assert.fail('not read'),
      groupOf: () => undefined,
    })
    test.policy('p', { 'message-ttl': 5 })
    const queues = [test.queue('q', SUBSCRIPTION), test.queue(DLQ, { 'x-dead-letter-exchange': 'amq.topic' })]
    test.bind('amq.topic', 'q', '#')
    const message = Object.assign(testMessage('amq.topic', ['x']), { format: 9 })
    message.setHead(Buffer.from('[]'))
    test.host.publisher.publish(message, OPERATOR)
    await test.pass(200)
    for (const queue of queues) assert.deepEqual([queue.published, queue.listAt(0).count], [1, 0])
  })

  it('prefers a dead-letter exchange, through which subscriptions do not loop', async (t) => {
    const test = new TestHosts(t)
    test.policy('p', { 'dead-letter-exchange': 'amq.topic' })
    let count = 0
    for (const name of 'ab') {
      test.consume(test.queue(name, SUBSCRIPTION), (_, delivery) => ++count < 50 && delivery.reject())
      test.bind('amq.topic', name, '#')
    }
    test.publish('amq.topic', 'x')
    await test.pass(100)
    assert.deepEqual([count, test.host.queues.find(DLQ)], [4, undefined])
  })
})
