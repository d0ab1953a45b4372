import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { TierChecks } from '../broker/admin/reports/tier-checks.ts'
import { storeInfo } from '../broker/admin/runtime-info.ts'
import { ConsumeProgress } from '../modules/rocketmq/model/admin/consume-progress.ts'
import { tierInfoOf } from '../protocol/body/tier-reports.ts'
import { TestTier } from './test-kit/test-tier.ts'

describe('the reports of a broker with a bucket', () => {
  it('count remote bytes as live, but not as disk space, and need no request', async () => {
    const tier = new TestTier()
    const { sizes } = tier.broker.retention
    await tier.send('T', 300)
    const { liveBytes } = await tier.done(sizes.ofTopic('T'))
    await tier.offload()
    const requests = structuredClone(tier.status.requests)
    const all = await tier.done(sizes.ofStore())
    assert.deepEqual(all.topics.get('T'), { liveBytes, remoteBytes: liveBytes, deadBytes: 0 })
    assert.deepEqual(tier.status.requests, requests)
    await tier.done(tier.broker.retention.holders.update())
    assert.match(tier.broker.retention.holders.text, /messages: topic filler /)
    assert.equal(all.deadBytes, 0)
  })

  it('give the doctor the age of a backlog during an outage', async () => {
    const tier = new TestTier()
    const sentMs = tier.clock.nowMs()
    await tier.send('T', 10)
    await tier.offload()
    tier.setOutage(true)
    const [span] = await tier.done(new ConsumeProgress(tier.broker).timeSpans('g', 'T'))
    assert.deepEqual([span?.minTimeStamp, span?.delayTime], [sentMs, tier.clock.nowMs() - sentMs])
  })

  it('name what stays on the disk', async (t) => {
    const tier = new TestTier()
    const causes = async (): Promise<string[]> =>
      (await tier.done(new TierChecks(tier.broker).check(true))).holds.map(({ cause }) => cause)
    tier.topic('C', { 'cleanup.policy': 'compact' })
    await tier.send('C', 10)
    await tier.offload()
    assert.deepEqual(await causes(), ['the compacted topic C'])
    const { end } = tier.store.log
    t.mock.method(tier.broker.producers, 'retainFrom', () => end)
    assert.deepEqual(await causes(), ['the compacted topic C'])
    await tier.send('T', 100)
    assert.deepEqual(await causes(), ['the compacted topic C'])
    t.mock.getter(tier.broker.retention.rules, 'canSortUndecided', () => false)
    assert.deepEqual(await causes(), ['an open transaction', 'the compacted topic C'])
  })

  it('share a probe, write nothing if read-only, and do not wait for a silent bucket', async () => {
    const tier = new TestTier()
    await tier.offload()
    const checks = new TierChecks(tier.broker)
    const { put } = tier.status.requests
    const { count } = put
    assert.equal((await tier.done(checks.check(true))).failure, undefined)
    assert.equal(put.count, count)
    await tier.done(Promise.all([checks.check(false), checks.check(false)]))
    assert.equal(put.count, count + 2)
    tier.bucket.fateOf = () => ({ delayMs: 60_000 })
    assert.match((await tier.done(checks.check(false))).failure ?? '', /timed out after 10 s/)
  })

  it('give alerts the damage of the bucket and of the log', async (t) => {
    const tier = new TestTier()
    await tier.send('T', 10)
    await tier.offload()
    for (const key of tier.bucket.objects.keys())
      if (key.includes('-segment-')) tier.bucket.objects.delete(key)
    await tier.clock.advance(180_000)
    assert.match(tierInfoOf(storeInfo(tier.broker))?.firstDamage ?? '', /-segment-\w+ is missing/)
    t.mock.getter(tier.store.repairWriter, 'lostBytes', () => 7)
    assert.equal(storeInfo(tier.broker).get('logLostBytes'), '7')
  })
})
