import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { TEST_TOPIC, TestProducers } from '../broker/test-kit/test-producers.ts'
import { TestTier } from './test-kit/test-tier.ts'

describe('An open transaction with a bucket', () => {
  for (const result of ['commit', 'abort'] as const)
    it(`keeps only its queue on the disk, until its ${result}`, async () => {
      const before = new TestTier()
      before.topic(TEST_TOPIC)
      await new TestProducers(before.test).sendOpen(1, 'open')
      await before.send(TEST_TOPIC, 1, 0)
      await before.send('other', 10)
      await before.offload()
      const tier = before.afterKill()
      const producers = new TestProducers(tier.test)
      const remoteOf = (topic: string): boolean[] =>
        tier.store.segments.runsOf({ topic, queueId: 0 }).map(({ segment }) => segment.isRemote)
      await tier.offload()
      assert.deepEqual([remoteOf('other'), remoteOf(TEST_TOPIC)], [[true], [false]])
      assert.deepEqual(await tier.done(producers.bodies()), [])
      await producers.end(1, result)
      await tier.offload()
      await tier.clock.advance(30_000)
      assert.deepEqual(new Set(remoteOf(TEST_TOPIC)), new Set([true]))
      assert.deepEqual(await tier.done(producers.bodies()), [
        ...(result === 'commit' ? ['open'] : []),
        'orders-1',
      ])
    })
})
