import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { isBusy, MqError } from '../../../base/errors.ts'
import type { QueueMessage } from '../../../broker/queues/model/queue-message.ts'
import { QUEUES_TOPIC } from '../../../protocol/model/names.ts'
import { LOCAL_MARK } from '../../../protocol/model/remote-storage.ts'
import { OPERATOR } from '../../amqp/model/types/clients.ts'
import { testMessage } from '../../amqp/test-kit/test-hosts.ts'
import { TestBridge } from '../test-kit/test-bridge.ts'
import { HELD_RECORDS_FEATURE } from './records/held-records.ts'
import { bridgeModel } from './topic-bridge.ts'
import { streamTopicOf } from './topics/vhost-topics.ts'

const SHARES = Array.from({ length: 21 }, (_, index) => index / 20)
const STREAM = streamTopicOf('/', 's')

/** The topic `orders`, a queue and a stream get the messages of `amq.topic`. */
async function opened(t: TestContext): Promise<TestBridge> {
  const test = new TestBridge(t)
  test.fixture.topic('orders', 1)
  test.subscribe('q', '#')
  test.bind('amq.topic', test.queue('s', { 'x-queue-type': 'stream' }).name, '#')
  await test.pass(1000)
  return test
}

function message(body: string, exchange = 'amq.topic', headers = {}): QueueMessage {
  const made = testMessage(exchange, ['orders.paid'], { headers })
  made.setBody(Buffer.from(body))
  return made
}

function commit({ host: { publisher } }: TestBridge, ...messages: QueueMessage[]): void {
  publisher.storeAll(
    messages.map((each) => publisher.route(each)),
    OPERATOR,
  )
}

/** Kills the broker when the write of this turn has got so far. */
async function cutNextWrite({ fixture, run: { disk } }: TestBridge, share: number): Promise<void> {
  disk.crashAt(disk.opCount, share)
  await fixture.clock.advance(0)
  assert.ok(disk.hasCrashed)
}

async function contents(test: TestBridge): Promise<string[][]> {
  await test.pass(1000)
  return [await test.bodies('q'), await test.fixture.bodies('orders'), await test.fixture.bodies(STREAM)]
}

describe('records in topics and streams', () => {
  it('have all messages of a transaction or none, wherever a crash cuts the log', async (t) => {
    // equal messages must not be taken for each other
    const bodies = ['a', 'a', 'b', 'a']
    const counts = new Set<number>()
    for (const share of SHARES) {
      const test = await opened(t)
      commit(test, message('a'))
      await test.pass(0)
      commit(test, ...bodies.map((body) => message(body)))
      await cutNextWrite(test, share)
      await test.crash()
      const [queued = [], ...others] = await contents(test)
      assert.deepEqual(queued, queued.length > 1 ? ['a', ...bodies] : ['a'])
      assert.deepEqual(others, [queued, queued], `share ${share}`)
      counts.add(queued.length)
    }
    assert.deepEqual([...counts], [1, 5])
  })

  it('are not held for a topic that must stay out of the bucket', async (t) => {
    for (const isLocal of [false, true]) {
      const test = new TestBridge(t)
      const { policies, store } = test.fixture.broker
      store.owner.hasTieredGroup = () => true
      test.fixture.topic('orders', 1)
      if (isLocal) policies.set('orders', new Map([[LOCAL_MARK, 'true']]))
      await test.pass(1000)
      commit(test, message('private'))
      await test.pass(1000)
      const copies = (await test.fixture.bodies(QUEUES_TOPIC)).filter((body) => body.includes('private'))
      assert.deepEqual([await test.fixture.bodies('orders'), copies.length], [['private'], isLocal ? 0 : 1])
    }
  })

  it('are completed once, between the records of others, also after a second crash [sweep]', async (t) => {
    const bodies = Array.from({ length: 12 }, (_, index) => `m${index % 2}`)
    for (const share of [0.2, 0.5, 0.8]) {
      const test = await opened(t)
      commit(test, ...bodies.map((body) => message(body)))
      await cutNextWrite(test, 0.75)
      const starting = test.crash()
      const refusals: unknown[] = []
      test.fixture.put({ topic: 'orders', body: 'foreign' })
      test.broker.queues.listen({
        serving() {
          try {
            test.send('amq.topic', 'orders.paid', 'early')
          } catch (error) {
            refusals.push(isBusy(error))
          }
        },
      })
      const { mock } = t.mock.method(test.broker.queues, 'seal', () => {
        mock.restore()
        test.run.disk.crashAt(test.run.disk.opCount, share)
      })
      await starting
      await test.pass(100)
      assert.deepEqual([refusals[0], test.run.disk.hasCrashed], [true, true])
      await test.crash()
      const [queued, topic = [], stream] = await contents(test)
      const at = topic.indexOf('foreign')
      assert.ok(at > 0 && at < bodies.length)
      assert.deepEqual([queued, topic.toSpliced(at, 1), stream], [bodies, bodies, bodies])
    }
  })

  it('get a due message once [sweep]', async (t) => {
    for (const share of SHARES) {
      const test = await opened(t)
      test.exchange('later', 'x-delayed-message', { arguments: { 'x-delayed-type': 'fanout' } })
      test.bind('later', 'amq.topic')
      commit(test, message('a', 'later', { 'x-delay': 500 }), message('b', 'later', { 'x-delay': 500 }))
      await test.pass(100)
      const { disk } = test.run
      const { mock } = t.mock.method(test.host.publisher, 'forward', (...args: [string, QueueMessage]) => {
        mock.restore()
        disk.crashAt(disk.opCount, share)
        return test.host.publisher.forward(...args)
      })
      await test.pass(1000)
      assert.ok(disk.hasCrashed)
      await test.crash()
      assert.deepEqual(await contents(test), Array(3).fill(['a', 'b']), `share ${share}`)
    }
  })

  it('are readable with the confirm, in the order of their sends, with large headers too', async (t) => {
    const test = await opened(t)
    const large = { text: 'x'.repeat(40_000) }
    commit(test, message('held'), message('large', 'amq.topic', large))
    test.send('amq.topic', 'orders.paid', 'plain')
    const stored = () => test.broker.store.queues.existing('orders', 0)?.maxOffset
    const confirmed = new Promise((resolve) => test.broker.queues.whenStored(() => resolve(stored())))
    assert.equal(await test.fixture.clock.advanceUntilSettled(confirmed, 1000), 3)
    test.send('amq.topic', 'orders.paid', 'large', { headers: large })
    const [queued, [first, held, third, direct] = []] = await contents(test)
    assert.deepEqual([queued, first, third], [['held', 'large', 'plain', 'large'], 'held', 'plain'])
    assert.equal(held, direct)
    assert.equal(test.broker.queues.totals.published, 8)
  })

  it('keep nothing of a transaction whose queues fail [sweep]', async (t) => {
    const test = await opened(t)
    commit(test, message('a'))
    const { mock } = t.mock.method(test.broker.queues, 'publishAll', () => {
      throw new MqError('notWritable', 'the next file cannot be created')
    })
    assert.throws(() => commit(test, message('b'), message('c')), { kind: 'notWritable' })
    mock.restore()
    commit(test, message('d'))
    await test.pass(0)
    await test.crash()
    assert.deepEqual(await contents(test), Array(3).fill(['a', 'd']))
  })

  it('wait for a topic that fails, without holding up others', async (t) => {
    const test = await opened(t)
    const { writer } = test.broker.feature(bridgeModel).access
    const append = writer.append.bind(writer)
    const { mock } = t.mock.method(writer, 'append', (...args: Parameters<typeof append>) => {
      if (args[0].name === 'orders') throw new MqError('storeUnreadable', 'the folder is unreadable')
      return append(...args)
    })
    commit(test, message('a'))
    await test.pass(500)
    assert.throws(() => test.send('amq.topic', 'orders.paid', 'b'), { kind: 'busy' })
    test.send('amq.topic', 'other', 'c')
    assert.deepEqual(await contents(test), [['a', 'c'], [], ['a', 'c']])
    mock.restore()
    assert.deepEqual((await contents(test))[1], ['a'])
  })

  it('are dropped with their topic', async (t) => {
    const test = await opened(t)
    commit(test, message('a'))
    test.host.queues.delete('s', OPERATOR)
    await test.pass(1000)
    test.send('amq.topic', 'orders.paid', 'b')
    await test.pass(0)
    assert.deepEqual(await test.fixture.bodies('orders'), ['a', 'b'])
  })

  it('need the feature only if they are atomic, and do without it below its level', async (t) => {
    const test = await opened(t)
    const { features } = test.broker.store
    test.send('amq.topic', 'orders.paid', 'a')
    features.adopt({ ...features.state, level: HELD_RECORDS_FEATURE.level - 1 })
    commit(test, message('b'))
    assert.deepEqual(await contents(test), Array(3).fill(['a', 'b']))
    assert.ok(!features.state.used.includes(HELD_RECORDS_FEATURE.name))
  })
})
