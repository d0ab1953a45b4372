import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { subscriptionGroupConfig } from '../../protocol/model/subscription-group-config.ts'
import { TestPops } from '../pop/test-pops.ts'
import { BrokerFixture } from '../test-kit/broker-fixture.ts'

/** With the properties that the broker adds, a record has no room for another one. */
const properties = { UNIQ_KEY: 'id', large: 'x'.repeat(32_685) }

function setUp(t: TestContext): BrokerFixture {
  const test = BrokerFixture.open({ store: { commitLogFileBytes: 1024 * 1024 } })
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
      await test.clock.advanceUntilSettled(test.broker.retry.sendBack(request), 1000),
      'deadLetter',
    )
    assert.equal((await test.messages('%DLQ%g'))[0]?.properties.get('large'), properties.large)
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
