import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { TestStore } from '../../store/test-kit/test-store.ts'
import type { Refusal } from '../stream/handshake.ts'
import { RocketmqHandshake } from './rocketmq-handshake.ts'

describe('the start of the stream of a master of RocketMQ', () => {
  it('ignores what follows in the same packet when the logs differ', async () => {
    const test = new TestStore()
    test.store.open()
    await test.send({ topic: 'orders', body: 'only here' })
    const { end } = test.store.log
    const refusals: Refusal[] = []
    const start = new RocketmqHandshake({
      store: test.store,
      copier: test.store.copyLog(),
      connection: { write: () => true },
      logStart: 0,
      ownAddress: '10.0.0.2:10911',
      onBegun: () => assert.fail('the stream has begun'),
      onRefused: (refusal) => refusals.push(refusal),
    })
    start.begin()
    start.log(1, Buffer.alloc(end, 'x'))
    start.log(1 + end, Buffer.alloc(10))
    start.heartbeat(end + 11)
    assert.deepEqual(
      refusals.map(({ isDiverged, reason }) => [isDiverged, reason.split('. ')[1]]),
      [[true, 'Run: ternmq broker rebuild 10.0.0.2:10911']],
    )
    assert.equal(test.store.log.end, end)
  })
})
