import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MqError } from '../../../base/errors.ts'
import { JournalWriter } from '../../../broker/queues/journal/journal-writer.ts'
import type { QueueMessage } from '../../../broker/queues/model/queue-message.ts'
import { textOf } from '../../../broker/test-kit/test-queues.ts'
import { OPERATOR } from '../../amqp/model/types/clients.ts'
import { NO_LOCAL_ARGUMENT } from '../../amqp/model/types/jms-format.ts'
import { ROUTED } from '../../amqp/model/types/outcome.ts'
import { TEST_FORMAT, testMessage } from '../../amqp/test-kit/test-hosts.ts'
import { STRANGER, TestBridge } from '../test-kit/test-bridge.ts'
import { dueTopicOf } from './topics/vhost-topics.ts'

function delayed(body: string, fields: Partial<QueueMessage> = {}): QueueMessage {
  const message = Object.assign(testMessage('', ['q']), { delayMs: 1500 }, fields)
  message.setBody(Buffer.from(body))
  return message
}

function commit({ host: { publisher } }: TestBridge, ...messages: QueueMessage[]): void {
  publisher.storeAll(
    messages.map((message) => publisher.route(message)),
    OPERATOR,
  )
}

describe('a delayed send', () => {
  it('is routed when it is due, with the bindings of that time and its origin', async (t) => {
    const test = new TestBridge(t)
    const message = delayed('a', { exchange: 'amq.direct', origin: 'me' })
    assert.equal(test.host.publisher.publish(message, OPERATOR), ROUTED)
    for (const name of ['me', 'you'])
      test.bind('amq.direct', test.queue(name).name, 'q', { [NO_LOCAL_ARGUMENT]: name })
    await test.pass(1499)
    assert.deepEqual(await test.bodies('you'), [])
    await test.pass(20)
    assert.deepEqual([await test.bodies('me'), await test.bodies('you')], [[], ['a']])
  })

  it('stays in its virtual host, and ends with it', async (t) => {
    const test = new TestBridge(t)
    test.queue('q')
    test.hosts.put('other')
    for (const { name, publisher } of test.hosts.all()) publisher.publish(delayed(name), OPERATOR)
    await test.pass(2000)
    assert.deepEqual(await test.bodies('q'), ['/'])
    await test.hosts.delete('other')
    assert.equal(test.broker.topics.get(dueTopicOf('other', '')), undefined)
  })

  it('lives from the time of the send', async (t) => {
    const test = new TestBridge(t)
    const got: string[] = []
    test.queue('dead')
    const queue = test.queue('q', { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'dead' })
    test.consume(queue, (message) => got.push(`${textOf(message)} ${Math.round(message.ttlMs / 100)}`))
    commit(test, delayed('short', { ttlMs: 1000 }), delayed('long', { ttlMs: 2000 }))
    await test.pass(1600)
    assert.deepEqual([got, await test.bodies('dead')], [['long 5'], ['short']])
  })

  it('is dropped if its transaction fails, unlike those before and after it', async (t) => {
    const test = new TestBridge(t)
    test.queue('q')
    commit(test, delayed('before'))
    const publishAll = t.mock.method(test.broker.queues, 'publishAll', () => assert.fail('no space'))
    const fail = () =>
      assert.throws(() => commit(test, delayed('a'), delayed('b'), delayed('c', { delayMs: 0 })), /no space/)
    fail()
    commit(test, delayed('after'))
    fail()
    publishAll.mock.restore()
    await test.pass(100)
    await test.crash()
    await test.pass(2000)
    assert.deepEqual(await test.bodies('q'), ['before', 'after'])
  })

  it('stays dropped after many failed transactions in a row [sweep]', async (t) => {
    const test = new TestBridge(t)
    test.queue('q')
    const { mock } = t.mock.method(test.broker.queues, 'publishAll', () => assert.fail('no space'))
    const fail = (body: string) =>
      assert.throws(() => commit(test, delayed(body), delayed('plain', { delayMs: 0 })), /no space/)
    fail('first')
    commit(test, delayed('between'))
    for (let count = 0; count < 300; count++) fail('again')
    mock.restore()
    commit(test, delayed('after'))
    await test.pass(2000)
    assert.deepEqual(await test.bodies('q'), ['between', 'after'])
  })

  it('does not wait for an earlier one whose dead letter fails', async (t) => {
    const test = new TestBridge(t)
    test.queue('q', { 'x-dead-letter-exchange': 'amq.fanout' })
    test.queue('other')
    t.mock.method(TEST_FORMAT, 'deadLetterHead', () => {
      throw new MqError('busy', 'the target is over its quota')
    })
    commit(test, delayed('a', { ttlMs: 1 }), delayed('b', { key: 'other' }))
    await test.pass(1600)
    assert.deepEqual(await test.bodies('other'), ['b'])
  })

  it('reaches a topic only with the permission that was checked at the send', async (t) => {
    const test = new TestBridge(t)
    const send = (key: string, actor = OPERATOR) =>
      test.host.publisher.publish(delayed(key, { exchange: 'amq.topic', key }), actor)
    Object.assign(test.broker.settings, { hasUsers: true })
    send('orders.early', STRANGER)
    test.fixture.topic('orders', 1)
    assert.throws(() => send('orders.denied', STRANGER), { kind: 'noPermission' })
    send('orders.paid')
    await test.pass(1000)
    assert.deepEqual(await test.fixture.bodies('orders'), [])
    await test.pass(1000)
    assert.deepEqual(await test.fixture.bodies('orders'), ['orders.paid'])
  })

  it('fails its transaction if the delay is too long', async (t) => {
    const test = new TestBridge(t)
    test.queue('q')
    assert.throws(
      () => commit(test, delayed('a'), delayed('b', { delayMs: 2 ** 32 })),
      /at most 4294967295 ms/,
    )
    await test.pass(2000)
    assert.deepEqual(await test.bodies('q'), [])
  })

  for (const later of [[], ['later']])
    it(`is dropped with the entry of its transaction, before ${later.length} more`, async (t) => {
      const test = new TestBridge(t)
      const delayMs = 5000
      test.queue('q')
      commit(test, delayed('kept', { delayMs }))
      await test.pass(1000)
      // the entry is late, so only the records reach the log
      const { open } = JournalWriter.prototype
      const { mock } = t.mock.method(JournalWriter.prototype, 'open', function (this: JournalWriter) {
        return open.call(this, false)
      })
      commit(test, delayed('orphan', { delayMs }), delayed('plain', { delayMs: 0 }))
      await test.pass(0)
      mock.restore()
      await test.crash()
      assert.equal(test.copiesOf('orphan'), 1)
      for (const body of later) commit(test, delayed(body, { delayMs }))
      await test.pass(100)
      await test.crash()
      await test.pass(2 * delayMs)
      assert.deepEqual(await test.bodies('q'), ['kept', ...later])
    })
})
