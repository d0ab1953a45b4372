import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { querySegments } from '../store/segments/key-query.ts'
import { dataSegmentsOf } from '../store/segments/volume.ts'
import { TestTier } from './test-kit/test-tier.ts'

const QUERY = { topic: 'a', key: 'k', beginMs: 0, endMs: 2 ** 50, countMax: 64, isUniqueKey: false }

/** One message in each segment. The oldest 64 have the key. */
async function withSegments(count: number): Promise<TestTier> {
  const tier = new TestTier({ store: { commitLogFileBytes: 4096 } })
  tier.topic('a')
  for (let index = 0; index < count; index++) {
    tier.test.put({ topic: 'a', body: 'x'.repeat(2100), properties: { KEYS: index < 64 ? 'k' : 'other' } })
    await tier.clock.advance(1)
  }
  await tier.offload()
  return tier
}

describe('a query by key in the bucket', () => {
  it('finds the oldest messages of a long history within the timeout of clients [sweep]', async () => {
    const tier = await withSegments(270)
    assert.ok(tier.store.segments.all.flatMap(dataSegmentsOf).length >= 270)
    tier.setReads({ delayMs: 500 })
    const found = tier.broker.messages.byKey({ ...QUERY, onIncomplete: () => assert.fail('incomplete') })
    assert.equal((await tier.clock.advanceUntilSettled(found, 15_000)).length, 64)
  })

  it('ends at its budget only if the caller learns where to continue [sweep]', async () => {
    let tier = await withSegments(40)
    tier.setReads({ delayMs: 3000 })
    const gaps: unknown[] = []
    const { clock } = tier
    const search = querySegments(tier.store.segments, QUERY, {
      clock,
      onIncomplete: (...gap) => gaps.push(gap),
    })
    const some = await clock.advanceUntilSettled(search, 10_500)
    tier = await tier.restart()
    const all = await tier.done(querySegments(tier.store.segments, QUERY))
    assert.deepEqual([all.length, some, gaps], [40, all.slice(0, 32), [[all[32]?.storedMs, undefined]]])
  })

  it('is repeated for a segment that is written again meanwhile', async (t) => {
    const tier = new TestTier()
    await tier.send('big', 200)
    await tier.offload()
    for (const topic of ['a', 'b']) await tier.send(topic, 2)
    await tier.offload()
    const { segments } = tier.store
    const segmentOf = () => segments.runsOf({ topic: 'a', queueId: 0 })[0]?.segment
    const old = segmentOf()
    tier.broker.deletions.deleteTopic('b')
    const { find } = segments.reads
    const held = t.mock.method(segments.reads, 'find', async (begin: Parameters<typeof find>[0]) => {
      held.mock.restore()
      await tier.clock.advanceUntil(() => segmentOf() !== old, 120_000)
      return segments.reads.find(begin)
    })
    const hits = await querySegments(segments, { ...QUERY, key: 'a-1' })
    assert.deepEqual([old?.named.length, hits.length], [0, 1])
  })
})
