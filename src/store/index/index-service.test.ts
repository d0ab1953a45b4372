import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FaultyDisk } from '../../base/host/simulated/faulty-disk.ts'
import { SeededRandom } from '../../base/host/simulated/seeded-random.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { javaHashCode } from '../../protocol/bytes/java-hash.ts'
import { imageOf } from '../test-kit/test-crash.ts'
import { silentLog, TEST_START_MS } from '../test-kit/test-store.ts'
import { indexHash, topicKeyHash } from './index-keys.ts'
import { type IndexPosition, IndexService } from './index-service.ts'

const SHAPE = { slotCount: 7, entryCount: 20 }

interface Bench {
  readonly disk: FaultyDisk
  readonly clock: VirtualClock
  readonly index: IndexService
}

function bench(disk?: FaultyDisk, shape = SHAPE): Bench {
  const clock = new VirtualClock(TEST_START_MS)
  const onDisk = disk ?? new FaultyDisk({ clock })
  if (!disk) {
    onDisk.mkdirSync('/index')
    onDisk.syncDirSync('/')
  }
  return {
    disk: onDisk,
    clock,
    index: new IndexService({ disk: onDisk, clock, log: silentLog, dir: '/index', shape }),
  }
}

/** Adds a message of topic T with these keys, one second after the previous one. */
function put(index: IndexService, physicalOffset: number, keys: readonly string[]): void {
  const hashes = Int32Array.from(keys, (key) => indexHash(javaHashCode(key, topicKeyHash('T'))))
  index.put(hashes, 0, hashes.length, physicalOffset, TEST_START_MS + physicalOffset * 1000)
}

async function offsets(
  index: IndexService,
  key: string,
  range: { beginMs?: number; endMs?: number } = {},
): Promise<number[]> {
  const hits = await index.query({
    topic: 'T',
    key,
    beginMs: 0,
    endMs: Number.MAX_SAFE_INTEGER,
    countMax: 64,
    ...range,
  })
  return hits.map(({ physicalOffset }) => physicalOffset)
}

function newestFirst(count: number, from = 1): number[] {
  return Array.from({ length: count }, (_, i) => from + count - 1 - i)
}

describe('the index of a store that sorts', () => {
  const wide = { slotCount: 100_000, entryCount: 20 }

  it('continues in a file with fewer slots, and opens both kinds', async () => {
    const { disk, index } = bench(undefined, wide)
    index.open(undefined, false)
    for (const at of [1, 2]) put(index, at, ['all'])
    await index.trim(2, 0)
    put(index, 3, ['all'])
    await index.flush(4)
    const [first = 0, second = first] = index.files.map(({ path }) => disk.statSync(path)?.sizeBytes)
    assert.ok(second < first)
    for (const kept of [[3, 2, 1], [3]]) {
      const next = bench(disk.copy(), wide).index
      next.open(index.position, true)
      assert.deepEqual(await offsets(next, 'all'), kept)
      await index.trim(3, 0)
    }
  })

  it('ends a file that spans more than a log file, before any of it is dead', async () => {
    const { index } = bench()
    index.open(undefined, false)
    for (const at of [1, 2]) put(index, at, ['all'])
    await index.trim(0, 0)
    put(index, 3, ['all'])
    assert.equal(index.files.length, 2)
  })

  it('loses no key in a crash at any disk call while its last file is replaced', async () => {
    const { disk, index } = bench(undefined, wide)
    index.open(undefined, false)
    put(index, 1, ['old'])
    await index.flush(2)
    const saved = index.position
    const crashes: [FaultyDisk, IndexPosition][] = []
    disk.fail(() => {
      for (const outcome of ['kill', 'lost', `torn ${crashes.length}`] as const)
        for (const position of [saved, index.position])
          crashes.push([imageOf(disk.copy(), outcome), position])
      return false
    }, 'EIO')
    await index.trim(2, 0)
    assert.equal(index.files.length, 0)
    put(index, 2, ['new'])
    await index.flush(3)
    assert.ok(index.position.file > saved.file && crashes.length > 0)
    for (const [image, position] of crashes) {
      const next = bench(image, wide).index
      next.open(position, true)
      if (next.nextOffset <= 2) put(next, 2, ['new'])
      assert.deepEqual(await offsets(next, 'new'), [2])
    }
  })
})

describe('a packed index file', () => {
  const shape = { slotCount: 7, entryCount: 1000 }

  /** Has one ended file with the offsets from 1 to 100. */
  async function beforePack(): Promise<Bench> {
    const made = bench(undefined, shape)
    made.index.open(undefined, false)
    for (let at = 1; at <= 100; at++) put(made.index, at, ['all'])
    await made.index.flush(101)
    await made.index.trim(61, 0)
    return made
  }

  function recovered(disk: FaultyDisk, saved: IndexPosition): IndexService {
    const { index } = bench(disk, shape)
    index.open(saved, true)
    for (let at = Math.max(index.nextOffset, 61); at <= 105; at++) put(index, at, ['all'])
    index.flushSync(106)
    return index
  }

  it('loses no key in a second crash, while the saved position has its former name', async () => {
    const { disk, index } = await beforePack()
    const saved = index.position
    await index.pack(61, 0)
    const killed = imageOf(disk.copy(), 'kill')
    const images: FaultyDisk[] = []
    killed.fail(() => {
      for (const outcome of ['kill', `torn ${images.length}`] as const)
        images.push(imageOf(killed.copy(), outcome))
      return false
    }, 'EIO')
    assert.notEqual(recovered(killed, saved).position.file, saved.file)
    for (const image of images)
      assert.deepEqual(
        [...new Set(await offsets(recovered(image, saved), 'all'))],
        [...newestFirst(45, 61), 60, 1],
      )
  })

  for (const cause of ['a disk error', 'a rebuild', 'a repair of the log']) {
    it(`loses no key if ${cause} reopens it, and a crash follows before the next checkpoint`, async () => {
      const { disk, index: first } = await beforePack()
      let [index, saved] = [first, first.position]
      await index.pack(61, 0)
      if (cause !== 'a disk error') {
        index.close()
        index = recovered(disk, saved)
        saved = index.position
        index.close()
        index = recovered(disk, saved)
        if (cause === 'a rebuild') await index.rebuildFrom(index.files[1] ?? assert.fail(), 'a test')
        else index.goBackTo(101)
      }
      index.reopen()
      index.recovered()
      const images: FaultyDisk[] = []
      disk.fail(() => {
        for (const outcome of ['kill', `torn ${images.length}`] as const)
          images.push(imageOf(disk.copy(), outcome))
        return false
      }, 'EIO')
      for (let at = 101; at <= 105; at++) put(index, at, ['all'])
      await index.flush(106)
      for (const image of images)
        assert.deepEqual(
          [...new Set(await offsets(recovered(image, saved), 'all'))],
          [...newestFirst(45, 61), 60, 1],
        )
    })
  }

  it('loses no key if the saved position has its new name, from a deleted file', async () => {
    const { disk, index } = await beforePack()
    await index.pack(61, 0)
    for (const nextEntry of [2, 20, 500]) {
      const saved = { file: index.position.file, nextEntry, endOffset: 0, endMs: TEST_START_MS, logEnd: 1 }
      const next = recovered(imageOf(disk.copy(), 'kill'), saved)
      for (const at of newestFirst(45, 61)) {
        const ms = TEST_START_MS + at * 1000
        assert.deepEqual(new Set(await offsets(next, 'all', { beginMs: ms, endMs: ms })), new Set([at]))
      }
    }
  })

  it('does not come back in a power loss after the log was cut within it', async () => {
    const { disk, index } = await beforePack()
    const saved = index.position
    await index.pack(61, 0)
    index.cutAfter(90)
    const next = bench(imageOf(disk, 'lost'), shape).index
    next.open(saved, true)
    assert.ok(next.nextOffset <= 90, `${next.nextOffset}`)
  })

  it('is rebuilt if damaged entries pass for dead ones', async () => {
    // the search for the first live entry reads number 76
    for (const [number, within, bytes] of [
      [76, 4, 8],
      [75, 0, 40],
      [75, 0, 32],
      [55, 0, 200],
      [1, 0, 1300],
    ] as const) {
      const { disk, index } = await beforePack()
      erase(disk, index, number * 20 + within, bytes)
      await index.pack(61, 0)
      assert.match(index.failure ?? '', /is damaged/, `${bytes} bytes at ${number}`)
      assert.deepEqual(await offsets(recovered(disk, index.position), 'all'), newestFirst(45, 61))
    }
  })

  it('keeps the live entries before a damaged last one', async () => {
    const { disk, index } = await beforePack()
    erase(disk, index, 100 * 20 + 4, 8)
    await index.pack(61, 0)
    await index.trim(61, 0)
    assert.deepEqual((await offsets(index, 'all')).slice(1), [...newestFirst(39, 61), 60, 1])
  })

  /** @param at counted from entry 0 */
  function erase(disk: FaultyDisk, index: IndexService, at: number, bytes: number): void {
    const file = disk.openSync(`/index/${index.position.file}`, 'write')
    file.writeSync([Buffer.alloc(bytes)], file.sizeSync() - shape.entryCount * 20 + at)
    file.closeSync()
  }
})

describe('IndexService', () => {
  it('creates its next file at once after the clock was set back by a year', async () => {
    const { index, clock } = bench()
    index.open(undefined, false)
    for (let at = 1; at <= 45; at++) {
      put(index, at, ['all'])
      if (at % 19 === 0) clock.setWallMs(clock.nowMs() - 365 * 24 * 3_600_000)
    }
    assert.deepEqual(await offsets(index, 'all'), newestFirst(45))
  })

  it('finds messages by key, newest first, across files and with many keys in one slot', async () => {
    const { index } = bench()
    index.open(undefined, false)
    for (let at = 1; at <= 60; at++) put(index, at, [`id${at}`, 'all', at % 2 === 0 ? 'even' : 'odd'])
    assert.deepEqual(await offsets(index, 'all'), newestFirst(60))
    assert.deepEqual(
      await offsets(index, 'even'),
      newestFirst(60).filter((at) => at % 2 === 0),
    )
    for (let at = 1; at <= 60; at++) assert.deepEqual(await offsets(index, `id${at}`), [at])
    assert.deepEqual(await offsets(index, 'none'), [])
    const few = await index.query({
      topic: 'T',
      key: 'all',
      beginMs: 0,
      endMs: Number.MAX_SAFE_INTEGER,
      countMax: 5,
    })
    assert.deepEqual(
      few.map(({ physicalOffset }) => physicalOffset),
      newestFirst(5, 56),
    )
    assert.deepEqual(
      (await index.query({ topic: 'U', key: 'all', beginMs: 0, endMs: 2 ** 50, countMax: 5 })).length,
      0,
    )
  })

  it('finds only messages of a time range, to the second', async () => {
    const { index } = bench()
    index.open(undefined, false)
    for (let at = 1; at <= 40; at++) put(index, at, ['all'])
    const range = { beginMs: TEST_START_MS + 10_000, endMs: TEST_START_MS + 20_000 }
    assert.deepEqual(await offsets(index, 'all', range), newestFirst(11, 10))
    assert.deepEqual(await offsets(index, 'all', { beginMs: TEST_START_MS + 41_000 }), [])
    assert.deepEqual(await offsets(index, 'all', { endMs: TEST_START_MS }), [])
  })

  it('finds all keys of a message that are split over two files', async () => {
    const { index, disk } = bench()
    index.open(undefined, false)
    for (let at = 1; at <= 7; at++) put(index, at, ['a', 'b', 'c', 'd'])
    assert.equal(disk.listSync('/index').length, 2)
    for (const key of ['a', 'b', 'c', 'd']) assert.deepEqual(await offsets(index, key), newestFirst(7))
  })

  it('does not sync synchronously when a file is full, and frees its memory with the next flush', async () => {
    const { index, disk } = bench()
    index.open(undefined, false)
    const synced: string[] = []
    disk.fail(({ kind, path }) => {
      if (kind === 'datasync') synced.push(path)
      return false
    }, 'EIO')
    for (let at = 1; at <= 50; at++) put(index, at, ['all'])
    assert.equal(disk.listSync('/index').length, 3)
    assert.deepEqual([synced.length, index.fullEndMs], [0, 0])
    await index.flush(51)
    assert.deepEqual(
      [...new Set(synced)],
      disk.listSync('/index').map((name) => `/index/${name}`),
    )
    assert.equal(index.fullEndMs, TEST_START_MS + 38_000)
    assert.deepEqual(await offsets(index, 'all'), newestFirst(50))
    // faster than any flush: the number of unflushed files is limited all the same
    for (let at = 51; at <= 51 + 19 * 8; at++) put(index, at, ['all'])
    assert.ok(synced.length > 6)
  })

  it('restores the saved position after a crash, and takes other messages then [sweep]', async () => {
    for (const outcome of [
      'kill',
      'lost',
      'kept',
      ...Array.from({ length: 40 }, (_, seed) => `torn ${seed}`),
    ]) {
      const { index, disk } = bench()
      index.open(undefined, false)
      for (let at = 1; at <= 15; at++) put(index, at, [`id${at}`, 'all'])
      await index.flush(16)
      const { position } = index
      for (let at = 16; at <= 40; at++) put(index, at, [`id${at}`, 'all'])
      const [kind, seed] = outcome.split(' ')
      // the flush only reaches the slots: the header does not count the entries yet
      const end = disk.fail((op) => op.kind === 'write' && op.sizeBytes === 40, 'EIO')
      await index.flush(41)
      end()
      const next =
        kind === 'kill'
          ? disk.afterProcessKill()
          : disk.afterPowerLoss(kind as 'torn', new SeededRandom(Number(seed)))
      await checkCutAgain(next.afterProcessKill(), position, outcome)
      await checkRewound(next.afterProcessKill(), position, outcome)
    }
  })

  it('is complete when its newest file became full while a flush waited for the device', async () => {
    const { index, disk } = bench()
    index.open(undefined, false)
    for (let at = 1; at <= 5; at++) put(index, at, [`id${at}`, 'all'])
    let resume: () => void = () => undefined
    const held = new Promise<void>((resolve) => {
      resume = resolve
    })
    const end = disk.delay(
      (op) => op.kind === 'datasync',
      () => held,
    )
    const flushing = index.flush(6)
    end()
    for (let at = 6; at <= 30; at++) put(index, at, [`id${at}`, 'all'])
    resume()
    await flushing
    assert.deepEqual(await offsets(index, 'all'), newestFirst(30))
    await index.flush(31)
    const { position } = index
    const next = bench(disk.afterProcessKill()).index
    next.open(position, false)
    assert.deepEqual(await offsets(next, 'all'), newestFirst(30))
    for (let at = 1; at <= 30; at++) assert.deepEqual(await offsets(next, `id${at}`), [at])
  })

  it('keeps entries that are added while a flush waits for the device', async () => {
    const { index, disk } = bench(undefined, { slotCount: 7, entryCount: 100 })
    index.open(undefined, false)
    for (let at = 1; at <= 5; at++) put(index, at, [`id${at}`, 'all'])
    let resume: () => void = () => undefined
    const held = new Promise<void>((resolve) => {
      resume = resolve
    })
    const end = disk.delay(
      (op) => op.kind === 'datasync',
      () => held,
    )
    const flushing = index.flush(6)
    end()
    for (let at = 6; at <= 10; at++) put(index, at, [`id${at}`, 'all'])
    resume()
    await flushing
    assert.equal(index.position.nextEntry, 11)
    const atFirst = bench(disk.afterPowerLoss('lost', new SeededRandom(1)), {
      slotCount: 7,
      entryCount: 100,
    }).index
    atFirst.open(index.position, true)
    assert.deepEqual(await offsets(atFirst, 'all'), newestFirst(5))
  })

  describe('a flush in slices', () => {
    // keys that differ at their start are spread over many pages
    const shape = { slotCount: 600 * 1024, entryCount: 450 }

    /**
     * Flushes 300 messages, and adds ten more between the slices. `keysOf` returns the keys of the
     * message at an offset.
     */
    async function flushedInSlices(keysOf: (at: number) => readonly string[]): Promise<Bench> {
      const made = bench(undefined, shape)
      const { index, clock } = made
      index.open(undefined, false)
      for (let at = 1; at <= 300; at++) put(index, at, [`${at}-order`])
      const flushing = index.flush(301)
      let at = 300
      const putBetween = (): void => {
        put(index, ++at, keysOf(at))
        if (at < 310) clock.endOfTurn(putBetween)
      }
      clock.endOfTurn(putBetween)
      await clock.settle()
      await flushing
      assert.equal(at, 310)
      return made
    }

    function afterPowerLoss({ disk, index }: Bench): IndexService {
      const next = bench(disk.afterPowerLoss('lost', new SeededRandom(1)), shape).index
      next.open(index.position, true)
      return next
    }

    it('saves the entries that existed when it began, and leaves later ones to the next flush', async () => {
      const keysOf = (at: number): string[] => [`${at}-order`, `${at - 300}-order`]
      const first = afterPowerLoss(await flushedInSlices(keysOf))
      assert.equal(first.nextOffset, 301)
      for (let at = 1; at <= 300; at++) assert.deepEqual(await offsets(first, `${at}-order`), [at])

      const both = await flushedInSlices(keysOf)
      const flushing = both.index.flush(311)
      await both.clock.settle()
      await flushing
      const second = afterPowerLoss(both)
      for (let at = 1; at <= 10; at++) assert.deepEqual(await offsets(second, `${at}-order`), [at + 300, at])
      for (let at = 11; at <= 310; at++) assert.deepEqual(await offsets(second, `${at}-order`), [at])
    })

    it('is overtaken by the flush that saves the file when it is full', async () => {
      const many = Array.from({ length: 200 }, (_, i) => `many${i}`)
      const rolled = await flushedInSlices((at) => (at === 302 ? many : [`${at}-order`]))
      const next = afterPowerLoss(rolled)
      for (let at = 1; at <= 300; at++) assert.deepEqual(await offsets(next, `${at}-order`), [at])
    })
  })

  it('keeps files whose shape differs from the settings, and creates new ones like them', async () => {
    for (const [count, set] of [
      [30, { slotCount: 900, entryCount: 5000 }],
      [5, { slotCount: 7, entryCount: 5000 }],
      [5, { slotCount: 900, entryCount: 20 }],
    ] as const) {
      const { index, disk } = bench()
      index.open(undefined, false)
      for (let at = 1; at <= count; at++) put(index, at, ['all'])
      await index.flush(count + 1)
      const other = bench(disk, set).index
      other.open(index.position, false)
      assert.equal(other.nextOffset, count + 1)
      for (let at = count + 1; at <= 60; at++) put(other, at, ['all'])
      assert.deepEqual(await offsets(other, 'all'), newestFirst(60))
      await other.flush(61)
      const sizes = disk.listSync('/index').map((name) => disk.statSync(`/index/${name}`)?.sizeBytes)
      assert.deepEqual([...new Set(sizes)], [40 + 7 * 4 + 20 * 20])
    }
  })

  it('is built again when the shape of its files is unknown, or the saved newest file is missing', async () => {
    const { index, disk } = bench()
    index.open(undefined, false)
    for (let at = 1; at <= 5; at++) put(index, at, ['all'])
    await index.flush(6)
    const other = bench(disk, { slotCount: 8, entryCount: 30 }).index
    other.open(index.position, false)
    assert.deepEqual([other.nextOffset, disk.listSync('/index')], [0, []])
    const gone = bench(disk).index
    gone.open(index.position, false)
    assert.equal(gone.nextOffset, 0)
  })

  it('builds its newest files again after a failed sync, and keeps every key of every message [sweep]', async () => {
    for (const keyCount of [1, 2, 3]) {
      await checkFailedSync(keyCount, false)
      await checkFailedSync(keyCount, true)
    }
  })

  it('keeps files that RocketMQ left after a clean stop, and no files after a crash without a position', () => {
    const { index, disk } = bench()
    index.open(undefined, false)
    for (let at = 1; at <= 30; at++) put(index, at, ['all'])
    index.flushSync(31)
    const believed = bench(disk.afterProcessKill()).index
    believed.open(undefined, false)
    assert.equal(believed.nextOffset, 31)
    const doubted = bench(disk.afterProcessKill()).index
    doubted.open(undefined, true)
    assert.equal(doubted.nextOffset, 0)
  })

  it('deletes files of expired messages while a query reads them', async () => {
    const { index, disk } = bench()
    index.open(undefined, false)
    for (let at = 1; at <= 60; at++) put(index, at, ['all'])
    const asked = offsets(index, 'all')
    await index.deleteBefore(30)
    const found = await asked
    assert.deepEqual(found, newestFirst(60).slice(0, found.length))
    assert(found.length >= 31)
    assert.equal(disk.listSync('/index').length, 3)
    assert.deepEqual(await offsets(index, 'all'), newestFirst(41, 20))
  })
})

/**
 * Makes a sync fail that saves pages for the first time. Indexes the messages from `nextOffset` on
 * again, optionally after a kill. Then simulates a power loss and looks up all messages by each of
 * their keys.
 */
async function checkFailedSync(keyCount: number, isKilled: boolean): Promise<void> {
  const shape = { slotCount: 7, entryCount: 500 }
  const keysOf = (at: number): string[] => Array.from({ length: keyCount }, (_, key) => `${key} of ${at}`)
  const { index, disk } = bench(undefined, shape)
  index.open(undefined, false)
  for (let at = 1; at <= 600; at++) put(index, at, keysOf(at))
  await index.flush(601)
  for (let at = 601; at <= 800; at++) put(index, at, keysOf(at))
  const end = disk.fail((op) => op.kind === 'datasync', 'EIO')
  await index.flush(801)
  end()
  assert.notEqual(index.failure, undefined)
  disk.dropClean()
  const { disk: after, index: next } = isKilled ? bench(disk.afterProcessKill(), shape) : { disk, index }
  if (isKilled) next.open(index.position, true)
  next.recovered()
  const from = next.nextOffset
  assert.ok(from > 100, 'older files are kept')
  for (let at = from; at <= 900; at++) put(next, at, keysOf(at))
  await next.flush(901)
  const last = bench(after.afterPowerLoss('lost', new SeededRandom(1)), shape).index
  last.open(next.position, true)
  for (let at = 1; at <= 900; at++)
    for (const key of keysOf(at)) assert.deepEqual([...new Set(await offsets(last, key))], [at], key)
}

/**
 * Opens at a position of 15 messages, and checks that other messages, of which only the entries
 * reach the disk, change nothing.
 */
async function checkCutAgain(disk: FaultyDisk, position: IndexPosition, outcome: string): Promise<void> {
  const { index } = bench(disk)
  index.open(position, true)
  for (let at = 16; at <= 30; at++) put(index, at, [`other${at}`, 'rest'])
  const end = disk.fail((op) => op.kind === 'write' && op.sizeBytes === SHAPE.slotCount * 4, 'EIO')
  await index.flush(31)
  end()
  const again = bench(disk.afterProcessKill()).index
  again.open(position, true)
  assert.deepEqual(await offsets(again, 'all'), newestFirst(15), outcome)
  for (let at = 1; at <= 15; at++) assert.deepEqual(await offsets(again, `id${at}`), [at], outcome)
}

/** Opens at a position of 15 messages, checks them, replaces the dropped ones with others, and checks all. */
async function checkRewound(disk: FaultyDisk, position: IndexPosition, outcome: string): Promise<void> {
  const { index } = bench(disk)
  index.open(position, true)
  assert.equal(index.nextOffset, 16, outcome)
  assert.deepEqual(await offsets(index, 'all'), newestFirst(15), outcome)
  for (let at = 1; at <= 15; at++) assert.deepEqual(await offsets(index, `id${at}`), [at], outcome)
  for (let at = 16; at <= 30; at++) put(index, at, [`other${at}`, 'rest', 'all'])
  assert.deepEqual(await offsets(index, 'all'), newestFirst(30), outcome)
  assert.deepEqual(await offsets(index, 'rest'), newestFirst(15, 16), outcome)
  index.flushSync(31)
  const again = bench(disk.afterPowerLoss('lost', new SeededRandom(1))).index
  again.open(index.position, true)
  assert.deepEqual(await offsets(again, 'all'), newestFirst(30), outcome)
  for (let at = 1; at <= 15; at++) assert.deepEqual(await offsets(again, `id${at}`), [at], outcome)
}

describe('a key with very many entries', () => {
  it('is found at an early time, among the entries of other keys', async () => {
    const { index } = bench(undefined, { slotCount: 7, entryCount: 40_000 })
    index.open(undefined, false)
    for (let offset = 0; offset < 10_000; offset++) put(index, offset, ['hot', `key${offset}`])
    for (const last of [2, 4321, 9999])
      assert.deepEqual(
        await offsets(index, 'hot', {
          beginMs: TEST_START_MS + (last - 2) * 1000,
          endMs: TEST_START_MS + last * 1000,
        }),
        [last, last - 1, last - 2],
      )
    assert.deepEqual(await offsets(index, 'key0'), [0])
  })
})
