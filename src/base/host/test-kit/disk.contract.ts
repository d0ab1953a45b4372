import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { errnoOf, MqError } from '../../errors.ts'
import type { Disk, File } from '../../host.ts'
import { readText, textOf, writeText } from '../disk-text.ts'
import { randomBelow } from '../simulated/random-range.ts'
import { SeededRandom } from '../simulated/seeded-random.ts'

/** The disk to test, with an existing empty directory. */
export interface DiskSetup {
  readonly disk: Disk
  readonly root: string
}

/** Windows reports other errors, and allows more. */
const OWN_ERRORS = { skip: process.platform === 'win32' }

export type DiskMaker = (t: TestContext) => DiskSetup

/** Tests that every disk must pass, real or simulated. `makeDisk` must remove its files with `t.after`. */
export function diskContract(name: string, makeDisk: DiskMaker): void {
  describe(name, () => {
    describe('names', () => namesContract(makeDisk))
    describe('renaming and removing', () => removalContract(makeDisk))
    describe('bytes', () => bytesContract(makeDisk))
    describe('the device', () => deviceContract(makeDisk))
    describe('sizes', () => sizesContract(makeDisk))
    describe('handles', () => handlesContract(makeDisk))
    describe('lock', () => lockContract(makeDisk))
  })
}

function namesContract(makeDisk: DiskMaker): void {
  it('creates directories with their parents, also if they exist', async (t) => {
    const { disk, root } = makeDisk(t)
    disk.mkdirSync(`${root}/a/b/c`)
    disk.mkdirSync(`${root}/a/b/c`)
    assert.equal(disk.statSync(`${root}/a/b/c`)?.isDirectory, true)
    disk.syncDirSync(`${root}/a/b`)
    await disk.syncDir(`${root}/a/b`)
  })

  it('lists names sorted by code unit without lost+found, and none if the directory does not exist', async (t) => {
    const { disk, root } = makeDisk(t)
    for (const name of ['b', 'a', 'C', '10', '9', 'é']) writeText(disk, `${root}/${name}`, '')
    disk.mkdirSync(`${root}/lost+found`)
    assert.deepEqual(disk.listSync(root), ['10', '9', 'C', 'a', 'b', 'é'])
    assert.deepEqual(await disk.list(root), ['10', '9', 'C', 'a', 'b', 'é'])
    assert.deepEqual(disk.listSync(`${root}/none`), [])
    assert.deepEqual(await disk.list(`${root}/none`), [])
  })

  it('opens a missing file only in mode create, with 0 bytes', (t) => {
    const { disk, root } = makeDisk(t)
    assert.equal(errnoOf(thrownBy(() => disk.openSync(`${root}/f`, 'read'))), 'ENOENT')
    assert.equal(errnoOf(thrownBy(() => disk.openSync(`${root}/f`, 'write'))), 'ENOENT')
    assert.equal(errnoOf(thrownBy(() => disk.openSync(`${root}/none/f`, 'create'))), 'ENOENT')
    assert.equal(disk.statSync(`${root}/f`), undefined)
    disk.openSync(`${root}/f`, 'create').closeSync()
    assert.equal(disk.statSync(`${root}/f`)?.sizeBytes, 0)
  })

  it('keeps the content of an existing file opened in mode create', (t) => {
    const { disk, root } = makeDisk(t)
    writeText(disk, `${root}/f`, 'kept')
    disk.openSync(`${root}/f`, 'create').closeSync()
    assert.equal(readText(disk, `${root}/f`), 'kept')
  })

  it('returns size and type', (t) => {
    const { disk, root } = makeDisk(t)
    writeText(disk, `${root}/f`, 'hello')
    const stat = disk.statSync(`${root}/f`)
    assert.equal(stat?.sizeBytes, 5)
    assert.equal(stat?.isDirectory, false)
    assert.ok(Number.isInteger(stat?.modifiedMs))
  })

  it('rejects paths that lead through a file, and syncs of missing directories', OWN_ERRORS, (t) => {
    const { disk, root } = makeDisk(t)
    writeText(disk, `${root}/f`, '')
    assert.equal(errnoOf(thrownBy(() => disk.openSync(`${root}/f/g`, 'create'))), 'ENOTDIR')
    assert.equal(errnoOf(thrownBy(() => disk.mkdirSync(`${root}/f/g`))), 'ENOTDIR')
    assert.equal(errnoOf(thrownBy(() => disk.mkdirSync(`${root}/f`))), 'EEXIST')
    assert.equal(errnoOf(thrownBy(() => disk.listSync(`${root}/f`))), 'ENOTDIR')
    assert.equal(errnoOf(thrownBy(() => disk.syncDirSync(`${root}/none`))), 'ENOENT')
  })

  it('sets the time of the last change of a file', (t) => {
    const { disk, root } = makeDisk(t)
    writeText(disk, `${root}/f`, 'text')
    disk.setModifiedSync?.(`${root}/f`, 1_700_000_000_123)
    if (disk.setModifiedSync) assert.equal(disk.statSync(`${root}/f`)?.modifiedMs, 1_700_000_000_123)
    assert.equal(readText(disk, `${root}/f`), 'text')
  })

  it('returns total and free space', (t) => {
    const { disk, root } = makeDisk(t)
    const { totalBytes, freeBytes } = disk.space(root)
    assert.ok(totalBytes > 0 && freeBytes >= 0 && freeBytes <= totalBytes)
    assert.equal(errnoOf(thrownBy(() => disk.space(`${root}/none`))), 'ENOENT')
  })
}

function removalContract(makeDisk: DiskMaker): void {
  it('replaces an existing file by a rename', (t) => {
    const { disk, root } = makeDisk(t)
    writeText(disk, `${root}/old`, 'old')
    writeText(disk, `${root}/new`, 'new')
    disk.renameSync(`${root}/new`, `${root}/old`)
    assert.deepEqual(disk.listSync(root), ['old'])
    assert.equal(readText(disk, `${root}/old`), 'new')
  })

  it('renames directories, also into another directory', (t) => {
    const { disk, root } = makeDisk(t)
    disk.mkdirSync(`${root}/a`)
    disk.mkdirSync(`${root}/b`)
    writeText(disk, `${root}/a/f`, 'text')
    disk.renameSync(`${root}/a`, `${root}/b/c`)
    assert.equal(readText(disk, `${root}/b/c/f`), 'text')
    assert.equal(disk.statSync(`${root}/a`), undefined)
  })

  it('rejects impossible renames', OWN_ERRORS, (t) => {
    const { disk, root } = makeDisk(t)
    disk.mkdirSync(`${root}/dir/sub`)
    writeText(disk, `${root}/f`, '')
    const errnos = [
      ['none', 'x'],
      ['f', 'none/x'],
      ['f', 'dir'],
      ['dir', 'f'],
      ['dir', 'dir/sub/x'],
    ].map(([from, to]) => errnoOf(thrownBy(() => disk.renameSync(`${root}/${from}`, `${root}/${to}`))))
    assert.deepEqual(errnos, ['ENOENT', 'ENOENT', 'EISDIR', 'ENOTDIR', 'EINVAL'])
    assert.deepEqual(disk.listSync(root), ['dir', 'f'])
  })

  it('deletes files, synchronously and asynchronously', async (t) => {
    const { disk, root } = makeDisk(t)
    writeText(disk, `${root}/a`, '')
    writeText(disk, `${root}/b`, '')
    disk.unlinkSync(`${root}/a`)
    await disk.unlink(`${root}/b`)
    assert.deepEqual(disk.listSync(root), [])
    assert.equal(errnoOf(thrownBy(() => disk.unlinkSync(`${root}/a`))), 'ENOENT')
    await assert.rejects(disk.unlink(`${root}/b`), { code: 'ENOENT' })
  })

  it('removes only empty directories', (t) => {
    const { disk, root } = makeDisk(t)
    disk.mkdirSync(`${root}/a/b`)
    assert.equal(errnoOf(thrownBy(() => disk.rmdirSync(`${root}/a`))), 'ENOTEMPTY')
    disk.rmdirSync(`${root}/a/b`)
    disk.rmdirSync(`${root}/a`)
    assert.deepEqual(disk.listSync(root), [])
    assert.equal(errnoOf(thrownBy(() => disk.rmdirSync(`${root}/a`))), 'ENOENT')
  })

  it('keeps an open file usable after it is deleted or renamed', (t) => {
    const { disk, root } = makeDisk(t)
    const file = openAt(t, disk, `${root}/f`)
    file.writeSync([Buffer.from('one')], 0)
    disk.renameSync(`${root}/f`, `${root}/g`)
    disk.unlinkSync(`${root}/g`)
    file.writeSync([Buffer.from('two')], 3)
    assert.equal(textOf(file), 'onetwo')
  })
}

function bytesContract(makeDisk: DiskMaker): void {
  it('writes several buffers consecutively, synchronously and asynchronously', async (t) => {
    const { disk, root } = makeDisk(t)
    const file = openAt(t, disk, `${root}/f`)
    assert.equal(file.writeSync([Buffer.from('ab'), Buffer.alloc(0), Buffer.from('c')], 0), 3)
    assert.equal(await file.write([Buffer.from('de'), Buffer.from('f')], 3), 3)
    assert.equal(await file.write([Buffer.from('g')], 6), 1)
    assert.equal(file.writeSync([], 7), 0)
    assert.equal(await file.write([], 7), 0)
    assert.equal(textOf(file), 'abcdefg')
  })

  it('writes more buffers than one system call accepts', async (t) => {
    const { disk, root } = makeDisk(t)
    const file = openAt(t, disk, `${root}/f`)
    const buffers = Array.from({ length: 2500 }, (_, at) => Buffer.from([at % 251]))
    assert.equal(file.writeSync(buffers, 0), 2500)
    assert.equal(await file.write(buffers, 2500), 2500)
    const bytes = Buffer.alloc(5000)
    assert.equal(file.readSync(bytes, 0), 5000)
    assert.deepEqual(bytes, Buffer.concat([...buffers, ...buffers]))
  })

  it('reads gaps as zeros, and fewer bytes only at the end of the file', async (t) => {
    const { disk, root } = makeDisk(t)
    const file = openAt(t, disk, `${root}/f`)
    file.writeSync([Buffer.from('x')], 10_000)
    assert.equal(file.sizeSync(), 10_001)
    const target = Buffer.alloc(8, 7)
    assert.equal(file.readSync(target, 9_995), 6)
    assert.deepEqual([...target], [0, 0, 0, 0, 0, 120, 7, 7])
    assert.equal(await file.read(target, 9_999), 2)
    assert.equal(file.readSync(target, 10_001), 0)
    assert.equal(await file.read(target, 20_000), 0)
  })
}

function deviceContract(makeDisk: DiskMaker): void {
  it('does not report readable pages as lost', async (t) => {
    const { disk, root } = makeDisk(t)
    const path = `${root}/f`
    const file = openAt(t, disk, path)
    file.writeSync([Buffer.alloc(20_000, 1)], 0)
    file.datasyncSync()
    for (const position of [0, 8192, 16_384, 2 ** 20]) {
      assert.equal(disk.isLostSync?.(path, position, [`${root}/none`]) ?? false, false)
      assert.equal((await disk.isLost?.(path, position, [])) ?? false, false)
    }
    assert.equal(disk.isLostSync?.(`${root}/none`, 0, [path]) ?? false, false)
  })

  it('reads no page of another file that has replaced an open one', async (t) => {
    const { disk, root } = makeDisk(t)
    const [file, next] = [openAt(t, disk, `${root}/f`), openAt(t, disk, `${root}/next`)]
    file.writeSync([Buffer.from('old')], 0)
    next.writeSync([Buffer.from('new')], 0)
    // without direct reads, there is no page
    assert.equal(String(file.readPageSync?.(0) ?? 'old'), 'old')
    disk.renameSync(`${root}/next`, `${root}/f`)
    assert.deepEqual([file.readPageSync?.(0), await file.readPage?.(0)], [undefined, undefined])
  })

  it('reports synced and pending data as on the device', (t) => {
    const { disk, root } = makeDisk(t)
    const path = `${root}/f`
    const file = openAt(t, disk, path)
    file.writeSync([new SeededRandom(1).bytes(2 ** 20 + 999)], 100)
    file.truncateSync(2 ** 21)
    for (const sync of [() => undefined, () => file.datasyncSync()]) {
      sync()
      for (const [from, end] of [
        [0, 2 ** 21],
        [5000, 5001],
        [4097, 2 ** 20],
        [7, 7],
      ] as const)
        assert.equal(disk.isOnDeviceSync?.(path, from, end), true, `${from} to ${end}`)
    }
  })
}

function sizesContract(makeDisk: DiskMaker): void {
  it('truncates and extends files, with zeros in the extension', (t) => {
    const { disk, root } = makeDisk(t)
    const file = openAt(t, disk, `${root}/f`)
    file.writeSync([Buffer.alloc(10_000, 1)], 0)
    file.truncateSync(4)
    file.truncateSync(2 ** 30)
    assert.equal(file.sizeSync(), 2 ** 30)
    const target = Buffer.alloc(6)
    assert.equal(file.readSync(target, 2), 6)
    assert.deepEqual([...target], [1, 1, 0, 0, 0, 0])
    file.readSync(target, 2 ** 30 - 6)
    assert.deepEqual([...target], [0, 0, 0, 0, 0, 0])
  })

  it('finds the end of the data, also in sparse files', (t) => {
    const { disk, root } = makeDisk(t)
    const path = `${root}/f`
    assert.equal(errnoOf(thrownBy(() => disk.dataEndSync(path, 0))), 'ENOENT')
    const file = openAt(t, disk, path)
    assert.equal(disk.dataEndSync(path, 0), 0)
    file.writeSync([Buffer.from('begin')], 0)
    file.truncateSync(3 * 2 ** 20 + 1234)
    assert.equal(disk.dataEndSync(path, 0), 5)
    assert.equal(disk.dataEndSync(path, 3), 5)
    assert.equal(disk.dataEndSync(path, 5), 5)
    assert.equal(disk.dataEndSync(path, 2 ** 20), 2 ** 20)
    for (const at of [8191, 8192, 400_000, 2 ** 20, 3 * 2 ** 20 + 1233]) {
      file.writeSync([Buffer.from([1])], at)
      for (const from of [0, 4097, at]) assert.equal(disk.dataEndSync(path, Math.min(from, at)), at + 1)
      assert.equal(disk.dataEndSync(path, at + 1), at + 1)
    }
  })

  it('has the same content as a buffer after random writes and truncations', (t) => {
    const { disk, root } = makeDisk(t)
    for (let seed = 1; seed <= 10; seed++) {
      const random = new SeededRandom(seed)
      const file = openAt(t, disk, `${root}/f${seed}`)
      let model = Buffer.alloc(0)
      for (let round = 0; round < 40; round++) {
        const position = randomBelow(random, 30_000)
        if (randomBelow(random, 4) === 0) {
          file.truncateSync(position)
          model = resized(model, position)
        } else {
          const bytes = random.bytes(randomBelow(random, 12_000))
          file.writeSync([bytes.subarray(0, 100), bytes.subarray(100)], position)
          if (bytes.length > 0) model = resized(model, Math.max(model.length, position + bytes.length))
          bytes.copy(model, position)
        }
      }
      const found = Buffer.alloc(file.sizeSync())
      assert.equal(file.readSync(found, 0), model.length, `seed ${seed}`)
      assert.deepEqual(found, model, `seed ${seed}`)
    }
  })
}

function handlesContract(makeDisk: DiskMaker): void {
  it('shows data written through one handle to all other handles', (t) => {
    const { disk, root } = makeDisk(t)
    const writer = openAt(t, disk, `${root}/f`)
    const reader = disk.openSync(`${root}/f`, 'read')
    writer.writeSync([Buffer.from('seen')], 0)
    assert.equal(textOf(reader), 'seen')
    reader.closeSync()
  })

  it('syncs, synchronously and asynchronously', async (t) => {
    const { disk, root } = makeDisk(t)
    const file = openAt(t, disk, `${root}/f`)
    file.writeSync([Buffer.from('x')], 0)
    file.datasyncSync()
    await file.datasync()
    disk.syncDirSync(root)
  })

  it('rejects writes through a read-only handle', async (t) => {
    const { disk, root } = makeDisk(t)
    writeText(disk, `${root}/f`, 'text')
    const file = disk.openSync(`${root}/f`, 'read')
    assert.equal(errnoOf(thrownBy(() => file.writeSync([Buffer.from('x')], 0))), 'EBADF')
    await assert.rejects(file.write([Buffer.from('x')], 0), { code: 'EBADF' })
    file.closeSync()
    assert.equal(readText(disk, `${root}/f`), 'text')
  })

  it('rejects calls on a closed handle, even if another file was opened since', async (t) => {
    const { disk, root } = makeDisk(t)
    const file = disk.openSync(`${root}/f`, 'create')
    file.closeSync()
    const other = openAt(t, disk, `${root}/g`)
    assert.equal(errnoOf(thrownBy(() => file.writeSync([Buffer.from('x')], 0))), 'EBADF')
    assert.equal(errnoOf(thrownBy(() => file.readSync(Buffer.alloc(1), 0))), 'EBADF')
    assert.equal(errnoOf(thrownBy(() => file.truncateSync(0))), 'EBADF')
    assert.equal(errnoOf(thrownBy(() => file.sizeSync())), 'EBADF')
    assert.equal(errnoOf(thrownBy(() => file.datasyncSync())), 'EBADF')
    assert.equal(errnoOf(thrownBy(() => file.closeSync())), 'EBADF')
    await assert.rejects(file.write([Buffer.from('x')], 0), { code: 'EBADF' })
    await assert.rejects(file.read(Buffer.alloc(1), 0), { code: 'EBADF' })
    await assert.rejects(file.datasync(), { code: 'EBADF' })
    assert.equal(other.sizeSync(), 0)
  })

  it('completes pending calls when the file is closed', async (t) => {
    const { disk, root } = makeDisk(t)
    const file = disk.openSync(`${root}/f`, 'create')
    const written = file.write([Buffer.from('under way')], 0)
    const synced = file.datasync()
    file.closeSync()
    assert.equal(await written, 9)
    await synced
    assert.equal(readText(disk, `${root}/f`), 'under way')
  })
}

function lockContract(makeDisk: DiskMaker): void {
  it('refuses a lock that is held, and keeps the lock file after its release', (t) => {
    const { disk, root } = makeDisk(t)
    const lock = disk.lockSync(`${root}/lock`)
    const refusal = thrownBy(() => disk.lockSync(`${root}/lock`))
    assert.ok(refusal instanceof MqError && refusal.kind === 'storeLocked')
    assert.match(refusal.message, /\/lock is locked by this process$/)
    lock.release()
    lock.release()
    assert.equal(disk.statSync(`${root}/lock`)?.sizeBytes, 0)
    disk.lockSync(`${root}/lock`).release()
  })
}

function openAt(t: TestContext, disk: Disk, path: string): File {
  const file = disk.openSync(path, 'create')
  t.after(() => file.closeSync())
  return file
}

function resized(bytes: Buffer, length: number): Buffer<ArrayBuffer> {
  const resizedBytes = Buffer.alloc(length)
  bytes.copy(resizedBytes)
  return resizedBytes
}

function thrownBy(call: () => unknown): unknown {
  try {
    call()
  } catch (error) {
    return error
  }
  return assert.fail('nothing was thrown')
}
