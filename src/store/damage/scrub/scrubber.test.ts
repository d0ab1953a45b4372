import assert from 'node:assert/strict'
import { before, describe, it } from 'node:test'
import { readFile } from '../../../base/atomic-file.ts'
import type { FaultyDisk } from '../../../base/host/simulated/faulty-disk.ts'
import { deleteBelow } from '../../files/delete-below.ts'
import { offsetName } from '../../files/file-sequence.ts'
import { testHost } from '../../test-kit/test-store.ts'
import { overwrite, TaggedStore } from '../../test-kit/test-tagged.ts'
import { Scrubber } from './scrubber.ts'

const COUNT = 500
const QUEUE = '/store/consumequeue/T/0'
const ENTRY_SUMS = '/store/ternmq/entry-checksums'

type Damage = (disk: FaultyDisk, path: string) => void

const ofAnyFile: Record<string, Damage> = {
  zeros: (disk, path) => overwrite(disk, path, 512, Buffer.alloc(512)),
  truncated: (disk, path) => overwrite(disk, path, 510),
  deleted: (disk, path) => disk.unlinkSync(path),
}

const flips = (places: readonly number[]): Record<string, Damage> =>
  Object.fromEntries(
    places.map((at): [string, Damage] => [`byte ${at}`, (disk, path) => disk.corrupt(path, at, 4)]),
  )

const contentOf = (disk: FaultyDisk, dir: string): string[] =>
  disk.listSync(dir).map((name) => readFile(disk, `${dir}/${name}`)?.toString('hex') ?? '')

/** Damages each file of a folder in each way. */
function* damagedDisks(
  from: FaultyDisk,
  dir: string,
  damages: Record<string, Damage>,
): Generator<[string, FaultyDisk]> {
  const names = from.afterProcessKill().listSync(dir)
  assert.equal(names.length, 3)
  for (const name of names) {
    for (const [kind, damage] of Object.entries(damages)) {
      const disk = from.afterProcessKill()
      damage(disk, `${dir}/${name}`)
      yield [`${name}, ${kind}`, disk]
    }
  }
}

describe('The checks of queues and key index', () => {
  let stopped: FaultyDisk
  let killed: FaultyDisk

  before(async () => {
    const test = new TaggedStore()
    await test.fill(COUNT)
    await test.host.clock.advance(11_000)
    killed = test.disk.afterProcessKill()
    stopped = await new TaggedStore(killed).stop()
  })

  it('let a consumer of a tag miss nothing after any damage of a queue file', async () => {
    for (const from of [stopped, killed])
      for (const [what, disk] of damagedDisks(from, QUEUE, { ...ofAnyFile, ...flips([206, 211, 219]) }))
        assert.deepEqual(await new TaggedStore(disk).missing(COUNT), [], what)
  })

  it('find a queue whose folder is lost', async () => {
    const disk = stopped.afterProcessKill()
    deleteBelow(disk, '/store/consumequeue/T')
    assert.deepEqual(await new TaggedStore(disk).missing(COUNT), [])
  })

  it('let a filter skip entries with a checksum without reading their records', async () => {
    const test = new TaggedStore(stopped)
    test.disk.corrupt(`/store/commitlog/${offsetName(0)}`, 5000, 1)
    assert.deepEqual([(await test.missing(COUNT, 'other')).length, test.reported], [COUNT, []])
    await test.scrub()
    assert.deepEqual(test.reported, [{ from: 4096, end: 8192 }])
  })

  it('repair queue files that nobody reads', async () => {
    for (const [what, disk] of damagedDisks(stopped, QUEUE, { ...ofAnyFile, ...flips([206, 219]) })) {
      const test = new TaggedStore(disk)
      await test.scrub()
      assert.deepEqual(
        contentOf(await test.stop(), QUEUE),
        contentOf(stopped.afterProcessKill(), QUEUE),
        what,
      )
    }
  })

  it('continue after a queue that cannot be read, and report it', async () => {
    const test = new TaggedStore(stopped)
    const failing = test.store.queues.queue(test.store.topic('A'), 0)
    test.disk.mkdirSync('/store/consumequeue/A/0')
    Object.defineProperty(failing, 'logStart', { get: () => assert.fail('no disk'), configurable: true })
    const intact = contentOf(test.disk, QUEUE)
    test.disk.corrupt(`${QUEUE}/${offsetName(0)}`, 219, 4)
    await test.host.clock.advanceUntilSettled(test.store.scrubber.runPass(), 60_000)
    assert.equal(test.store.scrubber.status.failure, 'queues: no disk')
    assert.deepEqual(contentOf(test.disk, QUEUE), intact)
  })

  it('build a damaged index again', async () => {
    // header, a slot, and each field of an entry
    const damages = { ...ofAnyFile, ...flips([6, 22, 83, 443, 451, 455, 459]) }
    for (const [what, disk] of damagedDisks(stopped, '/store/index', damages)) {
      const test = new TaggedStore(disk)
      await test.scrub()
      await test.host.clock.advance(3000)
      const damaged = disk.afterProcessKill()
      const paths = damaged.listSync('/store/index')
      const { index } = test.store
      for (let n = 0; n < COUNT; n += 15) {
        const hits = await index?.query({ topic: 'T', key: `k${n}`, beginMs: 0, endMs: 2 ** 50, countMax: 1 })
        assert.equal(hits?.length, 1, `${what}: key ${n}`)
      }
      const [name = ''] = what.split(',')
      const now = readFile(await test.stop(), `/store/index/${name}`)
      if (paths.includes(name)) assert.notDeepEqual(now, readFile(damaged, `/store/index/${name}`), what)
    }
  })

  it('keep an index that lacks only the tags of records that the broker has written for itself', async () => {
    const test = new TaggedStore()
    for (let n = 0; n < COUNT; n++) {
      test.append({ topic: 'T', properties: { KEYS: `k${n}` } })
      test.append({ topic: 'rmq_sys_REVIVE_LOG_c', properties: { TAGS: 'ck' }, skipsIndex: true })
      await test.host.clock.advance(10)
    }
    const files = [...(test.store.index?.files ?? [])]
    await test.scrub()
    assert.ok(files.length > 1 && !files.some(({ isClosed }) => isClosed))
  })

  it('keep an intact index that lacks checksums and gets messages meanwhile', async () => {
    const disk = stopped.afterProcessKill()
    deleteBelow(disk, ENTRY_SUMS)
    const index = { slotCount: 300_000, entryCount: 5000 }
    const scrub = { bytesPerSecond: 1_000_000, intervalMs: 1e9 }
    for (const test of [new TaggedStore(disk, { scrub }), new TaggedStore(undefined, { scrub, index })]) {
      await test.fill(1)
      const files = [...(test.store.index?.files ?? [])]
      await test.host.clock.advance(60_000)
      while (test.store.scrubber.status.passCount === 0) {
        await test.fill(1)
        await test.host.clock.advance(100)
      }
      assert.deepEqual(
        [files.some(({ isClosed }) => isClosed), test.store.scrubber.status.failure],
        [false, undefined],
      )
    }
  })
})

describe('Scrubber', () => {
  it('keeps its rate and its interval, and continues after a restart and after a failed check', async () => {
    const host = testHost()
    host.disk.mkdirSync('/store/ternmq')
    const seen: number[] = []
    const started = (): Scrubber => {
      const scrubber = new Scrubber(host, '/store', { bytesPerSecond: 1000, intervalMs: 3_600_000 })
      scrubber.add({
        name: 'numbers',
        *check(from = '0') {
          for (let n = Number(from); n < 10; n++) {
            seen.push(n)
            yield { bytes: 1000, position: String(n + 1) }
          }
        },
      })
      scrubber.add({ name: 'broken', check: () => assert.fail('no disk') })
      scrubber.start()
      return scrubber
    }
    const first = started()
    await host.clock.advance(63_500)
    assert.deepEqual([seen, first.status.failure], [[0, 1, 2, 3], 'broken: no disk'])
    await first.stop()
    const second = started()
    await host.clock.advance(70_000)
    await second.stop()
    const third = started()
    await host.clock.advance(3_500_000)
    assert.deepEqual(seen, [...Array(10).keys()])
    await host.clock.advance(200_000)
    assert.deepEqual([seen.length, third.status.passCount], [20, 1])
  })
})
