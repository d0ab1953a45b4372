import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { TestTier } from './test-kit/test-tier.ts'

const queueOf = ({ store }: TestTier, topic: string) => store.queues.queue(store.topic(topic), 0)
const startOf = (tier: TestTier, topic: string) => tier.broker.views.of(queueOf(tier, topic), 'log').start

describe('local retention', () => {
  it('keeps the files of each topic for its own time and size', async () => {
    const tier = new TestTier()
    const settings = {
      plain: { 'local.retention.ms': '-2', 'local.retention.bytes': '-2' },
      timed: { 'local.retention.ms': '120000' },
      endless: { 'local.retention.ms': '-1' },
      sized: { 'local.retention.ms': '-1', 'local.retention.bytes': '500' },
    }
    const topics = Object.keys(settings)
    for (const [topic, configs] of Object.entries(settings)) tier.topic(topic, configs)
    for (let round = 0; round < 3; round++) {
      for (const topic of topics) await tier.send(topic, 1)
      await tier.offload()
    }
    const remoteEnds = () => topics.map((topic) => tier.store.sealed.remoteEnd(queueOf(tier, topic)))
    assert.deepEqual(remoteEnds(), [3, 0, 0, 1])
    await tier.clock.advance(120_000)
    assert.deepEqual(remoteEnds(), [3, 3, 0, 1])
    Object.assign(tier.store.settings.retention, { fileReservedHours: 72 })
    tier.topic('endless', { 'local.retention.ms': '1000' })
    tier.topic('sized')
    await tier.clock.advance(15_000)
    assert.deepEqual(remoteEnds(), [3, 3, 3, 1])
  })

  it('gives way to a filling disk', async () => {
    const tier = new TestTier()
    tier.topic('a', { 'local.retention.ms': '-1' })
    await tier.send('a', 1)
    await tier.offload()
    Object.assign(tier.store.settings.retention, { maxUsedRatio: 0 })
    await tier.clock.advance(15_000)
    assert.equal(tier.store.sealed.remoteEnd(queueOf(tier, 'a')), 1)
  })
})

describe('remote messages [sweep]', () => {
  it('expire in the same pass as local ones, with one search for their block', async (t) => {
    const tier = new TestTier()
    tier.topic('remote', { 'retention.ms': '300000' })
    tier.topic('local', { 'retention.ms': '300000', 'local.retention.ms': '-1' })
    await tier.clock.advance(5000)
    for (let round = 0; round < 5; round++) {
      for (const topic of ['remote', 'local']) await tier.send(topic, 1)
      await tier.clock.advance(30_000)
    }
    await tier.offload()
    await tier.clock.advance(122_000)
    tier.setReads({ delayMs: 50 })
    const { mock } = t.mock.method(tier.store.search, 'offsetByTime')
    for (let start = 0; start <= 5; start++) {
      assert.deepEqual([startOf(tier, 'remote'), startOf(tier, 'local')], [start, start])
      await tier.clock.advance(30_000)
    }
    const searches = mock.calls.filter(({ arguments: [queue] }) => queue.topic === 'remote')
    // the second one finds the queue empty, without the bucket
    assert.equal(searches.length, 2)
  })

  it('leave a volume segment by segment above a size limit', async () => {
    const tier = new TestTier({ tier: { runsMax: 0 }, store: { commitLogFileBytes: 4096 } })
    for (let round = 0; round < 40; round++) {
      await tier.send('a', 1, 2100)
      await tier.clock.advance(1000)
    }
    await tier.offload()
    const run = tier.store.segments.runsOf(queueOf(tier, 'a')).find(({ end, from }) => end - from > 2)
    assert.ok(run?.segment.members)
    for (const start of [run.from + 1, run.from + 2]) {
      const bytes = Math.round(((39.5 - start) * run.bytes) / (run.end - run.from))
      tier.topic('a', { 'retention.bytes': String(bytes) })
      await tier.clock.advance(31_000)
      assert.equal(startOf(tier, 'a'), start)
    }
  })

  it('of a topic without a setting expire daily within a volume', async (t) => {
    const tier = new TestTier({ tier: { runsMax: 0 }, store: { commitLogFileBytes: 4096 } })
    const dayMs = 86_400_000
    const midnightMs = Math.ceil(tier.clock.nowMs() / dayMs) * dayMs + dayMs
    tier.clock.setWallMs(midnightMs - 1500)
    for (let round = 0; round < 40; round++) {
      await tier.send('a', 1, 2100)
      await tier.clock.advance(1000)
    }
    await tier.offload()
    const run = tier.store.segments.runsOf(queueOf(tier, 'a')).find(({ end }) => end > 2)
    assert.ok(run?.segment.members && run.from < 2)
    t.mock.method(tier.store, 'expiryTime', () => midnightMs + 1)
    await tier.clock.advance(31_000)
    assert.equal(startOf(tier, 'a'), 2)
  })
})
