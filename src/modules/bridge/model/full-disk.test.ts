import assert from 'node:assert/strict'
import { it } from 'node:test'
import { TestBridge } from '../test-kit/test-bridge.ts'

const MIB = 1024 * 1024

it('a consumer that rejects all messages drains a small full disk', async (t) => {
  const retention = { cleanForciblyRatio: 0.7, warningRatio: 0.75 }
  const test = new TestBridge(t, { fileBytes: 2 * MIB, capacityBytes: 16 * MIB, retention })
  const { store } = test.broker
  const queue = test.queue('q', { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'dead' })
  let left = 0
  test.consume(test.queue('dead'), (_, delivery) => {
    left--
    delivery.ack()
  })
  for (; store.refusal === undefined; left++) {
    test.send('', 'q', 'x'.repeat(900_000))
    await test.pass(10)
  }
  test.consume(queue, (_, delivery) => delivery.reject())
  await test.fixture.clock.advanceUntil(() => left === 0, 400_000)
  assert.equal(left, 0)
  assert.doesNotMatch(test.run.problems.join(), /ENOSPC/)
})
