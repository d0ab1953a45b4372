import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { RealDisk } from './real/real-disk.ts'
import { FaultyDisk } from './simulated/faulty-disk.ts'
import { MemoryDisk } from './simulated/memory-disk.ts'
import { VirtualClock } from './simulated/virtual-clock.ts'
import { diskContract } from './test-kit/disk.contract.ts'

/** Removed at the end, as Windows keeps files that are still open. */
const base = fs.mkdtempSync(join(tmpdir(), 'ternmq-disk-'))
after(() => fs.rmSync(base, { recursive: true }))

function folder(): string {
  return fs.mkdtempSync(join(base, 'test-'))
}

diskContract('RealDisk', () => ({ disk: new RealDisk(), root: folder() }))

describe('RealDisk', () => {
  it('includes the path in errors of open files', async (t) => {
    const path = join(folder(), 'f')
    fs.writeFileSync(path, 'text')
    const file = new RealDisk().openSync(path, 'read')
    t.after(() => file.closeSync())
    const expected = { code: 'EBADF', path, message: `EBADF: bad file descriptor, write '${path}'` }
    assert.throws(() => file.writeSync([Buffer.from('x')], 0), expected)
    await assert.rejects(file.write([Buffer.from('x')], 0), expected)
  })

  it('reports the system error if a directory cannot be created', (t) => {
    if (process.platform === 'win32' || !fs.existsSync('/proc/self')) return t.skip('no /proc here')
    const module = new URL('./real/real-disk.js', import.meta.url).href
    const code = `import { RealDisk } from ${JSON.stringify(module)}; new RealDisk().mkdirSync('/proc/x/store')`
    // in a separate process, because Node.js's recursive mkdir never returns for this path
    const { stderr } = spawnSync(process.execPath, ['--input-type=module', '-e', code], { timeout: 30_000 })
    assert.match(String(stderr), /ENOENT: no such file or directory, mkdir '\/proc\/x'/)
  })
})

describe('RealDisk on Windows', () => {
  it('ignores that directories cannot be synced, and no other error', async (t) => {
    const root = folder()
    const failure = Object.assign(new Error('EPERM: operation not permitted, fsync'), { code: 'EPERM' })
    const fsync = t.mock.method(fs, 'fsyncSync', () => {
      throw failure
    })
    new RealDisk('win32').syncDirSync(root)
    assert.throws(() => new RealDisk('linux').syncDirSync(root), { code: 'EPERM' })
    assert.throws(() => new RealDisk('win32').syncDirSync(join(root, 'none')), { code: 'ENOENT' })
    fsync.mock.mockImplementation(() => {
      throw Object.assign(new Error('EIO: i/o error, fsync'), { code: 'EIO' })
    })
    assert.throws(() => new RealDisk('win32').syncDirSync(root), { code: 'EIO' })
    const handle = { sync: () => Promise.reject(failure), close: () => Promise.resolve() }
    t.mock.method(fs.promises, 'open', () => Promise.resolve(handle))
    await new RealDisk('win32').syncDir(root)
    await assert.rejects(new RealDisk('linux').syncDir(root), { code: 'EPERM' })
  })

  it('renames and deletes a file again that a virus scanner had open', (t) => {
    const root = folder()
    fs.writeFileSync(join(root, 'a'), '')
    const inUse = (): never => {
      throw Object.assign(new Error('EPERM: operation not permitted'), { code: 'EPERM' })
    }
    const [rename, unlink] = [t.mock.method(fs, 'renameSync'), t.mock.method(fs, 'unlinkSync')]
    for (const call of [0, 1]) {
      rename.mock.mockImplementationOnce(inUse, call)
      unlink.mock.mockImplementationOnce(inUse, call)
    }
    const disk = new RealDisk('win32')
    disk.renameSync(join(root, 'a'), join(root, 'b'))
    disk.unlinkSync(join(root, 'b'))
    assert.deepEqual([rename.mock.callCount(), unlink.mock.callCount()], [3, 3])
    assert.throws(() => disk.unlinkSync(join(root, 'b')), { code: 'ENOENT' })
    unlink.mock.mockImplementation(inUse)
    assert.throws(() => disk.unlinkSync(join(root, 'b')), { code: 'EPERM' })
  })
})

diskContract('MemoryDisk', () => {
  const disk = new MemoryDisk({ clock: new VirtualClock(0) })
  disk.mkdirSync('/data')
  return { disk, root: '/data' }
})

diskContract('FaultyDisk', () => {
  const disk = new FaultyDisk({ clock: new VirtualClock(0), record: true })
  disk.mkdirSync('/data')
  return { disk, root: '/data' }
})

diskContract('FaultyDisk after a power loss', () => {
  const random = { u32: () => 0, bytes: (count: number) => Buffer.alloc(count), fork: () => random }
  const disk = new FaultyDisk({ clock: new VirtualClock(0) })
  disk.mkdirSync('/data')
  disk.syncDirSync('/')
  return { disk: disk.afterProcessKill().afterPowerLoss('lost', random), root: '/data' }
})
