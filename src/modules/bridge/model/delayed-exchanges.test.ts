import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { textOf } from '../../../broker/test-kit/test-queues.ts'
import { cleanLog } from '../../../broker/test-kit/test-reclaim.ts'
import { SystemTopic } from '../../../protocol/model/names.ts'
import { TEST_FORMAT } from '../../amqp/test-kit/test-hosts.ts'
import { CommittedRecords } from '../../rocketmq/model/import/committed-records.ts'
import { TestPops } from '../../rocketmq/test-kit/test-pops.ts'
import { TestBridge } from '../test-kit/test-bridge.ts'
import { dueTopicOf } from './topics/vhost-topics.ts'

const DAY_MS = 86_400_000

function declare(test: TestBridge): TestBridge {
  test.exchange('later', 'x-delayed-message', { arguments: { 'x-delayed-type': 'direct' } })
  test.queue('q')
  test.bind('later', 'q', 'key')
  return test
}

function delay(test: TestBridge, ...delays: (number | string)[]): void {
  for (const ms of delays) test.send('later', 'key', String(ms), { headers: { 'x-delay': ms } })
}

describe('delayed exchanges', () => {
  it('route a message when it is due, with the bindings of that time', async (t) => {
    const test = declare(new TestBridge(t))
    delay(test, 1500, '300', 0, -5, 'soon', 2 ** 32)
    assert.deepEqual(await test.bodies('q'), ['0', '-5', 'soon', '4294967296'])
    test.queue('new')
    test.bind('later', 'new', 'key')
    await test.pass(1499)
    assert.deepEqual(await test.bodies('new'), ['300'])
    await test.pass(20)
    assert.deepEqual((await test.messages('new')).map(TEST_FORMAT.headersOf), [
      { 'x-delay': -300 },
      { 'x-delay': -1500 },
    ])
    await test.pass(11_000)
    assert.equal(test.broker.retained.starts.of({ topic: dueTopicOf('/', 'later'), queueId: 0 }), 2)
  })

  it('route each message once, over crashes and beyond the retention of the log [sweep]', async (t) => {
    const test = declare(new TestBridge(t))
    const delays = [2500, 3500, 4500, 5500, 10 * DAY_MS]
    delay(test, ...delays)
    await test.pass(2000)
    for (const outcome of ['kill', 'lost', 'torn 1', 'kill'] as const) {
      await test.pass(800)
      await test.crash(outcome)
    }
    test.run.topic('junk')
    for (const count of [4, 5]) {
      await test.run.send('junk', 6, 100_000)
      await test.crash('kill', 6 * DAY_MS)
      await cleanLog(test.fixture)
      await test.pass(2000)
      assert.deepEqual(await test.bodies('q'), delays.slice(0, count).map(String))
    }
  })

  it('keep waiting messages when a full disk deletes those of topics [sweep]', async (t) => {
    const test = declare(
      new TestBridge(t, {
        fileBytes: 65_536,
        capacityBytes: 8 * 1024 * 1024,
        retention: { cleanForciblyRatio: 0.3 },
      }),
    )
    delay(test, 300_000)
    test.run.topic('junk')
    await test.run.send('junk', 100, 30_000)
    await test.pass(200_000)
    assert.ok(test.broker.store.expiredEnd > 0)
    await test.pass(102_000)
    assert.deepEqual(await test.bodies('q'), ['300000'])
  })

  for (const [fileBytes, lateCount] of [
    [2_097_152, 0],
    [1_048_576, 1],
  ] as const)
    it(`drain a disk that they have filled, while ${lateCount} of them must wait longer [sweep]`, async (t) => {
      const retention = { cleanForciblyRatio: 0.55, warningRatio: 0.6 }
      const test = declare(new TestBridge(t, { fileBytes, capacityBytes: 10 * 1024 * 1024, retention }))
      const { store } = test.broker
      const [sent, got]: [string[], string[]] = [[], []]
      test.consume(test.queue('q'), (message, delivery) => {
        got.push(textOf(message).trim())
        delivery.ack()
      })
      if (lateCount > 0) delay(test, 200_000)
      while (store.refusal === undefined) {
        const body = String(sent.length)
        test.send('later', 'key', body.padEnd(100_000), { headers: { 'x-delay': 15_000 } })
        sent.push(body)
        await test.pass(10)
      }
      await test.pass(190_000)
      assert.deepEqual([got.length, store.refusal], [sent.length, undefined])
      await test.pass(11_000)
      assert.deepEqual(got.toSorted(), [...sent, ...Array(lateCount).fill('200000')].toSorted())
    })

  it('let a full disk free files when the clock is set while a due message is refused', async (t) => {
    const test = declare(new TestBridge(t))
    const { store, timers } = test.broker
    await test.pass(100)
    const { end } = store.log
    delay(test, 1000)
    await test.pass(100)
    t.mock.getter(store, 'refusal', () => 'the disk is full')
    t.mock.method(store, 'withPriority', () => assert.fail('the disk is full'))
    await test.pass(1500)
    timers.clockSet(0)
    const first = await test.fixture.clock.advanceUntilSettled(timers.retainFrom(store.log.end), 1000)
    assert.ok(end > 0 && end <= first && first < store.log.end)
    t.mock.restoreAll()
    await test.pass(2000)
    assert.deepEqual(await test.bodies('q'), ['1000'])
  })

  it('hold no file of a full disk when only other timers wait', async (t) => {
    const test = declare(new TestBridge(t))
    const { store } = test.broker
    test.fixture.topic('other')
    test.fixture.put({ topic: 'other', body: 'late', properties: { TIMER_DELAY_SEC: '500' } })
    delay(test, 1000)
    await test.pass(2000)
    const { end } = store.log
    assert.equal(
      await test.fixture.clock.advanceUntilSettled(
        store.owner.waitingFrom?.(end, true) ?? assert.fail(),
        1000,
      ),
      end,
    )
  })

  it('count a due message that may not enter its only destination', async (t) => {
    const test = declare(new TestBridge(t))
    Object.assign(test.broker.settings, { hasUsers: true })
    test.fixture.topic('orders')
    test.bind('later', 'amq.topic', 'orders')
    for (const key of ['orders', 'key']) test.send('later', key, 'a', { headers: { 'x-delay': 100 } })
    await test.pass(1000)
    assert.equal(test.broker.queues.totals.unroutable, 1)
  })

  it('hide waiting messages from the readers of timers, and drop them with the exchange', async (t) => {
    const test = declare(new TestBridge(t))
    const { messages, store } = test.broker
    const position = store.log.end
    delay(test, 1000)
    await test.pass(0)
    const topic = SystemTopic.TIMER
    assert.ok(store.recordAt(position))
    assert.equal(messages.at(position), undefined)
    assert.deepEqual(await new TestPops(test.fixture, { topic }).bodies(), [])
    assert.equal(
      (await new CommittedRecords(test.broker).read({ topic, queueId: 0 }, 0, 9)).records.length,
      0,
    )
    test.host.exchanges.delete('later')
    assert.equal(test.broker.timers.usesDurableTimers, false)
    delay(declare(test), 2000)
    await test.pass(3000)
    assert.deepEqual(await test.bodies('q'), ['2000'])
  })
})
