import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { VerbContext } from '../../admin/verb.ts'
import { storeVerbs } from '../../admin/verbs/store-verbs.ts'
import { readFile } from '../../base/atomic-file.ts'
import { errnoError } from '../../base/host/errno-error.ts'
import { FaultyDisk } from '../../base/host/simulated/faulty-disk.ts'
import { MemoryDisk, type MemoryFile } from '../../base/host/simulated/memory-disk.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { type Disk, type OpenMode, PAGE_BYTES } from '../../base/host.ts'
import { LOSS_MARK_FILE } from '../../broker/topics/replication/loss-mark.ts'
import { SystemTopic } from '../../protocol/model/names.ts'
import { deleteBelow } from '../../store/files/delete-below.ts'
import { writeAll } from '../../store/files/file-sequence.ts'
import { TEST_START_MS, TestStore, testHost, testSettings } from '../../store/test-kit/test-store.ts'
import { storeTool } from './store-commands.ts'

const SETTINGS = testSettings({ commitLogFileBytes: 65_536, consumeQueueFileBytes: 20 * 100 })

/** A store that was stopped cleanly, with messages of two topics. */
async function stoppedStore(): Promise<ReturnType<typeof testHost>> {
  const host = testHost()
  const test = new TestStore(host, SETTINGS)
  test.store.open()
  for (let i = 0; i < 50; i++) {
    const topic = i % 2 === 0 ? 'orders' : 'bills'
    await test.send({ topic, queueId: i % 4, body: `m${i}`, properties: { KEYS: `k${i}` } })
  }
  await test.store.close()
  return host
}

function queueFile(disk: Disk, topic: string, queueId: number): string {
  const dir = `/store/consumequeue/${topic}/${queueId}`
  return `${dir}/${disk.listSync(dir)[0]}`
}

describe('storeTool', () => {
  it('reports a correct store as correct, with each queue', async () => {
    const { disk, ...host } = await stoppedStore()
    const report = storeTool({ disk, ...host }).check('/store')
    assert.deepEqual([report.records, report.isDamaged, report.wasKilled], [50, false, false])
    const queues = report.queues.map(({ topic, queueId, messages, maxOffset, holes, wrongEntries }) => {
      return [topic, queueId, messages, maxOffset, holes, wrongEntries]
    })
    assert.deepEqual(queues, [
      ['bills', 1, 13, 12, 0, 0],
      ['bills', 3, 12, 11, 0, 0],
      ['orders', 0, 13, 12, 0, 0],
      ['orders', 2, 12, 11, 0, 0],
    ])
  })

  it('finds a queue entry with a wrong offset, and repairs it', async () => {
    const host = await stoppedStore()
    const tool = storeTool(host)
    const file = host.disk.openSync(queueFile(host.disk, 'orders', 0), 'write')
    writeAll(file, Buffer.from([0, 0, 0, 0, 0, 0, 0, 1]), 20 * 3)
    file.closeSync()
    const wrong = (): number =>
      tool.check('/store').queues.reduce((sum, { wrongEntries }) => sum + wrongEntries, 0)
    assert.equal(wrong(), 1)
    assert.deepEqual(await tool.rebuild('/store'), { records: 50, setAside: 0 })
    assert.equal(wrong(), 0)
    const test = new TestStore(host, SETTINGS)
    test.store.open()
    assert.equal(test.store.queues.existing('orders', 0)?.maxOffset, 13)
    await test.store.close()
  })

  it('keeps the due times of custom delay levels, and names the levels that it cannot know', async () => {
    const host = testHost()
    const delayLevels = `1s 2h ${'3h '.repeat(18)}5d`
    const test = new TestStore(host, { ...SETTINGS, delayLevels })
    test.store.open()
    const queueIds = [1, 20]
    for (const queueId of queueIds)
      await test.send({ topic: SystemTopic.SCHEDULE, queueId, properties: { DELAY: String(queueId + 1) } })
    await test.store.close()
    const entries = (): (string | undefined)[] =>
      queueIds.map((queueId) =>
        readFile(host.disk, queueFile(host.disk, SystemTopic.SCHEDULE, queueId))?.toString('hex', 0, 20),
      )
    const before = entries()
    const tool = storeTool(host)
    assert.deepEqual(await tool.rebuild('/store'), { records: 2, setAside: 0 })
    assert.deepEqual(entries(), before)

    deleteBelow(host.disk, '/store/consumequeue')
    assert.deepEqual((await tool.rebuild('/store')).assumedLevels, [2, 21])
    assert.notDeepEqual(entries(), before)
    await assert.rejects(tool.rebuild('/store', 'soon'), /"soon" is not a delay/)
    assert.deepEqual(await tool.rebuild('/store', delayLevels), { records: 2, setAside: 0 })
    assert.deepEqual(entries(), before)
  })

  it('reports a queue that cannot be read and what to do, and repairs misplaced files', async () => {
    const queue = '/store/consumequeue/orders/0'
    for (const [isFolder, pathIn] of [
      [false, () => queue],
      [false, () => '/store/consumequeue/orders'],
      [true, (disk) => `${queue}/${disk.listSync(queue)[0]}`],
    ] as readonly [boolean, (disk: Disk) => string][]) {
      const host = await stoppedStore()
      const { clock, disk } = host
      const path = pathIn(disk)
      disk.renameSync(path, '/gone')
      if (isFolder) disk.mkdirSync(path)
      else disk.openSync(path, 'create').closeSync()
      const failure = async (): Promise<string | undefined> => {
        const [check] = storeVerbs
        const context: Partial<VerbContext> = { store: storeTool(host), clock }
        return (await check?.run(context as VerbContext, { dir: '/store' }))?.failure
      }
      const text = await failure()
      assert.match(text ?? '', /^(queue 0|the queues) of orders cannot be read: .*fsck.*ternmq store rebuild/)
      assert(text?.includes(path), text)
      assert.deepEqual(await storeTool(host).rebuild('/store'), { records: 50, setAside: 0 })
      assert.deepEqual(disk.listSync('/store/ternmq/aside'), [path.slice(7).replaceAll('/', '-')])
      assert.equal(await failure(), undefined)
      const test = new TestStore(host, SETTINGS)
      test.store.open()
      assert.equal((await test.bodies('orders', 0)).length, 13)
      await test.store.close()
    }
  })

  it('leaves a queue that the disk cannot read to a check of the file system', async () => {
    const host = await stoppedStore()
    const { disk } = host
    const listSync = disk.listSync.bind(disk)
    disk.listSync = (path) => {
      if (path === '/store/consumequeue/orders/0') throw errnoError('EIO', 'scandir', path)
      return listSync(path)
    }
    const { queues, unreadable } = storeTool(host).check('/store')
    assert.deepEqual([queues.length, unreadable.length], [4, 1])
    await assert.rejects(storeTool(host).rebuild('/store'), {
      kind: 'storeUnreadable',
      message:
        /^queue 0 of orders cannot be read: EIO.*; check the file system with fsck.* run this command again$/,
    })
  })

  it('finds an entry with a wrong hash of the tag, which hides its message from filters', async () => {
    const host = await stoppedStore()
    const file = host.disk.openSync(queueFile(host.disk, 'orders', 0), 'write')
    writeAll(file, Buffer.from([7]), 20 * 3 + 19)
    file.closeSync()
    const [queue] = storeTool(host)
      .check('/store')
      .queues.filter(({ wrongEntries }) => wrongEntries > 0)
    assert.deepEqual([queue?.topic, queue?.wrongEntries], ['orders', 1])
  })

  it('finds damage in the middle and at the end, as a start does, and keeps all other messages in a rebuild [sweep]', async () => {
    for (const isKilled of [false, true]) {
      for (const index of [0, 20, 49]) {
        const host = await stoppedStore()
        const tool = storeTool(host)
        const { disk } = host
        const places: number[] = []
        tool.dump('/store', 0, ({ commitLogOffset }) => places.push(commitLogOffset) > 0)
        const [name = ''] = disk.listSync('/store/commitlog')
        const file = disk.openSync(`/store/commitlog/${name}`, 'write')
        writeAll(file, Buffer.from('rubbish'), places[index] ?? 0)
        file.closeSync()
        if (isKilled) disk.openSync('/store/abort', 'create').closeSync()
        const { records, isDamaged, gaps, messagesBehind } = tool.check('/store')
        // the end of the log is known from a clean stop, and from the checkpoint before a kill
        assert.deepEqual([records, isDamaged, messagesBehind], [49, false, 0])
        assert.deepEqual(
          gaps.map(({ from, isSetAside }) => [from, isSetAside]),
          [[places[index], false]],
        )
        assert.deepEqual(await tool.rebuild('/store'), { records: 49, setAside: 1 })
        assert(LOSS_MARK_FILE.existsIn(disk, '/store'), 'the next broker learns of the loss')
        const after = tool.check('/store')
        assert.deepEqual([after.records, after.isDamaged], [49, false])
        assert(after.gaps.every(({ isSetAside }) => isSetAside))
        const test = new TestStore(host, SETTINGS)
        test.store.open()
        const bodies = await Promise.all(
          [0, 1, 2, 3].map((id) => test.bodies(id % 2 === 0 ? 'orders' : 'bills', id)),
        )
        assert.deepEqual(bodies.flat().length, 49)
        assert(!bodies.flat().includes(`m${index}`))
        assert.equal(test.store.damaged.count, 0, 'messages that were set aside are no longer reported')
        await test.store.close()
      }
    }
  })

  it('leaves the knowledge of a crash to the start after a rebuild', async () => {
    for (const isKilled of [false, true]) {
      const host = await stoppedStore()
      if (isKilled) host.disk.openSync('/store/abort', 'create').closeSync()
      await storeTool(host).rebuild('/store')
      assert(!LOSS_MARK_FILE.existsIn(host.disk, '/store'))
      const { store } = new TestStore(host, SETTINGS)
      assert.equal(store.open().wasCleanStop, !isKilled)
      await store.close()
    }
  })

  it('sets a message with a wrong queue or offset aside, and then finds no more errors [sweep]', async () => {
    for (const [byte, xor] of [
      [13, 16],
      [15, 1],
      [15, 8],
      [27, 4],
    ] as const) {
      const host = await stoppedStore()
      const { disk } = host
      const tool = storeTool(host)
      const places: number[] = []
      tool.dump('/store', 0, ({ commitLogOffset }) => places.push(commitLogOffset) > 0)
      const file = disk.openSync(`/store/commitlog/${'0'.repeat(20)}`, 'write')
      const found = Buffer.alloc(1)
      const at = (places[20] ?? 0) + byte
      file.readSync(found, at)
      writeAll(file, Buffer.from([(found[0] ?? 0) ^ xor]), at)
      file.closeSync()
      assert.deepEqual(await tool.rebuild('/store'), { records: 49, setAside: 1 })
      const { gaps, queues, records } = tool.check('/store')
      assert.deepEqual([records, gaps.length, gaps[0]?.isSetAside], [49, 1, true])
      assert.equal(queues.length, 4)
      assert(queues.every(({ wrongEntries }) => wrongEntries === 0))
    }
  })

  it('keeps every message at its own offset of the queue [sweep]', async () => {
    // the last byte of queue id and queue offset; of the first, a middle and the last message of a
    // queue
    for (const byte of [15, 27])
      for (const index of [0, 21, 49])
        for (const bit of [1, 2, 4]) {
          const disk = new FaultyDisk({ clock: new VirtualClock(TEST_START_MS) })
          const host = testHost(disk)
          const test = new TestStore(host, SETTINGS)
          test.store.open()
          const at: number[] = []
          for (let i = 0; i < 50; i++)
            at.push((await test.send({ topic: 'orders', queueId: i % 2, body: `m${i}` })).physicalOffset)
          await test.store.close()
          disk.corrupt('/store/commitlog/00000000000000000000', (at[index] ?? 0) + byte, bit)
          const tool = storeTool(host)
          const what = `${byte} ${index} ${bit}`
          assert.deepEqual([tool.check('/store').records, tool.check('/store').gaps.length], [49, 1], what)
          assert.deepEqual(await tool.rebuild('/store'), { records: 49, setAside: 1 }, what)
          const next = new TestStore(host, SETTINGS)
          next.store.open()
          const bodies = [...(await next.bodies('orders', 0)), ...(await next.bodies('orders', 1))]
          const left = at.map((_, i) => `m${i}`).filter((_, i) => i !== index)
          assert.deepEqual(bodies.sort(), left.sort(), what)
          assert.deepEqual(next.store.queues.folders.queueIdsOnDisk('orders'), [0, 1], what)
          assert.equal((await next.send({ topic: 'orders', queueId: index % 2 })).queueOffset, 25, what)
          await next.store.close()
        }
  })

  it('uses no offset twice if the last message of a queue is damaged, or all have expired', async () => {
    const host = await stoppedStore()
    const { disk } = host
    const tool = storeTool(host)
    const places: number[] = []
    tool.dump('/store', 0, ({ commitLogOffset }) => places.push(commitLogOffset) > 0)
    const file = disk.openSync(`/store/commitlog/${'0'.repeat(20)}`, 'write')
    writeAll(file, Buffer.from('rubbish'), places[48] ?? 0)
    file.closeSync()
    await tool.rebuild('/store')
    const test = new TestStore(host, SETTINGS)
    test.store.open()
    assert.equal((await test.send({ topic: 'orders', queueId: 0 })).queueOffset, 13)
    for (let i = 0; i < 20; i++) await test.send({ topic: 'others', body: Buffer.alloc(8000) })
    await host.clock.advance(11_000)
    host.clock.pass(100 * 3_600_000)
    assert((await test.store.deleteExpired()) > 0)
    await test.store.close()
    await tool.rebuild('/store')
    const later = new TestStore(host, SETTINGS)
    later.store.open()
    assert.equal((await later.send({ topic: 'orders', queueId: 0 })).queueOffset, 14)
    assert.equal((await later.send({ topic: 'bills', queueId: 3 })).queueOffset, 12)
    await later.store.close()
  })

  it('rebuilds a queue whose files have wrong sizes', async () => {
    const host = await stoppedStore()
    const file = host.disk.openSync(queueFile(host.disk, 'orders', 0), 'write')
    file.truncateSync(777)
    file.closeSync()
    const tool = storeTool(host)
    assert.deepEqual(await tool.rebuild('/store'), { records: 50, setAside: 0 })
    assert.equal(tool.check('/store').queues.find(({ topic }) => topic === 'orders')?.maxOffset, 12)
  })

  it('counts messages of a deleted topic separately, also after a rebuild', async () => {
    const host = await stoppedStore()
    const test = new TestStore(host, SETTINGS)
    test.store.open()
    test.store.deleteTopic('bills')
    await test.send({ topic: 'bills', queueId: 1, body: 'new' })
    await test.store.close()
    const tool = storeTool(host)
    for (let round = 0; round < 2; round++) {
      const { deletedMessages, queues, records } = tool.check('/store')
      assert.deepEqual([records, deletedMessages], [51, 25])
      assert(queues.every(({ wrongEntries }) => wrongEntries === 0))
      assert.deepEqual(
        queues.map(({ topic, queueId, messages }) => [topic, queueId, messages]),
        [
          ['bills', 1, 1],
          ['orders', 0, 13],
          ['orders', 2, 12],
        ],
      )
      assert.deepEqual(await tool.rebuild('/store'), { records: 51, setAside: 0 })
    }
    const last = new TestStore(host, SETTINGS)
    last.store.open()
    for (const topic of ['bills', 'orders']) last.store.deleteTopic(topic)
    await last.store.close()
    assert.deepEqual(await tool.rebuild('/store'), { records: 51, setAside: 0 })
  })

  it('reads messages from an offset of the log until the caller stops', async () => {
    const host = await stoppedStore()
    const bodies: string[] = []
    storeTool(host).dump('/store', 0, ({ body }) => bodies.push(body.toString()) < 3)
    assert.deepEqual(bodies, ['m0', 'm1', 'm2'])
  })

  it('restores messages that were cut off the log, except those that the disk has lost since', async () => {
    const { disk: _, ...host } = await stoppedStore()
    const disk = new FaultyDisk({ clock: host.clock })
    const test = new TestStore({ ...host, disk }, SETTINGS)
    test.store.open()
    for (let index = 0; index < 100; index++)
      await test.send({ topic: 'orders', body: `m${index}`, properties: { KEYS: 'k' } })
    await test.store.close()
    disk.mkdirSync('/store/ternmq/cut')
    const log = readFile(disk, `/store/commitlog/${'0'.repeat(20)}`)
    assert(log)
    const copy = disk.openSync(`/store/ternmq/cut/${'0'.repeat(20)}-1`, 'create')
    copy.writeSync([log.subarray(0, disk.dataEndSync(`/store/commitlog/${'0'.repeat(20)}`, 0))], 0)
    copy.datasyncSync()
    assert(disk.lose(`/store/ternmq/cut/${'0'.repeat(20)}-1`, PAGE_BYTES))
    const restored = [...storeTool({ ...host, disk }).setAside('/store')].map(({ message }) =>
      message.body.toString(),
    )
    assert(restored.length > 50 && restored.length < 100)
    assert.deepEqual([restored[0], restored.at(-1)], ['m0', 'm99'])
  })

  it('refuses a store that is in use', async () => {
    const host = await stoppedStore()
    const test = new TestStore(host, SETTINGS)
    test.store.open()
    assert.throws(() => storeTool(host).check('/store'), { kind: 'storeLocked' })
    await test.store.close()
  })

  it('checks a store on a read-only file system', async () => {
    const host = await stoppedStore()
    const disk = new ReadOnlyDisk({ clock: host.clock }, (host.disk as MemoryDisk).tree)
    const tool = storeTool({ ...host, disk })
    const letGo = await tool.take({ dir: '/store' }, () => undefined)
    assert.equal(tool.check('/store').records, 50)
    await assert.rejects(tool.rebuild('/store'), { code: 'EROFS' })
    letGo()
  })

  it('locks the folder for every verb that works in it', () => {
    // a verb with a target locks both folders itself
    const verbs = storeVerbs.filter(
      ({ isLocal, options }) => isLocal && 'dir' in options && !('target' in options),
    )
    assert.ok(verbs.length >= 3)
    assert.deepEqual(
      verbs.map(({ opens }) => opens?.({ dir: '/store' })?.dir),
      verbs.map(() => '/store'),
    )
  })

  it('finds a log in several folders if they are given, and reports a missing one', async () => {
    const host = testHost()
    const commitLogDirs = { writable: ['/a', '/b'], readOnly: [] }
    const settings = { ...SETTINGS, commitLogDir: '/a', commitLogDirs }
    const test = new TestStore(host, settings)
    test.store.open()
    for (let i = 0; i < 20; i++) await test.send({ topic: 'T', body: Buffer.alloc(10_000) })
    await test.store.close()
    const tool = storeTool(host)
    const take = (log?: string): Promise<() => void> => tool.take({ dir: '/store', log }, () => undefined)
    await assert.rejects(take(), {
      message: /add --store-path-commit-log \/a,\/b, where its broker had the log/,
    })
    const letGo = await take('/b,/a')
    const { missing, records } = tool.check('/store')
    assert.deepEqual([missing, records], [undefined, 20])
    assert.deepEqual(await tool.rebuild('/store'), { records: 20, setAside: 0 })
    const other = storeTool(host)
    await assert.rejects(
      other.take({ dir: '/new', log: '/a' }, () => undefined),
      { kind: 'storeLocked' },
    )
    letGo()
    for (const name of host.disk.listSync('/a').slice(1)) host.disk.unlinkSync(`/a/${name}`)
    for (const name of host.disk.listSync('/b')) host.disk.unlinkSync(`/b/${name}`)
    const letGoOfPart = await take('/a')
    assert.match(tool.check('/store').missing ?? '', /^it ended at offset \d+, and these files end/)
    await assert.rejects(tool.rebuild('/store'), { message: /a part of the log is missing/ })
    letGoOfPart()
    assert.equal(test.store.queues.folders.namesOnDisk().length, 1, 'the queues are still there')
  })
})

/** Files of a `MemoryDisk`, mounted to be read. */
class ReadOnlyDisk extends MemoryDisk {
  override openSync(path: string, mode: OpenMode): MemoryFile {
    if (mode !== 'read') throw errnoError('EROFS', 'open', path)
    return super.openSync(path, mode)
  }

  override unlinkSync(path: string): void {
    throw errnoError('EROFS', 'unlink', path)
  }
}
