import assert from 'node:assert/strict'
import { it } from 'node:test'
import { BrokerFixture } from '../../test-kit/broker-fixture.ts'

it('delivered timers are not late, so an import does not take them again', async () => {
  const test = BrokerFixture.open()
  const { name: topic } = test.topic('orders')
  for (const seconds of [1, 2, 3]) await test.send({ topic, properties: { TIMER_DELAY_SEC: `${seconds}` } })
  for (const count of [1, 2]) {
    await test.clock.advance(1100)
    assert.equal((await test.bodies(topic)).length, count)
    assert.equal(test.broker.timers.progress.lateMs, 0)
  }
  await test.close()
})
