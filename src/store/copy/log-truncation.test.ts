import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FileCatalogue } from '../../base/file-catalogue.ts'
import { FaultyDisk } from '../../base/host/simulated/faulty-disk.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { callSites } from '../../base/host/test-kit/test-call-sites.ts'
import { StepRunner } from '../../base/steps.ts'
import { StoreFile } from '../../base/store-file.ts'
import { Turn } from '../../base/turn.ts'
import { recordsIn } from '../../protocol/message/record-scan.ts'
import { endOfData } from '../commit-log/cut-tail.ts'
import { deleteBelow } from '../files/delete-below.ts'
import { storeFiles } from '../store-files.ts'
import { imageOf, type Outcome } from '../test-kit/test-crash.ts'
import { TEST_START_MS, TestStore, testHost, testSettings } from '../test-kit/test-store.ts'
import { LogTruncation } from './log-truncation.ts'
import { deleteReplaced } from './replaced-files.ts'

const QUEUES = [0, 1, 2]

const FEATURE_FILES = [
  new StoreFile('ternmq/feature/cache', {
    about: '',
    detectedBy: 'nothing',
    repairedFrom: 'scratch',
    removedBy: 'truncation',
  }),
  new StoreFile('ternmq/feature/ends', {
    about: '',
    detectedBy: 'nothing',
    repairedFrom: 'scratch',
    removedBy: 'logReset',
  }),
  new StoreFile('ternmq/feature/name', { about: '', detectedBy: 'nothing', repairedFrom: 'scratch' }),
]

async function closed(test: TestStore): Promise<void> {
  const closing = test.store.close()
  await test.host.clock.advance(10_000)
  await closing
}

/** Sends messages to three queues. */
async function fill(test: TestStore, name: string, count: number): Promise<void> {
  for (let i = 0; i < count; i++)
    await test.send({ topic: 'orders', queueId: i % 3, body: `${name}${i}`, properties: { KEYS: name } })
}

async function bodies(test: TestStore): Promise<string[][]> {
  return Promise.all(QUEUES.map((queueId) => test.bodies('orders', queueId)))
}

/** Runs what a start does, until it is done or the process has died. */
async function finish(disk: FaultyDisk): Promise<void> {
  const host = testHost(disk, new VirtualClock(TEST_START_MS + 100_000))
  try {
    const finishing = new LogTruncation(disk, '/store').finish(
      host,
      new Turn(host.clock),
      testSettings(),
      new StepRunner(host.clock),
      new FileCatalogue([...storeFiles, ...FEATURE_FILES]),
    )
    finishing.catch(() => undefined)
    await host.clock.advance(20_000)
    await finishing
  } catch (error) {
    if (!disk.hasCrashed) throw error
  }
}

/** A closed store with common messages, and others after them that are saved. */
async function prepared(
  endsAt: 'common' | 'nothing',
): Promise<{ disk: FaultyDisk; common: string[][]; end: number }> {
  const disk = new FaultyDisk({ clock: new VirtualClock(TEST_START_MS) })
  const test = new TestStore(testHost(disk))
  test.store.open()
  await fill(test, 'common', 40)
  const end = test.store.log.end
  const common = await bodies(test)
  await fill(test, 'own', 60)
  const cut = new LogTruncation(disk, '/store')
  assert.equal(cut.save(test.store, test.host, end)?.recordCount, 60)
  await closed(test)
  const isAll = endsAt === 'nothing'
  cut.plan({ endsAt: isAll ? 0 : end, isKept: isAll, completeAt: isAll ? end : 0 })
  return { disk, common, end }
}

async function opened(disk: FaultyDisk): Promise<TestStore> {
  await finish(disk)
  const test = new TestStore(testHost(disk, new VirtualClock(TEST_START_MS + 200_000)))
  test.store.open()
  return test
}

describe('LogTruncation', () => {
  it('removes the files of a feature as they are declared, and no unknown file', async () => {
    const [dir, left] = ['/store/ternmq/feature', new Map<string, string>()]
    for (const endsAt of ['common', 'nothing'] as const) {
      const { disk } = await prepared(endsAt)
      disk.mkdirSync(dir)
      for (const name of ['cache', 'cache.bak', 'ends', 'name', 'unknown'])
        disk.openSync(`${dir}/${name}`, 'create').closeSync()
      await finish(disk)
      left.set(endsAt, disk.listSync(dir).join())
    }
    assert.deepEqual(Object.fromEntries(left), { common: 'ends,name,unknown', nothing: 'name,unknown' })
  })

  it('ends the log and its queues at an offset, and survives a kill or a power loss at any point [sweep]', async () => {
    const { common, disk, end } = await prepared('common')
    let points = 0
    for (let isOver = false; !isOver; points++) {
      const loss: Outcome = points % 2 === 0 ? 'lost' : `torn ${points}`
      for (const outcome of ['kill', loss] as const) {
        const image = disk.afterProcessKill()
        image.crashAt(points, points % 2 === 0 ? 0 : 0.5)
        await finish(image)
        isOver = !image.hasCrashed
        const test = await opened(imageOf(image, outcome))
        const where = `${outcome} at ${points}`
        assert.equal(test.store.log.end, end, where)
        assert.equal(endOfData(test.store.log.files, end), end, where)
        assert.deepEqual(await bodies(test), common, where)
        await fill(test, 'next', 3)
        assert.deepEqual(
          await bodies(test),
          common.map((each, index) => [...each, `next${index}`]),
          where,
        )
      }
    }
    assert.ok(points > 30, `${points} points`)
  })

  it('sets the whole log aside, and remembers that the slave is not complete [sweep]', async () => {
    const { disk, end } = await prepared('nothing')
    const files = disk.listSync('/store/commitlog').map(Number)
    let points = 0
    for (let isOver = false; !isOver; points++) {
      const image = disk.afterProcessKill()
      image.crashAt(points)
      await finish(image)
      isOver = !image.hasCrashed
      const next = imageOf(image, points % 2 === 0 ? 'kill' : 'lost')
      const test = await opened(next)
      assert.deepEqual([test.store.log.end, await bodies(test)], [0, [[], [], []]])
      assert.equal(new LogTruncation(next, '/store').completeAt, end)
      assert.equal(next.statSync('/store/ternmq/log-cut.json.bak'), undefined)
      const kept = next.listSync('/store/ternmq/cut').map((name) => Number(name.split('-')[0]))
      assert.deepEqual(
        files.filter((start) => !kept.includes(start)),
        [],
      )
    }
    assert.ok(points > 20, `${points} points`)
  })
})

/** A closed store with one segment. */
async function withSegment(): Promise<FaultyDisk> {
  const disk = new FaultyDisk({ clock: new VirtualClock(TEST_START_MS) })
  const test = new TestStore(testHost(disk))
  const { log, segments } = test.store
  test.store.open()
  await fill(test, 'sorted', 3)
  const writer = segments.writer({ logEnd: log.end })
  for (const record of recordsIn(test.store.recordAt(0) ?? assert.fail())) writer.add(record)
  await test.host.clock.advanceUntilSettled(
    writer.finish().then((add) => segments.commit({ add })),
    5000,
  )
  await closed(test)
  return disk
}

/** The calls at which `crashesOf` has crashed. */
const cutSites = new Set<string>()

/** Yields the disks after a kill or a power loss at each point of a job. */
async function* crashesOf(disk: FaultyDisk, job: (image: FaultyDisk) => unknown): AsyncGenerator<FaultyDisk> {
  for (let point = 0, isOver = false; !isOver; point++) {
    const image = disk.copy({ clock: new VirtualClock(TEST_START_MS), record: true })
    image.crashAt(point)
    try {
      await job(image)
      for (const { site } of image.ops) cutSites.add(site)
    } catch (error) {
      if (!image.hasCrashed) throw error
    }
    isOver = !image.hasCrashed
    for (const outcome of ['kill', 'lost'] as const) yield imageOf(image, outcome)
  }
}

describe('the replaced files of a replica', () => {
  const aside = '/store/ternmq/replaced'
  const place = { rootDir: '/store', commitLogDir: '/store/commitlog' }
  const hasBothNames = (disk: FaultyDisk): boolean =>
    disk
      .listSync('/store/commitlog/segments')
      .some((name) => disk.statSync(`${aside}/commitlog/segments/${name}`))

  it('are set aside, and later deleted, despite a crash at any point [sweep]', async () => {
    const disk = await withSegment()
    new LogTruncation(disk, '/store').planStartOver(1)
    let doubled: FaultyDisk | undefined
    for await (const next of crashesOf(disk, finish)) {
      // only a second attempt can find a file with two names
      if (hasBothNames(next)) doubled ??= next.copy()
      await expectAside(next)
    }
    for await (const next of crashesOf(doubled ?? assert.fail(), finish)) await expectAside(next)
    async function expectAside(next: FaultyDisk): Promise<void> {
      const { store } = await opened(next)
      assert.deepEqual([store.log.end, store.segments.isEmpty], [0, true])
      for (const folder of ['commitlog', 'commitlog/segments', 'ternmq/segment-manifest'])
        assert.deepEqual(
          next.listSync(`${aside}/${folder}`),
          disk.afterProcessKill().listSync(`/store/${folder}`),
        )
    }
    const replaced = disk.afterProcessKill()
    await finish(replaced)
    for await (const next of crashesOf(replaced, (image) => deleteReplaced(image, place))) {
      deleteReplaced(next, place)
      assert.equal(next.statSync(aside), undefined)
    }
  })

  it('are known to be missing after the loss of the manifest and a crash at any point [sweep]', async () => {
    const disk = await withSegment()
    deleteBelow(disk, '/store/ternmq/segment-manifest')
    disk.syncDirSync('/store/ternmq/segment-manifest')
    const open = (image: FaultyDisk): TestStore => {
      const test = new TestStore(testHost(image))
      test.store.damage.hasReplicas = () => true
      test.store.open()
      return test
    }
    for await (const next of crashesOf(disk, open)) {
      assert(open(next).store.damage.sorted.isIncomplete)
      assert.deepEqual(
        next.listSync(`${aside}/commitlog/segments`),
        disk.afterProcessKill().listSync('/store/commitlog/segments'),
      )
    }
  })

  it('have a crash point at each call that changes the disk [sweep]', () => {
    const sites = callSites('store', (name) => /^copy\/(replaced-files|replica-segments)\.js$/.test(name))
    assert.deepEqual(
      sites.filter((site) => !cutSites.has(site)),
      [],
    )
  })
})
