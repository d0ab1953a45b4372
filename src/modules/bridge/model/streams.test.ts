import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { QueueMessage } from '../../../broker/queues/model/queue-message.ts'
import { TestReceiver, textOf } from '../../../broker/test-kit/test-queues.ts'
import { cleanLog } from '../../../broker/test-kit/test-reclaim.ts'
import { OPERATOR } from '../../amqp/model/types/clients.ts'
import { type Table, Timestamp } from '../../amqp/model/types/table.ts'
import { TEST_FORMAT, testMessage } from '../../amqp/test-kit/test-hosts.ts'
import { rocketmqModel } from '../../rocketmq/model/rocketmq-model.ts'
import { TestBridge } from '../test-kit/test-bridge.ts'
import { streamTopicOf } from './topics/vhost-topics.ts'

const STREAM = { 'x-queue-type': 'stream' }
const FIRST = { 'x-stream-offset': 'first' }

async function read(
  test: TestBridge,
  name: string,
  table: Table = FIRST,
  host = test.host,
): Promise<TestReceiver> {
  const receiver = Object.assign(new TestReceiver(), { credit: 1000 })
  const options = { isExclusive: false, needsAck: true, prefetch: 1, arguments: table }
  receiver.subscription = host.queues.subscribe(host.queues.get(name, OPERATOR), receiver, options, OPERATOR)
  await test.pass(0)
  return receiver
}

describe('streams', () => {
  it('begin at each form of offset', async (t) => {
    const test = new TestBridge(t)
    test.queue('s', STREAM)
    for (const body of 'abc') {
      test.send('', 's', body)
      await test.pass(10_000)
    }
    const seconds = Math.floor(test.fixture.clock.nowMs() / 1000)
    const starts = [
      'first',
      'last',
      'next',
      1,
      -1,
      4,
      '25s',
      '1Y',
      new Timestamp(seconds - 15),
      new Timestamp(seconds + 99),
    ]
    const receivers = [await read(test, 's', {})]
    for (const start of starts) receivers.push(await read(test, 's', { 'x-stream-offset': start }))
    for (const body of 'de') test.send('', 's', body)
    await test.pass(0)
    assert.equal(
      receivers.map(({ bodies }) => bodies.join('')).join(' '),
      'de abcde cde de bcde abcde e bcde abcde cde de',
    )
    for (const start of ['0s', '3', true, 1.5])
      await assert.rejects(read(test, 's', { 'x-stream-offset': start }), /invalid_stream_offset_arg/)
  })

  for (const name of ['public', 'a private one'])
    it(`keep all properties over a crash: ${name}`, async (t) => {
      const test = new TestBridge(t)
      test.queue(name, STREAM)
      test.bind('amq.fanout', name)
      const sent = ['', 'x'.repeat(40_000)].map((text) => ({
        priority: 3,
        headers: { text, list: [1], TERN_ORIGIN: 'x' },
      }))
      for (const [index, properties] of sent.entries())
        test.send('amq.fanout', 'key', 'b'.repeat(index), properties)
      await test.pass(0)
      await test.crash()
      const got: QueueMessage[] = []
      test.consume(test.queue(name, STREAM), (message) => got.push(message.copy()), { arguments: FIRST })
      await test.pass(100)
      assert.deepEqual(
        got.map((each) => [each.exchange, each.key, textOf(each), TEST_FORMAT.propertiesOf(each)]),
        sent.map((each, index) => [
          'amq.fanout',
          'key',
          'b'.repeat(index),
          { ...each, headers: { ...each.headers, 'x-stream-offset': index } },
        ]),
      )
    })

  it('obey credit and filters', async (t) => {
    const test = new TestBridge(t)
    test.queue('s', STREAM)
    const receiver = await read(test, 's', { 'x-stream-filter': ['a'], 'x-stream-match-unfiltered': true })
    receiver.credit = 1
    for (const body of 'baba') test.send('', 's', body, { headers: { 'x-stream-filter-value': body } })
    test.send('', 's', 'plain')
    await test.pass(0)
    assert.deepEqual(receiver.bodies, ['a'])
    receiver.grant(9)
    await test.pass(0)
    assert.deepEqual(receiver.bodies, ['a', 'a', 'plain'])
  })

  it('keep messages for ever, unless an argument or a policy limits them [sweep]', async (t) => {
    const test = new TestBridge(t, { fileBytes: 65_536 })
    const limits = {
      kept: {},
      'by age': { 'x-max-age': '1m' },
      'by size': { 'x-max-length-bytes': 50_000 },
      policy: {},
    }
    for (const [name, table] of Object.entries(limits)) {
      test.queue(name, { ...STREAM, ...table })
      for (let index = 0; index < 10; index++) test.send('', name, 'x'.repeat(10_000))
    }
    test.policy('short', { 'max-age': '1m' }, { pattern: '^policy$' })
    await test.pass(100_000)
    await test.crash('kill', 100 * 3_600_000)
    await cleanLog(test.fixture)
    assert.ok(test.broker.store.log.minOffset > 0)
    const counts: number[] = []
    for (const name of Object.keys(limits)) counts.push((await read(test, name)).got.length)
    assert.deepEqual(counts, [10, 0, 5, 0])
  })

  it('share a topic with other clients in the default host only', async (t) => {
    const test = new TestBridge(t)
    const { broker, fixture } = test
    test.hosts.put('other')
    const other = test.hosts.get('other')
    other.queues.declare(test.host.queues.definitionOf(test.queue('a.b', STREAM)), OPERATOR)
    test.send('', 'a.b', 'published')
    await fixture.send({ topic: 'amq%stream%a%b', body: 'sent' })
    const position = broker.store.log.end
    other.publisher.publish(testMessage('', ['a.b']), OPERATOR)
    assert.deepEqual((await read(test, 'a.b')).bodies, ['published', 'sent'])
    assert.deepEqual((await read(test, 'a.b', FIRST, other)).bodies, [''])
    const topic = streamTopicOf('other', 'a.b')
    assert.equal(broker.messages.at(position), undefined)
    assert.throws(() => fixture.pull('group', topic, 0, 0), /not readable/)
    assert.throws(() => broker.feature(rocketmqModel).sends.topicFor(topic, () => assert.fail()), /forbidden/)
    assert.throws(() => fixture.topic(topic), /system topic/)
    assert.throws(() => broker.deletions.deleteTopicSafely(topic), /system topic/)
    await test.hosts.delete('other')
    assert.equal(broker.topics.get(topic), undefined)
  })

  it('get a private topic while only virtual hosts have users, and keep the topic that they have', async (t) => {
    const test = new TestBridge(t)
    test.queue('old', STREAM)
    test.fixture.topic('amq%stream%new')
    test.broker.topics.locksStreams = () => true
    test.queue('new', STREAM)
    for (const name of ['old', 'new']) test.send('', name, name)
    await test.pass(0)
    assert.deepEqual((await read(test, 'old')).bodies, ['old'])
    await test.crash()
    assert.deepEqual(await test.fixture.bodies('amq%stream%new'), [])
    for (const name of ['old', 'new']) assert.deepEqual((await read(test, name)).bodies, [name])
  })

  it('store no blind routing keys in a public topic, although a delay keeps them', async (t) => {
    const test = new TestBridge(t)
    test.exchange('later', 'x-delayed-message', { arguments: { 'x-delayed-type': 'direct' } })
    const keys: (readonly string[])[] = []
    test.consume(test.queue('s', STREAM), ({ moreKeys }) => keys.push(moreKeys))
    test.bind('later', 's', 'secret')
    test.host.publisher.publish(
      testMessage('later', ['a', 'secret'], { headers: { 'x-delay': 5 } }),
      OPERATOR,
    )
    await test.pass(1000)
    assert.deepEqual(keys, [[]])
  })

  it('cancel their consumers, and begin again, after their deletion or that of their topic', async (t) => {
    const test = new TestBridge(t)
    for (const remove of [
      () => test.broker.deletions.deleteTopic('amq%stream%s'),
      () => test.host.queues.delete('s', OPERATOR),
    ].flatMap((each) => [each, each])) {
      test.queue('s', STREAM)
      test.send('', 's', 'a')
      const receiver = await read(test, 's')
      remove()
      assert.deepEqual([receiver.bodies, receiver.isCancelled], [['a'], true])
    }
  })
})
