import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { rocketmqModel } from '../../../modules/rocketmq/model/rocketmq-model.ts'
import { TestPops } from '../../../modules/rocketmq/test-kit/test-pops.ts'
import { ModuleFixture } from '../../../modules/test-kit/module-fixture.ts'
import { subscriptionGroupConfig } from '../../../protocol/model/subscription-group-config.ts'

/** With the properties that the broker adds, a record has no room for another one. */
const properties = { UNIQ_KEY: 'id', large: 'x'.repeat(32_685) }

/** What Java's consumers add to a message that they send to their retry topic. */
const ofConsumer = {
  MIN_OFFSET: '0',
  MAX_OFFSET: '9',
  CONSUME_START_TIME: '1700000000000',
  ORIGIN_MESSAGE_ID: 'A'.repeat(32),
  RETRY_TOPIC: 'orders',
  RECONSUME_TIME: '3',
  MAX_RECONSUME_TIMES: '2',
  DELAY: '3',
}

function setUp(t: TestContext): ModuleFixture {
  const test = ModuleFixture.open({ store: { commitLogFileBytes: 1024 * 1024 } })
  t.after(() => test.close())
  test.topic('orders', 1)
  return test
}

describe('a message whose properties fill the record', () => {
  it('is accepted, unless it is delayed or transactional', async (t) => {
    const test = setUp(t)
    await test.send({ topic: 'orders', properties })
    assert.equal((await test.messages('orders'))[0]?.properties.get('large'), properties.large)
    for (const request of [{ DELAY: '1' }, { TIMER_DELAY_SEC: '5' }, { TRAN_MSG: 'true' }])
      assert.throws(
        () => test.put({ topic: 'orders', properties: { large: 'x'.repeat(32_000), ...request } }),
        /a delayed or transactional message may have at most 31743/,
      )
  })

  it('becomes a dead letter when it is sent back', async (t) => {
    const test = setUp(t)
    const physicalOffset = await test.send({ topic: 'orders', properties })
    const request = { group: 'g', physicalOffset, delayLevel: 0, reconsumeTimesMax: 16, isUnitMode: false }
    assert.equal(
      await test.clock.advanceUntilSettled(test.broker.feature(rocketmqModel).retry.sendBack(request), 1000),
      'deadLetter',
    )
    const [dead] = await test.messages('%DLQ%g')
    assert.equal(dead?.properties.get('large'), properties.large)
    assert.equal(dead?.properties.get('RETRY_TOPIC'), 'orders')
  })

  it('becomes a dead letter when its consumer sends it to the retry or dead-letter topic', async (t) => {
    const test = setUp(t)
    for (const topic of ['%RETRY%g', '%DLQ%g']) test.broker.feature(rocketmqModel).retry.topicForSend(topic)
    const returned = { ...properties, ...ofConsumer }
    await test.send({ topic: '%RETRY%g', properties: returned, reconsumeTimes: 17 })
    await test.send({ topic: '%RETRY%g', properties: returned, reconsumeTimes: 1 })
    await test.send({ topic: '%DLQ%g', properties: { ...returned, DELAY: '0' } })
    await test.send({ topic: '%RETRY%g', properties: { ...returned, RETRY_TOPIC: 't'.repeat(127) } })
    assert.deepEqual(
      (await test.messages('%DLQ%g')).map(({ properties }) => [
        properties.get('large'),
        properties.get('RETRY_TOPIC'),
      ]),
      ['orders', 'orders', 'orders', undefined].map((origin) => [properties.large, origin]),
    )
  })

  it('is refused and not counted if its own properties are too large for a dead letter', async (t) => {
    const test = setUp(t)
    test.broker.feature(rocketmqModel).retry.topicForSend('%RETRY%g')
    test.broker.offsets.of('g', 'orders').commit(0, 0)
    const send = (large: string): Promise<number> =>
      test.send({ topic: '%RETRY%g', properties: { ...ofConsumer, large }, reconsumeTimes: 17 })
    await assert.rejects(send('x'.repeat(32_767)), { kind: 'messageIllegal' })
    await send('x')
    assert.equal(
      test.broker.stats.find('SNDBCK2DLQ_TIMES', 'Owner@orders@g@SEND_BACK_TO_DLQ')?.statsMinute.sum,
      1,
    )
  })

  it('is retried and becomes a dead letter if it has the maximum number of properties', async (t) => {
    const test = setUp(t)
    test.broker.feature(rocketmqModel).retry.topicForSend('%RETRY%g')
    const own = Object.fromEntries(Array.from({ length: 491 }, (_, index) => [`n${index}`, 'v']))
    const returned = { ...own, UNIQ_KEY: 'id', ...ofConsumer }
    await test.send({ topic: '%RETRY%g', properties: returned, reconsumeTimes: 1 })
    await test.send({ topic: '%RETRY%g', properties: returned, reconsumeTimes: 17 })
    await test.clock.advance(10_001)
    for (const topic of ['%RETRY%g', '%DLQ%g']) {
      const [message] = await test.messages(topic)
      assert.ok(
        Object.keys(own).every((name) => message?.properties.has(name)),
        topic,
      )
    }
    await assert.rejects(
      test.send({ topic: '%RETRY%g', properties: { ...returned, more: 'v' } }),
      /493 properties, more than 492/,
    )
  })

  it('is popped again until it is a dead letter', async (t) => {
    const test = setUp(t)
    test.broker.groups.put(subscriptionGroupConfig('billing', { retryMaxTimes: 1 }))
    await test.send({ topic: 'orders', properties })
    const pops = new TestPops(test)
    for (const topic of ['orders', '%RETRY%billing_orders']) {
      assert.deepEqual(
        (await pops.pop())?.map(({ message }) => [message.topic, message.properties.get('large')]),
        [[topic, properties.large]],
      )
      await test.clock.advance(15_000)
    }
    assert.deepEqual(await test.bodies('%DLQ%billing'), ['body'])
  })
})
