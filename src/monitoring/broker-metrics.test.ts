import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { boundTo, SERIES_MAX } from '../base/metric.ts'
import { runToEnd } from '../base/steps.ts'
import { QueuesFixture } from '../broker/test-kit/test-queues.ts'
import { rocketmqModel } from '../modules/rocketmq/model/rocketmq-model.ts'
import { TestPops } from '../modules/rocketmq/test-kit/test-pops.ts'
import { ModuleFixture } from '../modules/test-kit/module-fixture.ts'
import { brokerMetrics, Scrape } from './broker-metrics.ts'
import { metricsOfBroker } from './metrics-page.ts'

/** All values of a metric, each after its labels. */
async function valuesOf(
  test: ModuleFixture,
  name: string,
  scrape = metricsOfBroker(test.broker),
): Promise<string[]> {
  const metric = scrape.find((each) => each.name === name) ?? assert.fail(`no metric ${name}`)
  const samples = await metric.samples(undefined)
  return [...samples]
    .flatMap((sample) => sample ?? [])
    .map(({ labels, value }) => [...Object.values(labels), value].join(' '))
}

describe('brokerMetrics', () => {
  it('add up all queues in several turns, and label only the longest', async (t) => {
    const f = new QueuesFixture({ commitLogFileBytes: 1024 * 1024 })
    t.after(() => f.test.close())
    for (let index = 0; index < 40_000; index++) f.queue(`q${index}`)
    f.publish('last', 'abc')
    await f.consume('last', 1)
    await f.stored()
    const { broker, clock } = f.test
    const scrape = metricsOfBroker(broker)
    const reading = valuesOf(f.test, 'ternmq_queues', scrape)
    const nextTurn = new Promise((resolve) => clock.endOfTurn(() => resolve('paused')))
    const first = Promise.race([reading, nextTurn])
    await clock.advanceUntilSettled(reading, 1000)
    assert.equal(await first, 'paused')
    const ready = await valuesOf(f.test, 'ternmq_queue_ready_messages', scrape)
    assert.deepEqual([ready.length, ready[0]], [1000, '/ last 2'])
    for (const [name, value] of Object.entries({
      '': 40_001,
      _unacked_messages: 1,
      _size_bytes: 3,
      _published_total: 3,
    }))
      assert.deepEqual(await valuesOf(f.test, `ternmq_queues${name}`, scrape), [String(value)])
  })

  it('count messages by their own type, and retries when they are due', async (t) => {
    const test = ModuleFixture.open()
    t.after(() => test.close())
    test.topic('orders')
    const physicalOffset = await test.send({ topic: 'orders' })
    for (const properties of [{ __SHARDINGKEY: 'k' }, {}, { DELAY: '1' }, { TRAN_MSG: 'true', PGROUP: 'g' }])
      await test.send({ topic: 'orders', properties })
    const given = { group: 'g', physicalOffset, delayLevel: 1, reconsumeTimesMax: 16, isUnitMode: false }
    await Promise.all([test.broker.feature(rocketmqModel).retry.sendBack(given), test.clock.advance(2000)])
    assert.deepEqual((await valuesOf(test, 'rocketmq_messages_in_total')).sort(), [
      '%RETRY%g delay false 1',
      'RMQ_SYS_TRANS_HALF_TOPIC transaction true 1',
      'SCHEDULE_TOPIC_XXXX delay true 1',
      'orders delay false 1',
      'orders fifo false 1',
      'orders normal false 2',
    ])
  })

  it('show messages that are popped again under their topic', async (t) => {
    const test = ModuleFixture.open()
    t.after(() => test.close())
    test.topic('orders')
    await test.send({ topic: 'orders' })
    const pops = new TestPops(test, { group: 'TOOLS_CONSUMER' })
    await pops.pop()
    await test.clock.advance(15_000)
    await pops.pop()
    assert.deepEqual(await valuesOf(test, 'rocketmq_messages_out_total'), [
      'orders TOOLS_CONSUMER false false 1',
      'orders TOOLS_CONSUMER false true 1',
    ])
    assert.deepEqual(
      (await valuesOf(test, 'rocketmq_consumer_lag_messages')).map((line) => line.slice(0, -2)),
      ['orders TOOLS_CONSUMER false false', 'orders TOOLS_CONSUMER false true'],
    )
    const { freeBytes, totalBytes } = test.host.disk.space(test.broker.store.settings.rootDir)
    assert.deepEqual(await valuesOf(test, 'rocketmq_storage_size_bytes'), [
      `local disk ${totalBytes - freeBytes}`,
    ])
  })

  it('sum the lag of all queues, and show the age of the oldest message', async (t) => {
    const test = ModuleFixture.open()
    t.after(() => test.close())
    test.topic('orders')
    for (const queueId of [0, 1, 0, 1]) {
      await test.send({ topic: 'orders', queueId })
      await test.clock.advance(1000)
    }
    test.broker.groups.getOrCreate('g')
    for (const [queueId, offset] of [1, 0, 0].entries())
      test.broker.offsets.of('g', 'orders').commit(queueId, offset)
    assert.deepEqual(await valuesOf(test, 'rocketmq_consumer_lag_messages'), ['orders g false false 3'])
    const latency = await valuesOf(test, 'rocketmq_consumer_lag_latency_milliseconds')
    assert.deepEqual(latency, ['orders g false false 3000'])
  })

  it('have no lag in a topic that the consumers of a group have left', async (t) => {
    const test = ModuleFixture.open()
    t.after(() => test.close())
    test.broker.groups.getOrCreate('g')
    for (const topic of ['old', 'new']) {
      test.topic(topic)
      await test.send({ topic })
      test.broker.offsets.of('g', topic).commit(0, 0)
    }
    const name = 'rocketmq_consumer_lag_messages'
    assert.deepEqual((await valuesOf(test, name)).sort(), ['new g false false 1', 'old g false false 1'])
    test.consume('g', ['new'])
    assert.deepEqual(await valuesOf(test, name), ['new g false false 1'])
  })

  it('have no lag for a deleted group, whose offsets are kept', async (t) => {
    const test = ModuleFixture.open()
    t.after(() => test.close())
    test.topic('orders')
    await test.send({ topic: 'orders' })
    test.broker.groups.getOrCreate('g')
    test.broker.offsets.of('g', 'orders').commit(0, 0)
    const name = 'rocketmq_consumer_lag_messages'
    assert.deepEqual(await valuesOf(test, name), ['orders g false false 1'])
    test.broker.groups.delete('g')
    assert.deepEqual(await valuesOf(test, name), [])
  })

  it('count a producer once if other members pass on its heartbeats', async (t) => {
    const test = ModuleFixture.open({ settings: { isRaftMember: true } })
    t.after(() => test.close())
    const { clients } = test.broker
    const direct = test.produce('shop', 1)
    const data = {
      clientID: '',
      consumers: [],
      producerGroups: ['shop'],
      withoutSub: false,
      heartbeatFingerprint: 0,
    }
    for (const [index, clientId] of [direct.clientId, direct.clientId, 'other', 'other'].entries()) {
      const relayed = { ...direct, clientId, connectionId: index + 2, isRelayed: true }
      runToEnd(clients.takingHeartbeat(relayed, data, 0, () => true))
    }
    assert.equal((await valuesOf(test, 'rocketmq_producer_connections')).length, 2)
  })

  it('show that the lag has reached the limit of series', async (t) => {
    const test = ModuleFixture.open()
    t.after(() => test.close())
    test.topic('orders')
    test.broker.groups.getOrCreate('g')
    test.broker.offsets.of('g', 'orders').commit(0, 0)
    const name = 'ternmq_consumer_lags_at_limit'
    assert.deepEqual(await valuesOf(test, name), ['0'])
    class FullScrape extends Scrape {
      override get lags(): Scrape['lags'] {
        return super.lags.then(([lag = assert.fail()]) => Array.from({ length: SERIES_MAX }, () => lag))
      }
    }
    assert.deepEqual(await valuesOf(test, name, boundTo(brokerMetrics, new FullScrape(test.broker))), ['1'])
  })

  it('count a rollback for the topic of its message', async (t) => {
    const test = ModuleFixture.open()
    t.after(() => test.close())
    test.topic('orders')
    const physicalOffset = await test.send({ topic: 'orders', properties: { TRAN_MSG: 'true', PGROUP: 'g' } })
    const half = { group: 'g', queueOffset: 0, physicalOffset, isFromCheck: false }
    test.broker.feature(rocketmqModel).transactions.end({ ...half, ending: 'ROLLED_BACK' }, () => undefined)
    await test.clock.advance(100)
    assert.deepEqual(await valuesOf(test, 'rocketmq_rollback_messages_total'), ['orders 1'])
  })

  it('include timers, transactions and dead letters', async (t) => {
    const test = ModuleFixture.open()
    t.after(() => test.close())
    test.topic('orders')
    test.consume('billing', ['orders'])
    const at = await test.send({ topic: 'orders' })
    assert.equal(test.pull('billing', 'orders', 0, 0), 1)
    const given = { group: 'billing', physicalOffset: at, delayLevel: -1, isUnitMode: false }
    await Promise.all([
      test.broker.feature(rocketmqModel).retry.sendBack({ ...given, reconsumeTimesMax: undefined }),
      test.clock.advance(100),
    ])
    assert.deepEqual(await valuesOf(test, 'rocketmq_send_to_dlq_messages_total'), ['orders billing false 1'])
    await test.send({ topic: 'orders', properties: { TIMER_DELAY_SEC: '5' } })
    assert.deepEqual(await valuesOf(test, 'rocketmq_timing_messages'), ['orders 1'])
    assert.deepEqual(await valuesOf(test, 'rocketmq_timer_dequeue_lag'), ['1'])
    assert.deepEqual(await valuesOf(test, 'rocketmq_timer_enqueue_latency_milliseconds'), ['0'])
    await test.clock.advance(6000)
    assert.deepEqual(await valuesOf(test, 'rocketmq_timing_messages'), [])
    assert.deepEqual(await valuesOf(test, 'rocketmq_timer_enqueue_total'), ['orders 1'])
    assert.deepEqual(await valuesOf(test, 'rocketmq_timer_dequeue_total'), ['orders 1'])
    assert.deepEqual(await valuesOf(test, 'rocketmq_timer_enqueue_lag'), ['0'])
    const properties = { TRAN_MSG: 'true', PGROUP: 'g' }
    const physicalOffset = await test.send({ topic: 'orders', properties })
    assert.deepEqual(await valuesOf(test, 'rocketmq_half_messages'), ['1'])
    const half = { group: 'g', queueOffset: 0, physicalOffset, isFromCheck: false }
    test.broker.feature(rocketmqModel).transactions.end({ ...half, ending: 'COMMITTED' }, () => undefined)
    await test.clock.settle()
    assert.deepEqual(await valuesOf(test, 'rocketmq_half_messages'), ['0'])
    assert.deepEqual(await valuesOf(test, 'rocketmq_commit_messages_total'), ['orders 1'])
    assert.deepEqual(await valuesOf(test, 'rocketmq_rollback_messages_total'), [])
    await test.send({ topic: 'orders' })
    // RocketMQ counts both only in their system topics
    assert.deepEqual((await valuesOf(test, 'rocketmq_messages_in_total')).sort(), [
      'RMQ_SYS_TRANS_HALF_TOPIC transaction true 1',
      'orders normal false 2',
      'rmq_sys_wheel_timer delay true 1',
    ])
    assert.deepEqual(await valuesOf(test, 'ternmq_messages_released_total'), [
      'orders transaction 1',
      'orders delay 1',
    ])
  })
})
