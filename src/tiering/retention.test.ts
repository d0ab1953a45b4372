import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { TestTier } from './test-kit/test-tier.ts'

const queueOf = ({ store }: TestTier, topic: string) => store.queues.queue(store.topic(topic), 0)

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
