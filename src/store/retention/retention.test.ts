import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FaultyDisk } from '../../base/host/simulated/faulty-disk.ts'
import { MemoryDisk } from '../../base/host/simulated/memory-disk.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { silentLog, TEST_START_MS, TestStore, testHost, testSettings } from '../test-kit/test-store.ts'

const HOUR_MS = 3_600_000

/** Creates a store with this many messages in queues T/0 and T/1, all in files, with saved positions. */
async function filled(count: number, disk?: FaultyDisk, bootId?: string): Promise<TestStore> {
  const clock = new VirtualClock(TEST_START_MS)
  const host = { ...testHost(disk ?? new MemoryDisk({ clock }), clock), bootId }
  const test = new TestStore(host, testSettings())
  test.store.open()
  for (let i = 0; i < count; i++) {
    await test.send({ topic: 'T', queueId: i % 2, body: `m${i}`.padEnd(100), properties: { KEYS: `k${i}` } })
  }
  await clock.advance(11_000)
  return test
}

/** Advances the wall clock by three days. */
function pass(test: TestStore): void {
  test.host.clock.pass(73 * HOUR_MS)
}

describe('Retention', () => {
  it('deletes expired files of log, queues and index, and the queues begin after them', async () => {
    const test = await filled(200)
    const { disk } = test.host
    const filesBefore = test.store.log.files.fileCount
    assert.equal(await test.store.deleteExpired(), 0)
    pass(test)
    const deleted = await test.store.deleteExpired()
    assert.equal(deleted, Math.min(filesBefore - 1, 10))
    assert.equal(test.store.log.minOffset, deleted * 4096)
    for (const queueId of [0, 1]) {
      const queue = test.store.queues.existing('T', queueId)
      assert(queue && queue.localStart > 0 && queue.localStart < queue.maxOffset)
      const offsets = (await test.records('T', queueId)).map(({ queueOffset }) => queueOffset)
      assert.deepEqual([offsets[0], offsets.length], [queue.localStart, queue.maxOffset - queue.localStart])
      const [first = ''] = disk.listSync(`/store/consumequeue/T/${queueId}`)
      assert(Number(first) > 0 && Number(first) / 20 <= queue.localStart, first)
      assert.equal(
        test.store.reader.read(queue, { queueOffset: 0, countMax: 1, bytesMax: 1, filter: undefined }),
        'OFFSET_TOO_SMALL',
      )
      assert.equal(test.store.reader.nextBeginOffset, queue.localStart)
    }
    assert(
      (await test.store.index?.query({ topic: 'T', key: 'k0', beginMs: 0, endMs: 2 ** 50, countMax: 1 }))
        ?.length === 0,
    )
    const settings = test.store.settings
    await test.store.close()
    const next = new TestStore(test.host, settings)
    assert.equal(next.store.open().scannedRecords, 0)
    assert.equal(next.store.log.minOffset, deleted * 4096)
    assert.equal((await next.send({ topic: 'T', queueId: 0 })).queueOffset, 100)
    await next.store.close()
  })

  for (const bootId of ['boot', undefined]) {
    const where = bootId ? 'if the machine was not rebooted' : 'if that is unknown'

    it(`keeps young messages at a start with the clock days ahead, ${where}`, async () => {
      const { host, store } = await filled(200, undefined, bootId)
      const { clock } = host
      await store.close()
      clock.setWallMs(clock.nowMs() + 120 * HOUR_MS)
      const warnings: string[] = []
      const log = { ...silentLog, warn: (_: object, text: string) => warnings.push(text) }
      for (const how of ['start', 'next start']) {
        const next = new TestStore({ ...host, log }, testSettings())
        next.store.open()
        await clock.advance(11_000)
        assert.equal(await next.store.deleteExpired(), 0, how)
        await next.store.close()
      }
      const matching = warnings.filter((text) => text.startsWith('the clock shows 120 h more than when'))
      assert.equal(matching.length, bootId ? 0 : 1, warnings.join('\n'))
      const last = new TestStore(host, testSettings())
      last.store.open()
      pass(last)
      assert(await last.store.deleteExpired())
      await last.store.close()
    })
  }

  for (const byHours of [-100, 100])
    it(`keeps young messages if some files were written with the machine's clock off by ${byHours} h`, async () => {
      const { host, store } = await filled(200)
      const paths = store.log.files.starts.map((start) => store.log.files.pathOf(start))
      await store.close()
      for (const path of paths.slice(byHours < 0 ? 0 : 2, 4))
        host.disk.setModifiedSync?.(path, host.clock.nowMs() + byHours * HOUR_MS)
      const next = new TestStore(host, testSettings())
      next.store.open()
      assert.equal(await next.store.deleteExpired(), 0)
      pass(next)
      await next.send({ topic: 'T' })
      assert(await next.store.deleteExpired())
      await next.store.close()
    })

  it('deletes a file although the first record of the next one is damaged', async () => {
    const test = await filled(200)
    test.store.log.overwrite(Buffer.alloc(64), 4096)
    pass(test)
    await test.send({ topic: 'T' })
    assert((await test.store.deleteExpired()) > 1)
    await test.store.close()
  })

  it('deletes messages that expired while the broker was stopped', async () => {
    const { host, store } = await filled(200, undefined, 'boot')
    await store.close()
    host.clock.pass(120 * HOUR_MS)
    const next = new TestStore(host, testSettings())
    next.store.open()
    assert(await next.store.deleteExpired())
    await next.store.close()
  })

  it('deletes them at the configured hour', async () => {
    const test = await filled(60)
    pass(test)
    const { clock } = test.host
    while (clock.localTime(clock.nowMs()).hour !== 3) clock.pass(HOUR_MS)
    await clock.advance(11_000)
    assert.equal(test.store.log.minOffset, 0)
    clock.pass(HOUR_MS)
    await clock.advance(11_000)
    assert(test.store.log.minOffset > 0)
    await test.store.close()
  })

  it('runs once at a time, so that files are not deleted twice', async () => {
    const test = await filled(200)
    pass(test)
    const deleted = await Promise.all([1, 2, 3, 4].map(() => test.store.deleteExpired()))
    const { files } = test.store.log
    assert(files.fileCount >= 1)
    assert.equal(deleted.reduce((sum, count) => sum + count, 0) * 4096, test.store.log.minOffset)
    assert.equal((await test.send({ topic: 'T' })).outcome, 'stored')
    await test.store.close()
  })

  it('keeps the files with which a recovery would begin', async () => {
    const test = await filled(20)
    const noted = test.store.log.end
    for (let i = 0; i < 100; i++) await test.send({ topic: 'T', queueId: i % 2, body: 'x'.repeat(100) })
    pass(test)
    await test.store.deleteExpired()
    assert(test.store.log.minOffset <= noted)
    await test.host.clock.advance(11_000)
    await test.store.deleteExpired()
    assert(test.store.log.minOffset > noted)
    await test.store.close()
  })

  it('lets readers continue while files are deleted', async () => {
    const test = await filled(200)
    await test.store.close()
    const next = new TestStore(test.host, testSettings({ cacheBytesMax: 8192 }))
    next.store.open()
    pass(next)
    const { reader } = next.store
    const queue = next.store.queues.existing('T', 0)
    assert(queue)
    const read = (): string =>
      reader.read(queue, { queueOffset: 3, countMax: 1, bytesMax: 1, filter: undefined })
    assert.equal(read(), 'loading')
    const loading = reader.load()
    const deleting = next.store.deleteExpired()
    await loading
    assert(await deleting)
    // the messages being read are gone by now: that is a normal result, not an error
    while (read() === 'loading') await reader.load()
    assert.equal(reader.status, 'OFFSET_TOO_SMALL')
    assert.equal((await next.bodies('T', 0)).length, queue.maxOffset - queue.localStart)
    await next.store.close()
  })

  it('keeps a queue working that is opened while its files are deleted', async () => {
    const disk = new FaultyDisk({ clock: new VirtualClock(TEST_START_MS) })
    const before = await filled(200, disk)
    await before.store.close()
    const test = new TestStore(before.host, before.store.settings)
    test.store.open()
    const unlink = disk.unlink.bind(disk)
    disk.unlink = (path) => {
      if (path.includes('/T/0/')) test.store.queues.existing('T', 0)
      return unlink(path)
    }
    pass(test)
    await test.store.deleteExpired()
    const { files, maxOffset, localStart } = test.store.queues.existing('T', 0) ?? assert.fail()
    assert(files.firstOffset > 0)
    assert.deepEqual(files.starts, disk.listSync(files.dir).map(Number))
    assert.equal((await test.bodies('T')).length, maxOffset - localStart)
  })

  it('keeps a file that cannot be deleted, and all later ones', async () => {
    const disk = new FaultyDisk({ clock: new VirtualClock(TEST_START_MS) })
    const test = await filled(100, disk)
    pass(test)
    const end = disk.fail((op) => op.kind === 'unlink' && op.path.includes('/commitlog/'), 'EACCES')
    await assert.rejects(test.store.deleteExpired(), { code: 'EACCES' })
    assert.equal(test.store.log.minOffset, 0)
    assert.equal((await test.bodies('T', 0)).length, 50)
    end()
    assert(await test.store.deleteExpired())
    const next = new TestStore(testHost(disk.afterProcessKill()), testSettings())
    next.store.open()
    assert.equal(next.store.log.minOffset, test.store.log.minOffset)
  })

  it('keeps the offsets of a queue whose messages have all expired', async () => {
    const test = await filled(10)
    for (let i = 0; i < 60; i++) await test.send({ topic: 'Other', body: 'x'.repeat(200) })
    await test.host.clock.advance(11_000)
    pass(test)
    await test.store.deleteExpired()
    const queue = test.store.queues.existing('T', 0)
    assert.deepEqual([queue?.localStart, queue?.maxOffset], [5, 5])
    await test.store.close()
    const next = new TestStore(test.host, test.store.settings)
    next.store.open()
    const after = next.store.queues.existing('T', 0)
    assert.deepEqual([after?.localStart, after?.maxOffset], [5, 5])
    assert.equal((await next.send({ topic: 'T', queueId: 0 })).queueOffset, 5)
    await next.store.close()
  })

  it('deletes unexpired files on a nearly full disk, oldest first, until there is space [sweep]', async () => {
    const clock = new VirtualClock(TEST_START_MS)
    const disk = new MemoryDisk({ clock, capacityBytes: 16 * 1024 * 1024 })
    const warnings: string[] = []
    const log = { ...silentLog, warn: (_: object, text: string) => warnings.push(text) }
    const test = new TestStore(testHost(disk, clock, log), testSettings({ commitLogFileBytes: 1024 * 1024 }))
    test.store.open()
    for (let i = 0; i < 250; i++) {
      await test.send({ topic: 'T', body: Buffer.alloc(100_000, i) })
      // less than 5 % of the disk between two runs of retention
      await clock.advance(1500)
    }
    assert.equal(test.store.refusal, undefined)
    assert(test.store.log.minOffset > 0)
    // the run that sees the last messages
    await clock.advance(10_000)
    const kept = test.store.log.files.fileCount
    await clock.advance(60_000)
    assert.equal(test.store.log.files.fileCount, kept, 'no further file is deleted')
    const files = warnings.map((text) => {
      const matching =
        /^the disk was more than 85 % \(diskSpaceCleanForciblyRatio\) full: deleted (\d+) log files? with messages that were younger than 72 hours \(fileReservedTime\)$/
      return Number(matching.exec(text)?.[1])
    })
    const deleted = test.store.log.minOffset / test.store.log.files.fileBytes
    assert.equal(
      files.reduce((sum, count) => sum + count, 0),
      deleted,
      warnings.join('\n'),
    )
    await test.store.close()
  })
})
