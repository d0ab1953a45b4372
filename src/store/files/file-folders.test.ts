import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { errnoError } from '../../base/host/errno-error.ts'
import { FaultyDisk } from '../../base/host/simulated/faulty-disk.ts'
import { MemoryDisk, type MemoryFile } from '../../base/host/simulated/memory-disk.ts'
import { SeededRandom } from '../../base/host/simulated/seeded-random.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import type { DiskSpace, OpenMode } from '../../base/host.ts'
import type { StoreSettings } from '../store-settings.ts'
import { TEST_START_MS, TestStore, testHost, testSettings } from '../test-kit/test-store.ts'
import { FileFolders } from './file-folders.ts'
import { FileSequence, offsetName } from './file-sequence.ts'
import { HandlePool } from './handle-pool.ts'

const COUNT = 250

function logIn(writable: readonly string[], readOnly: readonly string[] = []): Partial<StoreSettings> {
  return { commitLogDir: writable[0] ?? '', commitLogDirs: { writable, readOnly } }
}

function storeOn(disk: MemoryDisk, settings: Partial<StoreSettings>): TestStore {
  return new TestStore(testHost(disk), testSettings(settings))
}

async function fill(test: TestStore, name: string): Promise<void> {
  for (let i = 0; i < COUNT; i++) await test.send({ topic: 'T', body: `${name} ${i}` })
}

const sent = (name: string): string[] => Array.from({ length: COUNT }, (_, i) => `${name} ${i}`)

/** Numbers of the log files in a folder. */
function filesIn(disk: MemoryDisk, dir: string): number[] {
  return disk.listSync(dir).map((name) => Number(name) / 4096)
}

/** A disk that can be mounted read-only. */
class MountedDisk extends MemoryDisk {
  isReadOnly = false
  /** Folder whose disk is full. */
  full = ''

  override space(path: string): DiskSpace {
    return path === this.full ? { totalBytes: 1e12, freeBytes: 0 } : { totalBytes: 1e12, freeBytes: 9e11 }
  }

  override openSync(path: string, mode: OpenMode): MemoryFile {
    if (this.isReadOnly && mode !== 'read') throw errnoError('EROFS', 'open', path)
    return super.openSync(path, mode)
  }
}

describe('A log in several folders', () => {
  async function used(): Promise<MemoryDisk> {
    const disk = new MemoryDisk({ clock: new VirtualClock(TEST_START_MS) })
    const test = storeOn(disk, logIn(['/b', '/a']))
    test.store.open()
    await fill(test, 'one')
    await test.store.close()
    return disk
  }

  it('creates its files in each folder in turn, as RocketMQ does, and is read as one log', async () => {
    const disk = await used()
    assert.deepEqual(filesIn(disk, '/a').slice(0, 3), [0, 2, 4])
    assert.deepEqual(filesIn(disk, '/b').slice(0, 3), [1, 3, 5])
    const test = storeOn(disk, logIn(['/a', '/b']))
    test.store.open()
    assert.deepEqual(await test.bodies('T'), sent('one'))
    await test.store.close()
  })

  it('creates no files in read-only folders', async () => {
    const disk = await used()
    const before = filesIn(disk, '/a')
    const test = storeOn(disk, logIn(['/b', '/c'], ['/a']))
    test.store.open()
    await fill(test, 'two')
    assert.deepEqual(await test.bodies('T'), [...sent('one'), ...sent('two')])
    assert.deepEqual(filesIn(disk, '/a'), before)
    assert.ok(filesIn(disk, '/c').length > 1)
    await test.store.close()
    const expired = new TestStore(testHost(disk), test.store.settings)
    expired.store.open()
    expired.host.clock.pass(100 * 3_600_000)
    assert.ok((await expired.store.deleteExpired()) > 2)
    assert.notEqual(filesIn(disk, '/a')[0], 0, 'expired files are deleted in every folder')
    await expired.store.close()
  })

  it('is not opened when one of the folders is missing', async () => {
    const disk = await used()
    const [inA, inB] = [filesIn(disk, '/a').at(-1) ?? 0, filesIn(disk, '/b').at(-1) ?? 0]
    const older = inA < inB ? '/a' : '/b'
    assert.throws(() => storeOn(disk, logIn([older, '/c'])).store.open(), {
      kind: 'badSetting',
      message: /^a part of the log is missing in .*storePathCommitLog/,
    })
    const newer = older === '/a' ? '/b' : '/a'
    assert.throws(() => storeOn(disk, logIn([newer, '/c'])).store.open(), {
      message: /a part of the log is missing/,
    })
    const whole = storeOn(disk, logIn(['/a', '/b']))
    whole.store.open()
    assert.deepEqual(await whole.bodies('T'), sent('one'))
    await whole.store.close()
  })

  it('is not opened without the folder that has its first file, until that file has expired', async () => {
    const disk = await used()
    const dirs = logIn(['/b'], ['/a'])
    // the state long after the setting has changed: one folder has the older files
    for (const number of filesIn(disk, '/a')) {
      const name = offsetName(number * 4096)
      if (number > 4) disk.renameSync(`/a/${name}`, `/b/${name}`)
    }
    for (const number of [1, 3]) {
      const name = offsetName(number * 4096)
      disk.renameSync(`/b/${name}`, `/a/${name}`)
    }
    const test = storeOn(disk, dirs)
    test.store.open()
    assert.deepEqual(await test.bodies('T'), sent('one'))
    await test.store.close()
    disk.renameSync('/a', '/unmounted')
    disk.mkdirSync('/a')
    assert.throws(() => storeOn(disk, dirs).store.open(), { message: /is missing in \/b, \/a: \/a had more/ })
    disk.rmdirSync('/a')
    disk.renameSync('/unmounted', '/a')
    const expired = new TestStore(testHost(disk), test.store.settings)
    expired.store.open()
    expired.host.clock.pass(100 * 3_600_000)
    assert.ok((await expired.store.deleteExpired()) > 5)
    assert.deepEqual(filesIn(disk, '/a'), [])
    await expired.store.close()
    const again = storeOn(disk, dirs)
    again.store.open()
    await again.store.close()
  })

  it('is read from a folder that is mounted read-only, and written there after it is mounted writable again', () => {
    const disk = new MountedDisk({ clock: new VirtualClock(TEST_START_MS) })
    const files = new FileSequence({ disk, handles: new HandlePool(disk), dir: '/a', fileBytes: 100 })
    files.writeSync(Buffer.from('old'), 0)
    files.writeSync(Buffer.from('new'), 100)
    disk.isReadOnly = true
    const again = new FileSequence({ disk, handles: new HandlePool(disk), dir: '/a', fileBytes: 100 })
    again.load()
    again.datasyncSync(0)
    const found = Buffer.alloc(3)
    again.readSync(found, 0)
    assert.equal(found.toString(), 'old')
    assert.throws(() => again.writeSync(Buffer.from('x'), 0), { code: 'EROFS' })
    disk.isReadOnly = false
    again.writeSync(Buffer.from('x'), 0)
    again.readSync(found, 0)
    assert.equal(found.toString(), 'xld')
  })

  it('takes no messages while the disk of its newest file is full, even if other disks have room', async () => {
    const clock = new VirtualClock(TEST_START_MS)
    const disk = new MountedDisk({ clock })
    const test = new TestStore(testHost(disk, clock), testSettings(logIn(['/a', '/b'])))
    test.store.open()
    await test.send({ topic: 'T' })
    for (const [full, refusal] of [
      ['/b', undefined],
      ['/a', /disk of \/a is full/],
      ['', undefined],
    ] as const) {
      disk.full = full
      for (let second = 0; second < 3; second++) {
        await clock.advance(1000)
        if (refusal) assert.match(test.store.refusal ?? '', refusal)
        else assert.equal(test.store.refusal, undefined)
      }
    }
    await test.store.close()
  })

  it('leaves no folder empty while the store cannot record that [sweep]', async () => {
    const clock = new VirtualClock(TEST_START_MS)
    const disk = new FaultyDisk({ clock })
    const settings = testSettings(logIn(['/b'], ['/a']))
    const test = new TestStore(testHost(disk, clock), settings)
    test.store.open()
    await fill(test, 'one')
    await test.store.close()
    disk.renameSync(`/b/${offsetName(0)}`, `/a/${offsetName(0)}`)
    const later = new TestStore(testHost(disk), settings)
    later.store.open()
    later.host.clock.pass(100 * 3_600_000)
    const end = disk.fail(({ kind, path }) => kind === 'datasync' && path.includes('/log-folders'), 'EIO')
    await assert.rejects(later.store.deleteExpired(), { code: 'EIO' })
    assert.equal(disk.listSync('/a').length, 1)
    end()
    assert.ok((await later.store.deleteExpired()) > 1)
    assert.deepEqual(disk.listSync('/a'), [])
    const next = new TestStore(testHost(disk.afterPowerLoss('lost', new SeededRandom(1))), settings)
    next.store.open()
    await next.store.close()
  })

  it('deletes files on a disk that has no room for the record, as long as no folder becomes empty', async () => {
    const disk = new FaultyDisk({ clock: new VirtualClock(TEST_START_MS) })
    const settings = testSettings(logIn(['/b'], ['/a']))
    const test = new TestStore(testHost(disk), settings)
    test.store.open()
    await fill(test, 'one')
    await test.store.close()
    for (const number of [0, 1, 2]) {
      const name = offsetName(number * 4096)
      disk.renameSync(`/b/${name}`, `/a/${name}`)
    }
    const later = new TestStore(testHost(disk), settings)
    later.store.open()
    later.host.clock.pass(100 * 3_600_000)
    const end = disk.fail(({ kind, path }) => kind === 'write' && path.includes('/log-folders'), 'ENOSPC')
    assert.equal(await later.store.deleteExpired(), 2)
    assert.deepEqual(disk.listSync('/a'), [offsetName(2 * 4096)])
    end()
    await later.store.deleteExpired()
    assert.deepEqual(disk.listSync('/a'), [])
    await later.store.close()
  })

  it('creates a file in another folder when that one is free by then', () => {
    const disk = new MemoryDisk({ clock: new VirtualClock(TEST_START_MS) })
    const full = new Set<string>()
    const files = new FileSequence({
      disk,
      handles: new HandlePool(disk),
      dir: '/a',
      fileBytes: 100,
      folders: new FileFolders({ writable: ['/a', '/b'], readOnly: [] }, (dir) => full.has(dir)),
    })
    for (const dir of ['/a', '/b']) disk.mkdirSync(dir)
    for (const start of [0, 100, 200]) files.create(start)
    files.writeSync(Buffer.from('old'), 200)
    files.truncate(150)
    full.add('/a')
    files.writeSync(Buffer.from('new'), 200)
    const found = Buffer.alloc(3)
    files.readSync(found, 200)
    assert.deepEqual([files.pathOf(200), found.toString()], [`/b/${offsetName(200)}`, 'new'])
  })

  it('ignores files that operating systems create in folders', async () => {
    const disk = new MemoryDisk({ clock: new VirtualClock(TEST_START_MS) })
    const test = storeOn(disk, {})
    test.store.open()
    await fill(test, 'one')
    await test.store.close()
    for (const dir of ['commitlog', 'consumequeue', 'consumequeue/T', 'consumequeue/T/0', 'index'])
      disk.openSync(`/store/${dir}/.DS_Store`, 'create').closeSync()
    const again = storeOn(disk, {})
    again.store.open()
    assert.deepEqual(await again.bodies('T'), sent('one'))
    again.store.deleteTopic('T')
    await again.store.close()
    storeOn(disk, {}).store.open()
  })

  it('is rejected with files of another size, and stays unchanged', async () => {
    const disk = new MemoryDisk({ clock: new VirtualClock(TEST_START_MS) })
    const test = storeOn(disk, {})
    test.store.open()
    await fill(test, 'one')
    await test.store.close()
    assert.throws(() => storeOn(disk, { commitLogFileBytes: 8192 }).store.open(), { kind: 'storeUnreadable' })
    const again = storeOn(disk, {})
    assert.equal(again.store.open().wasCleanStop, true)
    await again.store.close()
  })

  it('is not opened when a folder has a copy of one of its files', () => {
    const disk = new MemoryDisk({ clock: new VirtualClock(TEST_START_MS) })
    for (const dir of ['/a', '/b']) {
      // as at the top of a disk
      disk.mkdirSync(`${dir}/lost+found`)
      disk.mkdirSync(`${dir}/.ternmq-lock`)
      disk.openSync(`${dir}/${'0'.repeat(20)}`, 'create').closeSync()
    }
    const folders = new FileFolders({ writable: ['/a', '/b'], readOnly: [] }, () => false)
    assert.throws(() => folders.load(disk), { kind: 'storeUnreadable', message: /in both \/a and \/b/ })
  })

  it('creates no file on a full disk while another has room', () => {
    const full = new Set(['/a'])
    const folders = new FileFolders({ writable: ['/a', '/b'], readOnly: [] }, (dir) => full.has(dir))
    assert.deepEqual(
      [0, 1, 2].map((number) => folders.add(number * 10, 10)),
      ['/b', '/b', '/b'],
    )
    full.add('/b')
    assert.deepEqual(
      [3, 4].map((number) => folders.add(number * 10, 10)),
      ['/b', '/a'],
    )
    assert.equal(folders.dirOf(0, 10), '/b')
  })
})
