import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { DiskOp } from '../base/host/simulated/disk-faults.ts'
import { logEndOf, secondDirectoryCopyPath } from '../store/segments/segment-files.ts'
import { HistoryAdopter } from './history-adopter.ts'
import { TestTier } from './test-kit/test-tier.ts'

function loseFirstObject({ bucket, store }: TestTier) {
  const segment = store.segments.runsOf({ topic: 'a', queueId: 0 })[0]?.segment
  assert.ok(bucket.objects.delete(`broker-a/${segment?.object}`))
}

describe('a store and its history', () => {
  it('uploads a lost object again while it has the file', async () => {
    const tier = new TestTier({
      retention: { fileReservedHours: 0.05 },
      capacityBytes: 8 * 2 ** 20,
      store: { commitLogFileBytes: 2 ** 18 },
    })
    const sent = await tier.send('a', 80, 20_000)
    await tier.clock.advance(30_000)
    loseFirstObject(tier)
    await tier.clock.advance(200_000)
    assert.deepEqual([tier.store.segments.bytes, await tier.bodies('a'), tier.status.faults], [0, sent, []])
  })

  it('syncs the second copy of a directory off the event loop, before the segment can leave the disk', async () => {
    const tier = new TestTier()
    const syncs: (() => void)[] = []
    const endDelay = tier.disk.delay(
      ({ kind, path }) => kind === 'datasync' && path.endsWith('.copy'),
      () => new Promise((resolve) => syncs.push(resolve)),
    )
    const sent = await tier.send('a', 100)
    await tier.offload()
    const segment = tier.store.segments.runsOf({ topic: 'a', queueId: 0 })[0]?.segment
    assert.deepEqual([syncs.length, segment?.object, segment?.isRemote], [1, undefined, false])
    endDelay()
    for (const resolve of syncs) resolve()
    await tier.clock.advance(30_000)
    assert.deepEqual([segment?.isRemote, await tier.bodies('a'), tier.problems], [true, sent, []])
  })

  for (const fault of ['a full disk', 'a kill'])
    it(`writes the second copy of a directory again after ${fault}`, async () => {
      let tier = new TestTier()
      const isCopy = ({ kind, path }: DiskOp): boolean => kind === 'write' && path.endsWith('.copy')
      const endFault =
        fault === 'a kill' ? tier.disk.delay(isCopy, () => new Promise(() => undefined)) : undefined
      let failureCount = 0
      if (!endFault) tier.disk.fail((op) => isCopy(op) && failureCount++ === 0, 'ENOSPC')
      const sent = await tier.send('a', 100)
      await tier.offload()
      if (endFault) tier = tier.afterKill()
      await tier.clock.advance(30_000)
      const { segments, settings } = tier.store
      for (const { layout, name, object } of segments.all.filter(({ isRemote }) => isRemote)) {
        const copy = tier.disk.statSync(secondDirectoryCopyPath(settings.rootDir, name))
        assert.equal(copy?.sizeBytes, layout.directoryBytes, object)
      }
      assert.deepEqual([segments.local.length, await tier.bodies('a')], [0, sent])
    })

  it('becomes the owner although the manifest names a lost object [sweep]', async () => {
    let tier = new TestTier()
    await tier.send('a', 100)
    await tier.offload()
    loseFirstObject(tier)
    tier.setOutage(true)
    tier.broker.deletions.deleteTopic('a')
    await tier.clock.advance(30_000)
    tier = await tier.restart()
    tier.setOutage(false)
    await tier.checkSwept()
    assert.deepEqual([tier.status.role, tier.status.problem], ['owner', undefined])
  })

  it('waits for an object that it has not adopted, and that is missing for a moment [sweep]', async () => {
    let tier = new TestTier()
    const sent = await tier.send('a', 200)
    await tier.offload()
    const segment = tier.store.segments.runsOf({ topic: 'a', queueId: 0 })[0]?.segment
    const content = tier.bucket.objects.get(`broker-a/${segment?.object}`)
    assert.ok(segment && content)
    loseFirstObject(tier)
    await tier.done(tier.store.segments.commit({ dropSegments: [segment] }))
    tier = await tier.restart()
    await tier.clock.advance(15_000)
    assert.match(tier.status.faults.join(), /is missing/)
    tier.bucket.objects.set(`broker-a/${segment.object}`, content)
    await tier.checkSwept()
    assert.deepEqual([await tier.bodies('a'), tier.status.faults], [sent, []])
  })

  it('takes the older members of a volume that reaches into its log, until it can take the volume [sweep]', async () => {
    const tier = new TestTier({ tier: { runsMax: 0 }, store: { commitLogFileBytes: 8192 } })
    for (let round = 0; round < 40; round++) {
      for (const topic of 'abcde') await tier.send(topic, 2, 600)
      await tier.clock.advance(2000)
    }
    await tier.offload()
    const volume = tier.store.segments.all.find(({ members }) => members)
    const first = volume?.members?.[0]
    assert.ok(volume && first && logEndOf(first.name) < volume.logEnd)
    const published = await tier.published()
    const { store } = tier.beside()
    store.beginAt(tier.store.log.minOffset)
    const adoption = new HistoryAdopter(store, tier.bucket.open('broker-a'))
    const adopted = async (end: number, splitsVolumes: boolean) => {
      await tier.done(adoption.apply(published, end, splitsVolumes))
      return [first, volume].map(({ name }) => store.segments.all.some((each) => each.name === name))
    }
    assert.deepEqual(await adopted(logEndOf(first.name), true), [true, false])
    assert.deepEqual(await adopted(logEndOf(first.name), false), [true, false])
    assert.deepEqual(await adopted(volume.logEnd, false), [false, true])
  })

  it('has no gap if expired messages return with a longer retention [sweep]', async () => {
    const retention = { tieredHours: 0.1 }
    let tier = new TestTier({ retention })
    await tier.send('big', 800)
    await tier.clock.advance(20_000)
    const sent = await tier.send('a', 60)
    await tier.clock.advance(200_000)
    await tier.send('b', 60)
    sent.push(...(await tier.send('a', 5)))
    await tier.offload()
    tier.setOutage(true)
    await tier.clock.advance(200_000)
    retention.tieredHours = 72
    tier = await tier.restart()
    tier.setOutage(false)
    await tier.clock.advance(30_000)
    assert.deepEqual(await (await tier.restart()).bodies('a'), sent)
  })

  it('uploads a segment that also has runs which must stay', async () => {
    const tier = new TestTier()
    tier.setOutage(true)
    await tier.send('big', 400)
    await tier.clock.advance(20_000)
    const sent = [await tier.send('a', 3), await tier.send('b', 3)]
    await tier.offload()
    const segmentOf = (topic: string) => tier.store.segments.runsOf({ topic, queueId: 0 })[0]?.segment
    assert.equal(segmentOf('a'), segmentOf('b'))
    tier.topic('b', { 'cleanup.policy': 'compact', 'min.compaction.lag.ms': '3600000' })
    tier.setOutage(false)
    await tier.clock.advance(40_000)
    assert.deepEqual([segmentOf('a')?.isRemote, segmentOf('b')?.isRemote], [true, false])
    assert.deepEqual([await tier.bodies('a'), await tier.bodies('b')], sent)
  })

  it('frees an expired log file without room to sort it [sweep]', async () => {
    const tier = new TestTier({
      retention: { fileReservedHours: 0.02, tieredHours: 0.02 },
      capacityBytes: 32 * 2 ** 20,
      store: { commitLogFileBytes: 2 ** 21 },
    })
    await tier.send('a', 250, 20_000)
    await tier.clock.advance(5000)
    tier.disk
      .openSync('/other', 'create')
      .writeSync([Buffer.alloc(tier.store.diskSpace().freeBytes - 1_700_000, 1)], 0)
    await tier.clock.advance(200_000)
    assert.deepEqual([tier.store.log.files.fileCount, tier.store.refusal], [1, undefined])
  })

  it('keeps the messages at a replica that lacks the URL', async () => {
    const tier = new TestTier()
    await tier.clock.advance(1000)
    tier.setOutage(true)
    tier.store.tier = undefined
    tier.store.damage.hasReplicas = () => true
    const sent = await tier.send('a', 200)
    await tier.clock.advance(20_000)
    assert.ok((await tier.done(tier.store.deleteExpired())) > 0)
    assert.deepEqual(await tier.bodies('a'), sent)
  })
})
