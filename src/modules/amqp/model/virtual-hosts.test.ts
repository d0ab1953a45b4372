import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { JOURNAL_QUEUE_ID } from '../../../broker/queues/journal/queue-topic.ts'
import { QUEUES_TOPIC } from '../../../protocol/model/names.ts'
import { TestHosts, testConnection, testMessage } from '../test-kit/test-hosts.ts'
import { amqpModel } from './amqp-model.ts'
import { OPERATOR } from './types/clients.ts'

describe('VirtualHosts', () => {
  it('has the default host and its exchanges without a record', async (t) => {
    const test = new TestHosts(t)
    assert.deepEqual([test.hosts.put('/'), test.exchange('amq.topic', 'topic')], [false, false])
    test.publish('amq.direct')
    assert.throws(() => test.exchange('amq.topic', 'direct'), /inequivalent arg 'type'/)
    assert.throws(() => test.exchange('x', 'other'), /unknown exchange type 'other'/)
    for (const name of ['', 'amq.own']) {
      assert.throws(() => test.exchange(name, 'direct'), { reason: 'accessRefused' })
      assert.throws(() => test.host.exchanges.delete(name), { reason: 'accessRefused' })
    }
    await test.restart()
    assert.equal(test.fixture.broker.store.queues.existing(QUEUES_TOPIC, JOURNAL_QUEUE_ID), undefined)
  })

  it('keeps and applies its settings and policies', async (t) => {
    const test = new TestHosts(t)
    test.hosts.put('/', { defaultQueueType: 'quorum' })
    test.hosts.put('/', { limits: { 'max-queues': 2, 'max-connections': 1 } })
    assert.throws(() => test.hosts.put('/', { limits: { other: 1 } }), /unknown limit/)
    test.policy('p', { 'consumer-timeout': 5 })
    await test.restart()
    assert.equal(test.host.queues.typeOf(test.queue('a')), 'quorum')
    assert.equal(test.host.queues.typeOf(test.queue('b', {}, { isAutoDelete: true })), 'classic')
    assert.equal(test.host.queues.consumerTimeoutMsOf(test.queue('a')), 5)
    assert.throws(() => test.queue('c'), /queue limit in vhost '\/' \(2\) is reached/)
    test.hosts.connect('/', testConnection())
    for (const name of ['/', 'other'])
      assert.throws(() => test.hosts.connect(name, testConnection()), { reason: 'notAllowed' })
  })

  it('deletes a host for good, even the default one', async (t) => {
    const test = new TestHosts(t)
    const events: string[] = []
    const old = test.hosts.connect(
      '/',
      testConnection((reason) => events.push(reason)),
    )
    test.fixture.broker.feature(amqpModel).vhostDirectory.onDeleted((name) => events.push(name))
    test.bind('amq.fanout', test.queue('q').name)
    assert.ok(await test.fixture.broker.feature(amqpModel).vhostDirectory.delete('/'))
    assert.deepEqual(events, ["vhost '/' is deleted", '/'])
    assert.throws(() => old.publisher.publish(testMessage('', ['q']), OPERATOR), { reason: 'notFound' })
    for (let count = 0; (test.fixture.broker.queues.exactBases?.spareBase ?? 0) < 5; count++) {
      test.hosts.put('other', { description: `${count}`.padEnd(2000) })
      await test.pass(5)
    }
    await test.restart()
    assert.deepEqual(
      test.hosts.all().map(({ name }) => name),
      ['other'],
    )
    assert.ok(test.hosts.put('/'))
    assert.deepEqual([test.host.queues.count, test.host.bindings.count], [0, 0])
  })

  it('measures rates before anyone asks, and again after a pause', async (t) => {
    const test = new TestHosts(t)
    const { rates } = test.hosts
    const queue = test.queue('q')
    test.consume(queue, (_message, delivery) => delivery.ack())
    for (const rate of [2, 4]) {
      for (let count = 0; count < 5 * rate; count++) test.publish('', 'q')
      await test.pass(5001)
      for (const each of [rates.of(queue), rates.total()])
        assert.deepEqual(each, { publish: rate, deliver: rate, ack: rate })
      await test.pass(7000)
      assert.deepEqual([rates.of(queue).publish, rates.total().publish], [0, 0])
    }
  })
})
