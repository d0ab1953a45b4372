import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { readNewest, replaceFile, replaceFileSync, replaceFileWithPieces } from '../../base/atomic-file.ts'
import { messageOf } from '../../base/errors.ts'
import { FaultyDisk } from '../../base/host/simulated/faulty-disk.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { callSites } from '../../base/host/test-kit/test-call-sites.ts'
import { runToEnd } from '../../base/steps.ts'
import { Twin } from '../../base/twin.ts'
import { QueueInventory } from '../consume-queue/queue-inventory.ts'
import { QueuePacker } from '../retention/queue-packer.ts'
import {
  allowanceOf,
  crashPoints,
  examine,
  imageOf,
  type Outcome,
  openOn,
  runScene,
} from '../test-kit/test-crash.ts'
import { type DamagedDisk, damagedDisks } from '../test-kit/test-damage.ts'
import { dump } from '../test-kit/test-history.ts'
import type { ScenarioRun } from '../test-kit/test-scenario.ts'
import { TEST_START_MS, TestStore, testHost, testSettings } from '../test-kit/test-store.ts'
import { AbortFile } from './abort-file.ts'

/** Disk operations of the whole start, and of a short run after it. */
function opsOfStart({ image, run }: DamagedDisk): readonly { readonly site: string }[] {
  const disk = imageOf(image, 'kill')
  openOn(disk, run)
  return disk.ops
}

/** Errors in a process that dies are ignored. */
function openToDie(disk: FaultyDisk, run: ScenarioRun): void {
  try {
    openOn(disk, run)
  } catch (error) {
    assert(disk.hasCrashed, messageOf(error))
  }
  assert(disk.hasCrashed)
}

/** Interrupts the start at each of its crash points, with several outcomes, and examines the next start. */
async function reportOf(damaged: DamagedDisk): Promise<{ count: number; failures: string[] }> {
  const { image, run, scene, name } = damaged
  const whole = imageOf(image, 'kill')
  const test = openOn(whole, run)
  const ops = [...whole.ops]
  const found = await dump(test, run.history)
  const failures: string[] = []
  let count = 0
  for (const point of crashPoints(ops)) {
    const disk = imageOf(image, 'kill')
    disk.crashAt(point.index, point.share)
    openToDie(disk, run)
    for (const outcome of ['kill', 'lost', `torn ${point.index}`] as readonly Outcome[]) {
      count++
      const allowance = {
        ...allowanceOf(run, scene.script, [damaged.outcome, outcome]),
        damagedAt: damaged.damagedAt,
      }
      try {
        const next = await examine(imageOf(disk, outcome), run, allowance)
        if (outcome === 'kill') assert.deepEqual(await dump(next, run.history), found)
      } catch (error) {
        failures.push(
          `${name}: ${JSON.stringify({ point, outcome, op: ops[point.index] })}: ${messageOf(error)}`,
        )
      }
    }
  }
  return { count, failures }
}

describe('Recovery that dies during any operation of its disk', () => {
  it('ends in the same state', async (t) => {
    for (const damaged of await damagedDisks()) {
      await t.test(`from ${damaged.name}`, async (t) => {
        const { count, failures } = await reportOf(damaged)
        t.diagnostic(`${count} images of the disk`)
        assert.deepEqual(failures.slice(0, 3), [])
      })
    }
  })
})

/** Replaces a file of `old` by three pieces, unless the process dies at this point. */
async function replacedInPieces(crash?: { index: number; share: number }): Promise<FaultyDisk> {
  const clock = new VirtualClock(0)
  const disk = new FaultyDisk({ clock, record: true })
  if (crash) disk.crashAt(crash.index, crash.share)
  const replace = async () => {
    await replaceFile(disk, '/table', Buffer.from('old'))
    await replaceFileWithPieces(
      disk,
      '/table',
      ['ne', 'w ', 'text'].map((piece) => Buffer.from(piece)),
    )
  }
  const done = Promise.allSettled([replace()])
  await clock.advance(60_000)
  if (!crash) assert.equal((await done)[0].status, 'fulfilled')
  return disk
}

describe('A file that is replaced in pieces', () => {
  it('has its old or its new content after a crash at any point', async () => {
    const found = new Set<string | undefined>()
    for (const point of crashPoints((await replacedInPieces()).ops)) {
      const disk = await replacedInPieces(point)
      for (const outcome of ['kill', 'lost', `torn ${point.index}`] as const)
        found.add(readNewest(imageOf(disk, outcome), '/table', String)?.value)
    }
    assert.deepEqual([...found], [undefined, 'old', 'new text'])
  })
})

const LISTED = 'a 0\n- b 7\nc 1\n'

/** Loads a list of queues after a kill, on a disk without space for a second file. */
function listedOnFullDisk(crash?: { index: number; share: number }): FaultyDisk {
  const clock = new VirtualClock(0)
  const disk = new FaultyDisk({ clock, record: true })
  replaceFileSync(disk, '/queues', Buffer.from(`${LISTED}torn`))
  if (crash && crash.index >= disk.opCount) disk.crashAt(crash.index, crash.share)
  disk.fail(({ kind, path }) => kind === 'write' && path === '/queues.tmp', 'ENOSPC')
  try {
    runToEnd(
      new QueueInventory(disk, '/queues').load(new TestStore(testHost(disk, clock)).store.queues, true),
    )
  } catch (error) {
    if (!disk.hasCrashed) throw error
  }
  return disk
}

describe('A list of queues that is written in place', () => {
  it('has all its lines after a crash at any point', () => {
    for (const point of crashPoints(listedOnFullDisk().ops)) {
      const disk = listedOnFullDisk(point)
      for (const outcome of ['kill', 'lost', `torn ${point.index}`] as const) {
        const text = readNewest(imageOf(disk, outcome), '/queues', String)?.value ?? ''
        assert.equal(text.slice(0, text.lastIndexOf('\n') + 1), LISTED)
      }
    }
  })
})

/** Creates a twin in a new folder, shortens it and deletes it, unless the process dies at this point. */
async function twinned(crash?: { index: number; share: number }): Promise<FaultyDisk> {
  const clock = new VirtualClock(0)
  const disk = new FaultyDisk({ clock, record: true })
  if (crash) disk.crashAt(crash.index, crash.share)
  const change = async () => {
    const twin = new Twin(disk, '/twins/table')
    await twin.write([Buffer.from('old '), Buffer.from('text')], 0)
    twin.writeSync(Buffer.from('new'), 0)
    twin.delete()
  }
  const done = Promise.allSettled([change()])
  await clock.advance(60_000)
  if (!crash) assert.equal((await done)[0].status, 'fulfilled')
  return disk
}

describe('A twin', () => {
  it('has a whole version or none after a crash at any point', async () => {
    const found = new Set<string | undefined>()
    for (const point of crashPoints((await twinned()).ops)) {
      const disk = await twinned(point)
      for (const outcome of ['kill', 'lost', `torn ${point.index}`] as const)
        found.add(new Twin(imageOf(disk, outcome), '/twins/table').read()?.content.toString())
    }
    assert.deepEqual([...found], [undefined, 'old text', 'new'])
  })
})

/** Saves the first checksums of a store as a Raft snapshot does, unless the process dies at this point. */
async function summed(crash?: { index: number; share: number }): Promise<FaultyDisk> {
  const clock = new VirtualClock(0)
  const disk = new FaultyDisk({ clock, record: true })
  const test = new TestStore(testHost(disk, clock))
  test.store.open()
  test.append({ topic: 'T', body: 'kept' }, () => undefined)
  await clock.advance(1)
  await test.store.log.datasync()
  if (crash && crash.index >= disk.opCount) disk.crashAt(crash.index, crash.share)
  await test.store.checksums.saveWithFolder()
  return disk
}

describe('Checksums that are saved without a checkpoint', () => {
  it('withhold no message after a crash at any point', async () => {
    for (const point of crashPoints((await summed()).ops)) {
      const disk = await summed(point)
      for (const outcome of ['kill', 'lost', `torn ${point.index}`] as const) {
        const next = new TestStore(testHost(imageOf(disk, outcome)))
        if (!disk.hasCrashed) assert.equal(next.host.disk.listSync('/store/ternmq/checksums').length, 1)
        next.store.open()
        assert.deepEqual(await next.bodies('T'), ['kept'])
      }
    }
  })
})

/** Marks a stop that does not finish, and starts again with one more message, unless the process dies at this point. */
async function marked(crash?: {
  index: number
  share: number
}): Promise<{ disk: FaultyDisk; sent: string[] }> {
  const clock = new VirtualClock(0)
  const disk = new FaultyDisk({ clock, record: true })
  const test = new TestStore(testHost(disk, clock))
  const { store } = test
  const sent: string[] = []
  const send = async (body: string) => {
    test.append({ topic: 'T', body }, ({ outcome }) => outcome === 'stored' && sent.push(body))
    await clock.advance(1)
  }
  store.open()
  await clock.advance(1100)
  await send('first')
  if (crash && crash.index >= disk.opCount) disk.crashAt(crash.index, crash.share)
  try {
    store.journalReserve.moveTo('/store/ternmq/moved')
    await clock.advanceUntilSettled(
      store.markSynced(async () => true),
      10_000,
    )
    new AbortFile(disk, '/store', test.host).write('2', true)
    await send('second')
  } catch (error) {
    if (!disk.hasCrashed) throw error
  }
  return { disk, sent }
}

describe('The mark of a stop', () => {
  it('is found after a power loss at any point only with all confirmed messages', async () => {
    let markedCount = 0
    for (const point of crashPoints((await marked()).disk.ops)) {
      const { disk, sent } = await marked(point)
      for (const outcome of ['lost', `torn ${point.index}`] as const) {
        const next = new TestStore(testHost(imageOf(disk, outcome)))
        next.store.open()
        if (!next.store.recovery?.wasSynced) continue
        markedCount++
        assert.deepEqual(await next.bodies('T'), sent)
      }
    }
    assert.ok(markedCount > 0)
  })
})

const packedSettings = testSettings({
  consumeQueueFileBytes: 10_000,
  index: { slotCount: 50, entryCount: 10_000 },
})

/** Packs a queue file and an index file, each after a failed attempt. Returns the disk before each call. */
async function packed(): Promise<{ ops: FaultyDisk['ops']; images: FaultyDisk[]; bodies: string[] }> {
  const clock = new VirtualClock(TEST_START_MS)
  const disk = new FaultyDisk({ clock, record: true })
  const test = new TestStore(testHost(disk, clock), packedSettings)
  const { store } = test
  store.open()
  for (let i = 0; i < 400; i++) test.append({ topic: 'T', body: `${i}`, properties: { KEYS: `${i}` } })
  await clock.advance(11_000)
  clock.pass(73 * 3_600_000)
  await clock.advanceUntilSettled(store.deleteExpired(), 60_000)
  const index = store.index ?? assert.fail()
  index.endFileAbove(0)
  disk.openSync('/store/index/packed.tmp', 'create').closeSync()
  const packer = new QueuePacker(test.host, store)
  const [first, images, failed] = [disk.opCount, [] as FaultyDisk[], new Set<string>()]
  disk.fail(({ kind, path }) => {
    if (kind !== 'read') images.push(disk.copy())
    if (kind !== 'write' || !path.endsWith('packed.tmp') || failed.has(path)) return false
    failed.add(path)
    return true
  }, 'ENOSPC')
  for (const pack of [() => index.pack(store.log.minOffset, 0), () => packer.run()]) {
    await assert.rejects(clock.advanceUntilSettled(pack(), 1000), { code: 'ENOSPC' })
    await clock.advanceUntilSettled(pack(), 1000)
  }
  return { ops: disk.ops.slice(first), images: [...images, disk.copy()], bodies: await test.bodies('T') }
}

describe('Packed files', () => {
  it('have all entries after a crash at any point, also of a failed attempt', async () => {
    const { bodies, images } = await packed()
    assert.equal(bodies.at(-1), '399')
    for (const [point, disk] of images.entries())
      for (const outcome of ['kill', 'lost', `torn ${point}`] as const) {
        const next = new TestStore(testHost(imageOf(disk, outcome)), packedSettings)
        next.store.open()
        assert.deepEqual(await next.bodies('T'), bodies)
        for (const key of bodies) {
          const hits = await next.store.index?.query({
            topic: 'T',
            key,
            beginMs: 0,
            endMs: 2 ** 50,
            countMax: 1,
          })
          assert.equal(hits?.length, 1, `${outcome} at ${point}`)
        }
      }
  })
})

const timedSettings = testSettings({ commitLogFileBytes: 1024 * 1024, consumeQueueFileBytes: 200_000 })

/** Fills a topic beyond one span of the time index, and once more after its deletion. It copies the disk before each change of that index. */
async function timed(): Promise<{ ops: FaultyDisk['ops']; images: FaultyDisk[] }> {
  const clock = new VirtualClock(TEST_START_MS)
  const disk = new FaultyDisk({ clock, record: true })
  const test = new TestStore(testHost(disk, clock), { ...timedSettings, index: undefined })
  const images: FaultyDisk[] = []
  test.store.open()
  disk.fail(({ kind, path }) => {
    if (kind !== 'read' && path.includes('time-index')) images.push(disk.copy())
    return false
  }, 'EIO')
  for (let round = 0; round < 2; round++) {
    test.store.deleteTopic('T')
    for (let i = 0; i < 2000; i++) test.append({ topic: 'T', body: 'a' })
    await clock.advance(1500)
  }
  return { ops: disk.ops.filter(({ site }) => site.includes('time-index')), images: [...images, disk.copy()] }
}

describe('The time index', () => {
  it('has only spans of present records after a crash at any point', async () => {
    let count = 0
    for (const [point, disk] of (await timed()).images.entries())
      for (const outcome of ['kill', 'lost', `torn ${point}`] as const) {
        const next = new TestStore(testHost(imageOf(disk, outcome)), { ...timedSettings, index: undefined })
        const { queues, search, timeIndex } = next.store
        next.store.open()
        const queue = queues.existing('T', 0)
        for (const { lastOffset, lastStoredMs } of queue ? await timeIndex.spansOf(queue) : []) {
          assert.equal(queue && (await search.storedMsAt(queue, lastOffset)), lastStoredMs)
          count++
        }
      }
    assert.ok(count > 0)
  })
})

describe('The crash points', () => {
  it('cover every call in the code that changes the disk', async (t) => {
    const cut = new Set<string>()
    for (const script of ['plain', 'troubled'] as const) {
      for (const mode of ['ASYNC_FLUSH', 'SYNC_FLUSH'] as const) {
        const { disk } = await runScene({ script, mode }, undefined, true)
        for (const { site } of disk.ops) cut.add(site)
      }
    }
    const disks = await damagedDisks()
    const more = [...(await replacedInPieces()).ops, ...listedOnFullDisk().ops, ...(await twinned()).ops]
    more.push(...(await marked()).disk.ops, ...(await timed()).ops)
    more.push(...(await packed()).ops.filter(({ site }) => !site.startsWith('store/segments/')))
    for (const { site } of [...disks.flatMap(opsOfStart), ...more, ...(await summed()).ops]) cut.add(site)
    // a tool that inspects a store takes its lock and changes nothing else; log-truncation.test.ts and
    // segments.sweep.test.ts have their own crash points
    const others = [
      'store-inspector.js',
      'copy/log-truncation.js',
      'copy/replaced-files.js',
      'copy/replica-segments.js',
      'files/delete-below.js',
    ]
    const isPart = (name: string): boolean => !name.includes('.test.') && !others.includes(name)
    const own = callSites('store', (name) => isPart(name) && !/^(test-kit|segments)\//.test(name))
    const sites = [...own, ...callSites('base', (name) => name === 'atomic-file.js' || name === 'twin.js')]
    t.diagnostic(`${cut.size} of ${sites.length} call sites`)
    assert.deepEqual(
      sites.filter((site) => !cut.has(site)),
      [],
      'never cut',
    )
    assert.deepEqual(
      [...cut].filter((site) => !sites.includes(site)),
      [],
      'not found in the code',
    )
  })
})
