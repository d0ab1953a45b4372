import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type Disk, type File, type Logger, type OpenMode, PAGE_BYTES } from '../../host.ts'
import { FaultyDisk } from '../simulated/faulty-disk.ts'
import { SeededRandom } from '../simulated/seeded-random.ts'
import { VirtualClock } from '../simulated/virtual-clock.ts'
import { LossTolerantDisk } from './loss-tolerant-disk.ts'

const ignore = (): void => undefined
const silentLog: Logger = { debug: ignore, info: ignore, warn: ignore, error: ignore }

/** The last page is incomplete. */
const SIZE_BYTES = 5 * PAGE_BYTES - 100
const CONTENT = Buffer.from(Array.from({ length: SIZE_BYTES }, (_, index) => 1 + (index % 250)))

/** Runs while the disk checks a page. */
let meanwhile: (() => void) | undefined

class CheckedDisk extends FaultyDisk {
  readonly checked: number[] = []

  override isLostSync(path: string, position: number): boolean {
    this.checked.push(position / PAGE_BYTES)
    return super.isLostSync(path, position)
  }

  override async isLost(path: string, position: number): Promise<boolean> {
    this.checked.push(position / PAGE_BYTES)
    const isLost = await super.isLost(path, position)
    meanwhile?.()
    return isLost
  }
}

/** Creates a durable file that has lost these pages. */
function worn(...pages: number[]): { disk: CheckedDisk; seen: Disk; file: File; lines: object[] } {
  const disk = new CheckedDisk({ clock: new VirtualClock(0) })
  const file = disk.openSync('/f', 'create')
  file.writeSync([CONTENT], 0)
  file.datasyncSync()
  for (const page of pages) assert(disk.lose('/f', page * PAGE_BYTES))
  const lines: object[] = []
  const log: Logger = { ...silentLog, error: (fields) => lines.push(fields) }
  const seen = new LossTolerantDisk(disk, log)
  return { disk, seen, file: seen.openSync('/f', 'write'), lines }
}

/** The content with zeros in place of these pages. */
function without(...pages: number[]): Buffer {
  const left = Buffer.from(CONTENT)
  for (const page of pages) left.fill(0, page * PAGE_BYTES, Math.min((page + 1) * PAGE_BYTES, SIZE_BYTES))
  return left
}

function readSync(file: File, position = 0, length = SIZE_BYTES + 5000): Buffer {
  const target = Buffer.alloc(length, 0xff)
  return target.subarray(0, file.readSync(target, position))
}

async function read(file: File, position = 0, length = SIZE_BYTES + 5000): Promise<Buffer> {
  const target = Buffer.alloc(length, 0xff)
  return target.subarray(0, await file.read(target, position))
}

/** A page cache whose units fail if one of their pages is lost and it must read any. */
class CoarseDisk extends FaultyDisk {
  unitBytes = 512 * PAGE_BYTES
  /** A unit that is in the cache, whatever the device has lost. */
  cached: { at: number; bytes: Buffer } | undefined
  cachedReadCount = 0
  /** Positions of the writes that the page cache has accepted. */
  readonly writes: number[] = []

  override openSync(path: string, mode: OpenMode): File {
    const [file, device] = [super.openSync(path, mode), super.openSync(path, 'read')]
    const readUnit = (position: number): Buffer => {
      const at = position - (position % this.unitBytes)
      return at === this.cached?.at ? this.cached.bytes : readSync(device, at, this.unitBytes)
    }
    file.readSync = (target, position) => {
      this.cachedReadCount++
      for (let done = 0; ; ) {
        const part = readUnit(position + done).subarray((position + done) % this.unitBytes)
        done += part.copy(target, done)
        if (part.length === 0 || done === target.length) return done
      }
    }
    file.read = async (target, position) => file.readSync(target, position)
    const [writeSync, truncateSync] = [file.writeSync.bind(file), file.truncateSync.bind(file)]
    file.writeSync = (buffers, position) => {
      const end = buffers.reduce((sum, { length }) => sum + length, position)
      for (const edge of [position, end]) if (edge % PAGE_BYTES !== 0) readUnit(edge)
      this.writes.push(position)
      return writeSync(buffers, position)
    }
    file.write = async (buffers, position) => file.writeSync(buffers, position)
    file.truncateSync = (sizeBytes) => {
      const edge = Math.min(sizeBytes, file.sizeSync())
      if (edge % PAGE_BYTES !== 0) readUnit(edge)
      truncateSync(sizeBytes)
    }
    file.readPageSync = (at) => (this.isLostSync(path, at) ? undefined : readSync(device, at, PAGE_BYTES))
    file.readPage = async (at) => file.readPageSync?.(at)
    return file
  }
}

function coarse(content: Buffer, ...pages: number[]): { disk: CoarseDisk; file: File } {
  const disk = new CoarseDisk({ clock: new VirtualClock(0) })
  const file = new LossTolerantDisk(disk, silentLog).openSync('/f', 'create')
  file.writeSync([content], 0)
  file.datasyncSync()
  for (const page of pages) assert(disk.lose('/f', page * PAGE_BYTES))
  return { disk, file }
}

/** A page cache that fails for some pages, and has more than the device, as after a failed sync. */
class StaleDisk extends FaultyDisk {
  onDevice = Buffer.alloc(SIZE_BYTES)
  failing = [0, 1]

  override openSync(path: string, mode: OpenMode): File {
    const [file, cache] = [super.openSync(path, mode), super.openSync(path, 'read')]
    file.readSync = (target, position) => {
      const end = position + target.length
      if (this.failing.some((page) => page * PAGE_BYTES < end && (page + 1) * PAGE_BYTES > position))
        throw Object.assign(new Error('i/o error'), { code: 'EIO' })
      return cache.readSync(target, position)
    }
    file.read = async (target, position) => file.readSync(target, position)
    file.readPageSync = (at) =>
      this.isLostSync(path, at) ? undefined : this.onDevice.subarray(at, at + PAGE_BYTES)
    file.readPage = async (at) => file.readPageSync?.(at)
    return file
  }
}

/** Splits these pages into units of a page cache. */
function unitsOf(pages: number[], random: SeededRandom): number[][] {
  if (pages.length === 1 || random.u32() % 3 === 0) return [pages]
  const half = pages.length / 2
  return [...unitsOf(pages.slice(0, half), random), ...unitsOf(pages.slice(half), random)]
}

describe('WornDisk', () => {
  it('reads the pages that fail only because the page cache joins them with a lost one', async () => {
    for (const readAll of [readSync, read]) {
      const { disk, file } = coarse(CONTENT, 2)
      assert.deepEqual(await readAll(file, 100), without(2).subarray(100))
      // the whole range, its first page, the lost one, and the incomplete last one
      assert.equal(disk.cachedReadCount, 4)
      assert.deepEqual(await readAll(file, 5, 10), CONTENT.subarray(5, 15))
      assert.deepEqual(await readAll(file, SIZE_BYTES + 1, 10), Buffer.alloc(0))
    }
  })

  it('asks the page cache only a few times for a unit whose pages end with zeros', async () => {
    const content = Buffer.alloc(512 * PAGE_BYTES)
    for (let at = 0; at < content.length; at += PAGE_BYTES) content[at] = 1
    for (const readAll of [readSync, read]) {
      const { disk, file } = coarse(content, 300)
      const expected = Buffer.from(content).fill(0, 300 * PAGE_BYTES, 301 * PAGE_BYTES)
      assert((await readAll(file, 0, content.length)).equals(expected))
      // the whole range, the pages 0, 1, 2, 4 and so on to 256, and the lost one
      assert.equal(disk.cachedReadCount, 12)
    }
  })

  it('writes to a page that the page cache joins with a lost one', async () => {
    for (const method of ['writeSync', 'write'] as const) {
      const { file } = coarse(CONTENT, 1)
      assert.equal(await file[method]([Buffer.from('more')], SIZE_BYTES), 4)
      assert.deepEqual(readSync(file), Buffer.concat([without(1), Buffer.from('more')]))
    }
  })

  it('keeps a lost page that the page cache still has when a write near it fails', async () => {
    for (const method of ['writeSync', 'write'] as const) {
      const { disk, file } = coarse(CONTENT, 0, 2)
      disk.unitBytes = 2 * PAGE_BYTES
      disk.cached = { at: 0, bytes: CONTENT.subarray(0, disk.unitBytes) }
      const at = 3 * PAGE_BYTES + 5
      await file[method]([CONTENT.subarray(at, at + 10)], at)
      assert.deepEqual(readSync(file), without(2))
      assert(disk.isLostSync('/f', 0), 'the page was overwritten')
    }
  })

  it('keeps a lost page that the page cache still has when a write to it fails at its other end', async () => {
    for (const method of ['writeSync', 'write'] as const) {
      const { disk, file } = coarse(CONTENT, 1, 3)
      disk.unitBytes = 2 * PAGE_BYTES
      disk.cached = { at: 0, bytes: CONTENT.subarray(0, disk.unitBytes) }
      const at = 2 * PAGE_BYTES - 5
      // the disk behind this page cache refuses a part of a lost page
      await assert.rejects(async () => file[method]([CONTENT.subarray(at, at + 10)], at), { code: 'EIO' })
      assert.deepEqual(disk.writes, [0, 3 * PAGE_BYTES, at])
    }
  })

  it('changes the size within a page that the page cache joins with a lost one', () => {
    for (const sizeBytes of [10, 2 * PAGE_BYTES + 10, SIZE_BYTES + PAGE_BYTES]) {
      const { file } = coarse(CONTENT, 1)
      file.truncateSync(sizeBytes)
      assert.deepEqual(readSync(file), Buffer.concat([without(1)], sizeBytes))
    }
  })

  it('reads what only the page cache has, behind a page that fails there', async () => {
    for (const readAll of [readSync, read]) {
      for (const syncedBytes of [2 * PAGE_BYTES, 3 * PAGE_BYTES - 1]) {
        const disk = new StaleDisk({ clock: new VirtualClock(0) })
        CONTENT.copy(disk.onDevice, 0, 0, syncedBytes)
        const file = new LossTolerantDisk(disk, silentLog).openSync('/f', 'create')
        file.writeSync([CONTENT], 0)
        assert.deepEqual(await readAll(file), CONTENT)
      }
    }
  })

  it('reads what only the page cache has, between units that fail there [sweep]', async () => {
    const pages = Array.from({ length: 32 }, (_, page) => page)
    for (let seed = 0; seed < 100; seed++) {
      const random = new SeededRandom(seed)
      const content = Buffer.alloc(pages.length * PAGE_BYTES)
      for (const page of pages) content[page * PAGE_BYTES] = 1
      const disk = new StaleDisk({ clock: new VirtualClock(0) })
      const file = new LossTolerantDisk(disk, silentLog).openSync('/f', 'create')
      file.writeSync([content], 0)
      file.datasyncSync()
      const failing = unitsOf(pages, random).filter(() => random.u32() % 3 > 0)
      disk.failing = failing.flat()
      disk.onDevice = Buffer.alloc(content.length)
      for (const page of disk.failing) disk.onDevice[page * PAGE_BYTES] = 1
      for (const unit of failing) {
        const at = (unit[random.u32() % unit.length] ?? 0) * PAGE_BYTES
        assert(disk.lose('/f', at))
        content[at] = 0
      }
      // the later reads know lost pages
      for (const readAll of [read, readSync, read]) {
        const from = random.u32() % (content.length / 2)
        assert((await readAll(file, from, content.length)).equals(content.subarray(from)), `seed ${seed}`)
      }
    }
  })

  it('reads lost pages as zeros, and checks and logs each of them once', async () => {
    for (const readAll of [readSync, read]) {
      const { disk, file, lines, seen } = worn(1, 4)
      assert.deepEqual(await readAll(file), without(1, 4))
      assert.deepEqual(await readAll(file, PAGE_BYTES + 5, 10), Buffer.alloc(10))
      file.closeSync()
      const again = seen.openSync('/f', 'read')
      assert.deepEqual(await readAll(again, 100), without(1, 4).subarray(100))
      assert.deepEqual(disk.checked, [1, 4])
      assert.deepEqual(lines, [
        { path: '/f', position: PAGE_BYTES, bytes: PAGE_BYTES },
        { path: '/f', position: 4 * PAGE_BYTES, bytes: PAGE_BYTES },
      ])
    }
  })

  it('checks a page once for concurrent reads', async () => {
    const { disk, file } = worn(2)
    assert.deepEqual(await Promise.all([read(file), read(file)]), [without(2), without(2)])
    assert.deepEqual(disk.checked, [2])
  })

  it('throws while the device is unavailable, and reads all data afterwards', async () => {
    const { disk, file } = worn()
    const isBack = disk.fail(({ kind }) => kind === 'read', 'EIO')
    assert.throws(() => readSync(file), { code: 'EIO' })
    await assert.rejects(read(file), { code: 'EIO' })
    isBack()
    assert.deepEqual(readSync(file), CONTENT)
  })

  it('accepts a write to a part of a lost page, which is readable afterwards', async () => {
    const bytes = Buffer.from('mended')
    for (const isSync of [true, false]) {
      for (const at of [PAGE_BYTES + 7, 2 * PAGE_BYTES - 3, 2 * PAGE_BYTES - 6, PAGE_BYTES, SIZE_BYTES - 6]) {
        const { disk, file } = worn(1, 4)
        if (isSync) assert.equal(file.writeSync([bytes], at), 6)
        else assert.equal(await file.write([bytes.subarray(0, 2), bytes.subarray(2)], at), 6)
        const expected = without(1, 4)
        bytes.copy(expected, at)
        assert.deepEqual(readSync(disk.openSync('/f', 'read'), at, 6), bytes)
        assert.deepEqual(readSync(file), expected, `at ${at}`)
        assert.equal(file.sizeSync(), SIZE_BYTES)
      }
    }
  })

  it('reads new data in a page that was lost before', () => {
    const { file } = worn(1, 2)
    assert.deepEqual(readSync(file), without(1, 2))
    file.writeSync([CONTENT.subarray(PAGE_BYTES, 3 * PAGE_BYTES)], PAGE_BYTES)
    assert.deepEqual(readSync(file), CONTENT)
  })

  it('does not report a page as lost if it is written during the check', async () => {
    const { file } = worn(1)
    meanwhile = () => file.writeSync([CONTENT.subarray(PAGE_BYTES, 2 * PAGE_BYTES)], PAGE_BYTES)
    try {
      await assert.rejects(read(file), { code: 'EIO' })
    } finally {
      meanwhile = undefined
    }
    assert.deepEqual(await read(file), CONTENT)
  })

  it('truncates a file within a lost page', () => {
    const { file } = worn(1, 3)
    file.truncateSync(PAGE_BYTES + 10)
    file.truncateSync(SIZE_BYTES)
    const expected = Buffer.alloc(SIZE_BYTES)
    CONTENT.copy(expected, 0, 0, PAGE_BYTES)
    assert.deepEqual(readSync(file), expected)
  })

  it('finds the end of the data after a lost page', () => {
    const { seen, file } = worn(1)
    assert.equal(seen.dataEndSync('/f', 0), SIZE_BYTES)
    file.truncateSync(2 * PAGE_BYTES)
    file.truncateSync(SIZE_BYTES)
    assert.equal(seen.dataEndSync('/f', 0), PAGE_BYTES)
    assert.equal(seen.dataEndSync('/f', PAGE_BYTES + 9), PAGE_BYTES + 9)
  })

  it('does not check pages for reads that must be fast', async () => {
    const { disk } = worn(1)
    let isQuick = true
    const file = new LossTolerantDisk(disk, silentLog, () => !isQuick).openSync('/f', 'read')
    assert.throws(() => readSync(file), { code: 'EIO' })
    assert.deepEqual(disk.checked, [])
    assert.deepEqual(await read(file), without(1))
    assert.deepEqual(readSync(file), without(1))
    isQuick = false
    assert.deepEqual(disk.checked, [1])
  })
})
