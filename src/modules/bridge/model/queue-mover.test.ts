import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { TestBridge } from '../test-kit/test-bridge.ts'
import type { MoveResult } from './queue-mover.ts'
import { bridgeModel } from './topic-bridge.ts'

function move(test: TestBridge, topic: string, countMax?: number): Promise<MoveResult> {
  return test.fixture.clock.advanceUntilSettled(
    test.broker.feature(bridgeModel).mover.move(test.queue('q'), topic, countMax),
    5000,
  )
}

describe('QueueMover', () => {
  it('moves messages in order, and no binding brings them back', async (t) => {
    const test = new TestBridge(t)
    test.run.topic('orders')
    test.subscribe('q', 'orders.#')
    for (const body of ['a', '', 'c']) test.send('', 'q', body)
    assert.deepEqual(await move(test, 'orders', 2), { moved: 2, ready: 1, unacked: 0 })
    await test.crash()
    assert.deepEqual(await move(test, 'orders'), { moved: 1, ready: 0, unacked: 0 })
    assert.deepEqual([await test.bodies('q'), await test.fixture.bodies('orders')], [[], ['a', '', 'c']])
  })

  it('fails if the first of several turns has missed min.insync.replicas', async (t) => {
    const test = new TestBridge(t)
    const { confirmations, store } = test.broker
    test.run.topic('orders', { 'min.insync.replicas': '2' })
    test.queue('q')
    for (let count = 0; count < 100; count++) test.send('', 'q', 'a')
    await test.pass(0)
    // the slave leaves when the first records are written
    const replicaEnds = () => (store.queues.allOf('orders').some(({ maxOffset }) => maxOffset > 0) ? [] : [0])
    const stored = (end: number) => store.confirm(end)
    Object.defineProperty(confirmations, 'replicaCount', { value: 2 })
    Object.defineProperty(store, 'copyRule', { value: { waits: false, replicaEnds, stored } })
    await assert.rejects(move(test, 'orders'), /lack its required copies/)
  })

  it('stops before a message that the topic refuses', async (t) => {
    const test = new TestBridge(t)
    test.run.topic('orders', { 'max.message.bytes': '3' })
    test.queue('q')
    for (const body of ['a', 'long', 'c']) test.send('', 'q', body)
    assert.deepEqual(await move(test, 'orders'), { moved: 1, ready: 2, unacked: 0 })
    await assert.rejects(move(test, 'orders'), /max.message.bytes/)
    await assert.rejects(move(test, 'rmq_sys_wheel_timer'), /belongs to the broker/)
    assert.deepEqual(await test.bodies('q'), ['long', 'c'])
  })
})
