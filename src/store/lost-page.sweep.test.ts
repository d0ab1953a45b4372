import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FaultyDisk } from '../base/host/simulated/faulty-disk.ts'
import { VirtualClock } from '../base/host/simulated/virtual-clock.ts'
import { PAGE_BYTES } from '../base/host.ts'
import { StoreInspector } from './store-inspector.ts'
import { TEST_START_MS, TestStore, testHost, testSettings } from './test-kit/test-store.ts'

const COUNT = 330

/** Less than the size of each record here. */
const RECORD_BYTES_MIN = 150
const SETTINGS = testSettings({
  commitLogFileBytes: 4 * PAGE_BYTES,
  // the last page of a file is incomplete
  consumeQueueFileBytes: 20 * 250,
  tailBytesMax: 8192,
  index: { slotCount: 500, entryCount: 600 },
})

/** Damages a page of a file. */
type Strike = (disk: FaultyDisk, path: string, position: number) => void

const lose: Strike = (disk, path, position) => {
  assert(disk.lose(path, position), `${path} has a page at ${position} that waits for a sync`)
}

const empty: Strike = (disk, path, position) => {
  const file = disk.openSync(path, 'read')
  const page = Buffer.alloc(PAGE_BYTES)
  const bytes = file.readSync(page, position)
  file.closeSync()
  for (const [index, byte] of page.subarray(0, bytes).entries())
    if (byte !== 0) disk.corrupt(path, position + index, byte)
}

function open(disk: FaultyDisk, clock = new VirtualClock(TEST_START_MS + 60_000)): TestStore {
  // without a reboot, no data is treated as torn
  const test = new TestStore({ ...testHost(disk, clock), bootId: 'boot' }, SETTINGS)
  test.store.open()
  return test
}

/** Creates a store with two queues whose files are durable, and ends its process in this way. */
async function filled(stop: 'a kill' | 'a clean stop'): Promise<FaultyDisk> {
  const clock = new VirtualClock(TEST_START_MS)
  const disk = new FaultyDisk({ clock })
  const test = open(disk, clock)
  const send = async (index: number): Promise<void> => {
    const properties = { KEYS: `key${index}` }
    await test.send({
      topic: 'T',
      queueId: index % 10 === 0 ? 1 : 0,
      body: `${index} `.padEnd(60, 'x'),
      properties,
    })
  }
  for (let index = 0; index < COUNT - 30; index++) await send(index)
  await clock.advance(30_000)
  for (let index = COUNT - 30; index < COUNT; index++) await send(index)
  // the log is durable, and there was no checkpoint since
  await clock.advance(1000)
  if (stop === 'a clean stop') await done(test, test.store.close())
  return disk.afterProcessKill()
}

function filesIn(disk: FaultyDisk): string[] {
  return ['/store/commitlog', '/store/consumequeue/T/0', '/store/consumequeue/T/1', '/store/index'].flatMap(
    (dir) => disk.listSync(dir).map((name) => `${dir}/${name}`),
  )
}

function pagesIn(disk: FaultyDisk): { path: string; position: number }[] {
  return filesIn(disk).flatMap((path) => {
    const pageCount = Math.ceil(disk.dataEndSync(path, 0) / PAGE_BYTES)
    return Array.from({ length: pageCount }, (_, page) => ({ path, position: page * PAGE_BYTES }))
  })
}

/** Returns the page with the end of the log. */
function lastOfLog(disk: FaultyDisk): { path: string; position: number } {
  const last = pagesIn(disk).findLast(({ path }) => path.includes('/commitlog/'))
  assert(last)
  return last
}

interface Content {
  readonly queues: readonly (readonly string[])[]
  /** How often some keys are found. */
  readonly keys: readonly number[]
  readonly damaged: number
}

/** Reads the whole content of a store. */
async function contentOf(test: TestStore): Promise<Content> {
  const { index, damaged } = test.store
  const queues = [await test.bodies('T', 0), await test.bodies('T', 1)]
  const keys: number[] = []
  for (let number = 0; number < COUNT; number += 7) {
    const range = { beginMs: 0, endMs: Number.MAX_SAFE_INTEGER, countMax: 3 }
    keys.push((await index?.query({ topic: 'T', key: `key${number}`, ...range }))?.length ?? -1)
  }
  return { queues, keys, damaged: damaged.count }
}

/** Advances time until the work is done. */
function done<Value>({ host }: TestStore, work: Promise<Value>): Promise<Value> {
  return host.clock.advanceUntilSettled(work, 60_000)
}

/** Loses or empties each page in turn, and compares the results. */
async function assertSame(
  disk: FaultyDisk,
  contentAfter: (copy: FaultyDisk, strike: () => void) => Promise<readonly Content[]>,
): Promise<void> {
  const { path: lastFile, position: lastPosition } = lastOfLog(disk)
  for (const { path, position } of pagesIn(disk)) {
    const contents: (readonly Content[])[] = []
    for (const strike of [empty, lose]) {
      const copy = disk.afterProcessKill()
      contents.push(await contentAfter(copy, () => strike(copy, path, position)))
    }
    const [afterEmpty = [], afterLost = []] = contents
    // an empty page at the end of the log looks like the end of the log: then less is known about
    // what was there
    const isAtEnd = path === lastFile && position === lastPosition
    const toldOf = (content: Content): unknown => (isAtEnd ? content.queues : content)
    assert.deepEqual(afterLost.map(toldOf), afterEmpty.map(toldOf), `${path} at ${position}`)
    const lostMax = path.includes('/commitlog/') ? PAGE_BYTES / RECORD_BYTES_MIN + 1 : 0
    for (const { queues } of afterLost)
      assert(queues.flat().length >= COUNT - lostMax, `${path} at ${position}`)
  }
}

describe('a page that the device has lost', () => {
  for (const stop of ['a kill', 'a clean stop'] as const) {
    it(`has the same effect as an empty one when a start after ${stop} reads it`, async () => {
      await assertSame(await filled(stop), async (copy, strike) => {
        strike()
        const test = open(copy)
        const content = await done(test, contentOf(test))
        await done(test, test.store.close())
        const again = open(copy.afterProcessKill())
        return [content, await done(again, contentOf(again))]
      })
    })
  }

  it('has the same effect as an empty one when consumers read it', async () => {
    const disk = await filled('a clean stop')
    await assertSame(disk, async (copy, strike) => {
      const test = open(copy)
      strike()
      const content = await done(test, contentOf(test))
      await test.send({ topic: 'T', body: 'one more' })
      await test.host.clock.advance(20_000)
      return [content, await done(test, contentOf(test))]
    })
  })

  it('is distinguished from a device that fails for a moment, which loses nothing', async () => {
    const disk = await filled('a clean stop')
    const test = open(disk)
    const isBack = disk.fail(({ kind }) => kind === 'read', 'EIO')
    await assert.rejects(done(test, test.bodies('T')), { code: 'EIO' })
    isBack()
    const { damaged, queues } = await done(test, contentOf(test))
    assert.deepEqual([damaged, queues.flat().length], [0, COUNT])
  })

  it('hides no message of a queue that was not used since a kill', async () => {
    const disk = await filled('a clean stop')
    const test = open(disk)
    for (let index = 0; index < 50; index++) await test.send({ topic: 'T', queueId: 1, body: 'later' })
    await test.host.clock.advance(30_000)
    const killed = disk.afterProcessKill()
    lose(killed, '/store/consumequeue/T/1/00000000000000000000', 0)
    const next = open(killed)
    assert.equal((await done(next, next.bodies('T', 1))).length, COUNT / 10 + 50)
    assert.equal((await next.send({ topic: 'T', queueId: 1 })).queueOffset, COUNT / 10 + 50)
  })

  it('hides no message if the process is killed while it writes the page again', async () => {
    const disk = await filled('a clean stop')
    const test = open(disk)
    for (let index = 0; index < 50; index++) await test.send({ topic: 'T', queueId: 1, body: 'later' })
    await test.host.clock.advance(30_000)
    for (let step = 0, isKilled = true; isKilled; step++) {
      const worn = disk.afterProcessKill()
      lose(worn, '/store/consumequeue/T/1/00000000000000000000', 0)
      const next = open(worn)
      await done(next, next.bodies('T', 1))
      await next.send({ topic: 'T', queueId: 0 })
      worn.crashAt(worn.opCount + step)
      await next.host.clock.advance(30_000)
      isKilled = worn.hasCrashed
      const last = open(worn.afterProcessKill())
      assert.equal((await done(last, last.bodies('T', 1))).length, COUNT / 10 + 50, `killed at call ${step}`)
    }
  })

  it('hides no message of a queue whose first messages expire', async () => {
    for (const strike of [empty, lose]) {
      for (const countBehind of [0, 3]) {
        const clock = new VirtualClock(TEST_START_MS)
        const disk = new FaultyDisk({ clock })
        const test = open(disk, clock)
        const send = async (from: number, end: number): Promise<void> => {
          for (let index = from; index < end; index++)
            await test.send({ topic: 'T', body: `${index}`.padEnd(80) })
        }
        await send(0, 200)
        clock.pass(73 * 3_600_000)
        await send(200, 400)
        await clock.advance(30_000)
        const [queueFile = ''] = filesIn(disk).filter((path) => path.includes('/consumequeue/'))
        for (const position of [0, PAGE_BYTES]) strike(disk, queueFile, position)
        await send(400, 400 + countBehind)
        assert((await test.store.deleteExpired()) > 0)
        const bodies = await done(test, test.bodies('T'))
        assert(bodies.length >= 200 + countBehind, `${bodies.length} are left`)
      }
    }
  })

  it('hides no message of a queue that received more messages before a kill', async () => {
    const disk = await filled('a clean stop')
    const test = open(disk)
    assert(test.store.queues.existing('T', 1))
    lose(disk, '/store/consumequeue/T/1/00000000000000000000', 0)
    await test.send({ topic: 'T', queueId: 1, body: 'later' })
    await test.host.clock.advance(30_000)
    const next = open(disk.afterProcessKill())
    assert.equal((await done(next, next.bodies('T', 1))).length, COUNT / 10 + 1)
  })

  it('does not shorten a queue that was opened while the log could not be read', async () => {
    const disk = await filled('a clean stop')
    const queueFile = '/store/consumequeue/T/1/00000000000000000000'
    lose(disk, queueFile, 0)
    const test = open(disk)
    const isBack = disk.fail(({ kind, path }) => kind === 'read' && path.includes('/commitlog/'), 'EIO')
    for (let time = 0; time < 2; time++)
      assert.throws(() => test.store.queues.existing('T', 1), { code: 'EIO' })
    isBack()
    assert.equal((await done(test, test.bodies('T', 1))).length, COUNT / 10)
  })

  it('does not prevent an inspection of the store', async () => {
    const disk = await filled('a clean stop')
    const last = lastOfLog(disk)
    for (const { path, position } of pagesIn(disk)) {
      const [one, other] = [empty, lose].map((strike) => {
        const copy = disk.afterProcessKill()
        strike(copy, path, position)
        return new StoreInspector(testHost(copy), '/store').inspect()
      })
      const isAtEnd = path === last.path && position === last.position
      if (isAtEnd) assert.equal(other?.records, one?.records)
      else assert.deepEqual(other, one, `${path} at ${position}`)
    }
  })
})
