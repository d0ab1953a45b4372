import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ModuleFixture } from '../../../test-kit/module-fixture.ts'
import { rocketmqModel } from '../rocketmq-model.ts'

describe('GroupMembers', () => {
  it('commits only offsets of the queue, and only for the holder of its lock', async (t) => {
    const test = ModuleFixture.open()
    t.after(() => test.close())
    const { offsets } = test.broker
    const { locks, members } = test.broker.feature(rocketmqModel)
    const queue = { topic: 'orders', queueId: 0 }
    test.topic('orders', 1)
    for (let i = 0; i < 3; i++) await test.send(queue)
    locks.lock('g', test.consume('g', ['orders'], 1).clientId, [queue], test.clock.nowMs(), 1)
    members.commit(1, 'g', queue, 2)
    assert.throws(() => members.commit(5, 'g', queue, 0), { kind: 'noPermission' })
    for (const offset of [Number.NaN, 0.5, -1, 4])
      assert.throws(() => members.commit(1, 'g', queue, offset), { kind: 'invalidParameter' })
    assert.equal(offsets.find('g', 'orders')?.get(0), 2)
  })
})
