import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FIRST_LEVEL } from '../../protocol/model/group-features.ts'
import { cleanLog, deleteRecords, sortEarly, TestReclaim } from '../test-kit/test-reclaim.ts'

const KIB = 1024
const MIB = 1024 * KIB
const FOREVER = { 'retention.ms': '-1' }
const ONE_MINUTE = { retention: { fileReservedHours: 1 / 60 } }

/** A broker with a protected topic and one without a setting. */
async function withOrders(options?: ConstructorParameters<typeof TestReclaim>[0]) {
  const run = new TestReclaim(options)
  run.topic('orders', FOREVER)
  run.topic('plain')
  return { run, orders: await run.send('orders', 10), plain: await run.send('plain', 10) }
}

describe('reclaiming', () => {
  it('leaves the format of a store without settings, also after the deletion of a small topic', async () => {
    const run = new TestReclaim(ONE_MINUTE)
    for (const topic of ['plain', 'small']) run.topic(topic)
    await run.send('small', 1)
    await run.send('plain', 100, 100)
    run.store.deleteTopic('small')
    await run.clock.advance(61_000)
    assert.ok((await cleanLog(run.test)) > 0)
    assert.deepEqual([run.store.features.state.used, run.store.expiredEnd], [[], run.store.log.minOffset])
  })

  it('lets sorted records without a setting expire at their usual time, also after a restart', async () => {
    const { orders, plain, run: first } = await withOrders(ONE_MINUTE)
    await sortEarly(first.test)
    const run = first.after('lost')
    await run.clock.advance(40_000)
    await cleanLog(run.test)
    assert.deepEqual([await run.test.bodies('plain'), run.store.expiredEnd], [plain, 0])
    await run.clock.advance(21_000)
    await cleanLog(run.test)
    assert.deepEqual([await run.test.bodies('plain'), await run.test.bodies('orders')], [[], orders])
    assert.deepEqual([run.store.segments.all.length, run.problems], [1, []])
  })

  it('deletes an index file that is not full when its records have left the log', async () => {
    const { run } = await withOrders({ index: { slotCount: 100_000, entryCount: 1000 } })
    const [first] = run.disk.listSync('/store/index')
    // the first round leaves its own keys in the log
    for (let round = 0; round < 2; round++) await sortEarly(run.test)
    assert.ok(first && !run.disk.listSync('/store/index').includes(first))
    await run.send('orders', 1)
    const query = { topic: 'orders', key: '10', beginMs: 0, endMs: 2 ** 50, countMax: 9 }
    for (const { problems, store } of [run, run.after('kill')]) {
      assert.equal((await store.index?.query(query))?.length, 1)
      assert.doesNotMatch(problems.join(), /key index/)
    }
  })

  it('lets no sorted record expire because the clock is set', async () => {
    const { plain, run } = await withOrders()
    await sortEarly(run.test)
    run.clock.setWallMs(run.clock.nowMs() + 100 * 3_600_000)
    await run.clock.advance(11_000)
    await sortEarly(run.test)
    assert.deepEqual(await run.test.bodies('plain'), plain)
  })

  it('keeps a topic that gets a retention while its expired file is sorted', async () => {
    const { plain, run } = await withOrders(ONE_MINUTE)
    const later = await run.send('plain', 4, 3000)
    await run.clock.advance(61_000)
    run.disk.delay(
      ({ kind, path }) => kind === 'write' && path.includes('/segments/'),
      async () => run.topic('plain', FOREVER),
    )
    assert.ok((await cleanLog(run.test)) + (await cleanLog(run.test)) > 0)
    assert.deepEqual(await run.test.bodies('plain'), [...plain, ...later])
  })

  it('keeps an expired file if a RocketMQ slave lowers the level before it is sorted', async () => {
    const { orders, run } = await withOrders(ONE_MINUTE)
    await run.send('plain', 4, 3000)
    await run.clock.advance(61_000)
    const { features, owner } = run.store
    const waitingFrom = owner.waitingFrom ?? assert.fail()
    run.store.owner.waitingFrom = (end, isForced) =>
      waitingFrom(end, isForced).finally(() => features.follow(FIRST_LEVEL))
    await cleanLog(run.test)
    assert.deepEqual(await run.test.bodies('orders'), orders)
  })

  it('destroys nothing that the group has not committed or copied [sweep]', async () => {
    const { run } = await withOrders()
    const group = { isCommitted: false, copiedEnd: Number.POSITIVE_INFINITY }
    run.store.copyRule = {
      waits: false,
      stored: (position) => run.store.confirm(position),
      whenCommitted: async () => group.isCommitted,
      sortableEnd: () => group.copiedEnd,
    }
    await assert.rejects(sortEarly(run.test), /begins at 0/)
    Object.assign(group, { isCommitted: true, copiedEnd: 0 })
    assert.equal(await cleanLog(run.test), 0)
    group.copiedEnd = 8192
    assert.equal(await cleanLog(run.test), 1)
  })

  it('leaves a replica behind only on a nearly full disk', async () => {
    const { run } = await withOrders()
    run.store.copyRule = {
      waits: false,
      stored: (position) => run.store.confirm(position),
      sortableEnd: (isUrgent) => (isUrgent ? Number.POSITIVE_INFINITY : 0),
    }
    await assert.rejects(sortEarly(run.test), /begins at 0/)
    for (const usedRatio of [0.8, 0.85]) {
      run.disk.space = () => ({ totalBytes: 100 * MIB, freeBytes: (1 - usedRatio) * 100 * MIB + KIB })
      assert.equal((await cleanLog(run.test)) > 0, usedRatio > 0.8)
    }
  })

  it('sorts nothing if only the disk of the log lacks the space for it', async () => {
    const { run } = await withOrders(ONE_MINUTE)
    await run.send('plain', 4, 3000)
    await run.clock.advance(61_000)
    const { commitLogDir } = run.store.settings
    run.disk.space = (dir) => ({ totalBytes: 100 * MIB, freeBytes: dir === commitLogDir ? 0 : 90 * MIB })
    assert.deepEqual([await cleanLog(run.test), run.store.segments.isEmpty], [0, true])
  })

  it('frees a deleted topic, and gives none of its records to a successor', async () => {
    const { plain, run } = await withOrders()
    run.topic('gone')
    await run.send('gone', 4, 1000)
    await sortEarly(run.test)
    const { bytes } = run.store.segments
    await run.send('gone', 3, 100)
    run.test.broker.topics.deleteAll(['gone'])
    await cleanLog(run.test)
    assert.ok(run.store.segments.bytes < bytes - 4000)
    run.topic('gone')
    const second = await run.send('gone', 2)
    await sortEarly(run.test)
    const { test } = run.after('lost')
    assert.deepEqual([await test.bodies('gone'), await test.bodies('plain')], [second, plain])
  })

  it('keeps the copied end of a queue whose topic was deleted in a sorted file', async () => {
    const { run } = await withOrders()
    run.test.broker.topics.deleteAll(['plain'])
    run.topic('plain')
    await sortEarly(run.test)
    await run.clock.advanceUntilSettled(
      run.store.expiredQueues.continueAt([{ topic: 'plain', queueId: 0, end: 7 }]),
      1000,
    )
    await run.clock.advance(11_000)
    assert.equal(run.after('kill').store.queues.existing('plain', 0)?.maxOffset, 7)
  })

  it('reports a damaged record, and keeps the others', async () => {
    const { orders, run } = await withOrders()
    await run.clock.advance(11_000)
    const at = run.store.queues.existing('orders', 0)?.entrySync(3)?.physicalOffset ?? 0
    run.disk.corrupt(run.store.log.files.pathOf(0), at + 90, 1)
    await sortEarly(run.test)
    assert.deepEqual(await run.test.bodies('orders'), orders.toSpliced(3, 1))
    assert.match(run.problems.join(), /a sorted log file had a damaged part/)
  })

  it('stays below twice the live bytes plus three files, and writes a long-lived message twice [sweep]', async () => {
    // two seconds stand for a day
    const [fileBytes, index] = [64 * KIB, { slotCount: 50, entryCount: 100_000 }]
    const retention = { fileReservedHours: 6 / 3600, maxUsedRatio: 1, deleteWhen: [...Array(24).keys()] }
    const run = new TestReclaim({ fileBytes, index, retention })
    run.topic('month', { 'retention.ms': '60000' })
    run.topic('day', { 'retention.ms': '2000' })
    run.topic('plain')
    const homes = new Map<number, string>()
    for (let second = 0; second < 90; second++) {
      for (const [topic, count] of [
        ['month', 4],
        ['day', 80],
        ['plain', 4],
      ] as const)
        await run.send(topic, count, 100)
      await run.test.broker.retention.startMover.moveNow()
      await run.clock.advance(1000)
      const { liveBytes } = await run.test.broker.retention.sizes.ofStore()
      const bytes = ['commitlog', 'consumequeue', 'index'].reduce(
        (sum, name) => sum + run.bytesIn(`/store/${name}`),
        0,
      )
      assert.ok(bytes <= 2 * liveBytes + 3 * fileBytes, `${bytes} bytes for ${liveBytes} after ${second} s`)
      for (const { end, segment } of run.store.segments.runsOf({ topic: 'month', queueId: 0 })) {
        assert.equal(homes.get(end) ?? segment.name, segment.name)
        homes.set(end, segment.name)
      }
    }
    assert.ok(homes.size > 20)
    assert.ok((await run.test.bodies('month')).length >= 4 * 59)
    assert.deepEqual(run.problems, [])
  })
})

describe('a filling disk [sweep]', () => {
  const capacityBytes = 16 * MIB

  for (const fileBytes of [MIB / 2, 4 * MIB, 10 * MIB]) {
    it(`drops only the expired records of a busy topic, with files of ${fileBytes} bytes`, async () => {
      const { orders, plain, run } = await withOrders({ capacityBytes, fileBytes })
      run.topic('clicks', { 'retention.bytes': `${MIB / 2}`, 'retention.ms': '10000' })
      await run.test.send({ topic: 'plain', body: 'timer', properties: { TIMER_DELAY_SEC: '50' } })
      // 30 s of it are more than the disk
      for (let second = 0; second < 45; second++) {
        await run.send('clicks', 6, 100_000)
        await run.clock.advance(1000)
      }
      await run.clock.advance(6000)
      assert.deepEqual(await run.test.bodies('orders'), orders)
      assert.deepEqual([await run.test.bodies('plain'), run.problems], [[...plain, 'timer'], []])
    })
  }

  for (const fileBytes of [MIB / 2, 4 * MIB]) {
    it(`refuses sends and names the topics that it must keep, with files of ${fileBytes} bytes`, async () => {
      const { orders, run } = await withOrders({ capacityBytes, fileBytes })
      await run.send('orders', 35, 100_000)
      run.topic('large', FOREVER)
      let count = 0
      for (; run.store.refusal === undefined; await run.clock.advance(1000))
        count += (await run.send('large', 3, 100_000)).length
      await run.clock.advance(12_000)
      assert.match(run.store.refusal ?? '', /: topic large [\d.]+ MiB \(ternmq topic purge large\)/)
      assert.equal((await run.test.messages('large')).length, count)
      deleteRecords(run.test, 'large')
      await run.clock.advance(12_000)
      assert.equal(run.store.refusal, undefined)
      assert.equal((await run.test.messages('orders')).length, orders.length + 35)
    })
  }

  it('warns of a loss only for the file that had records without a setting', async () => {
    const { run } = await withOrders({ capacityBytes, fileBytes: MIB / 2 })
    for (; run.store.refusal === undefined; await run.clock.advance(1000))
      await run.send('orders', 3, 100_000)
    await run.clock.advance(12_000)
    const warnings = run.problems.filter((text) => text.includes('younger than'))
    assert.ok(run.store.expiredEnd > MIB)
    assert.equal(warnings.length, 1)
    assert.match(warnings.join(), /deleted 1 log file .*"topics":"plain"/)
  })

  it('says at the first start and in its refusal that one log file does not fit', async () => {
    const { run } = await withOrders({ capacityBytes, fileBytes: 2 * capacityBytes })
    assert.match(run.problems.join(), /smaller mappedFileSizeCommitLog/)
    for (; run.store.refusal === undefined; await run.clock.advance(1000))
      await run.send('orders', 9, 100_000)
    assert.match(run.store.refusal ?? '', /smaller mappedFileSizeCommitLog/)
  })

  it('deletes unexpired records without a setting as the last resort', async () => {
    const { orders, run } = await withOrders({ capacityBytes, fileBytes: MIB / 2 })
    for (let second = 0; second < 60; second++) {
      await run.send('plain', 3, 100_000)
      await run.clock.advance(1000)
    }
    assert.deepEqual(await run.test.bodies('orders'), orders)
    assert.match(run.problems.join(), /younger than 72 hours.*"topics":"plain"/)
    assert.ok(run.store.diskUsedRatio() > 0.75)
  })
})
