import assert from 'node:assert/strict'
import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import fs from 'node:fs'
import { Server } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import type { DiskLock, Logger } from '../../host.ts'
import { fcntlOwnerIn } from './process-table.ts'
import { RealDisk } from './real-disk.ts'

const DISK_MODULE = new URL('./real-disk.js', import.meta.url).href

const IS_WINDOWS = process.platform === 'win32'

/** Wine shows that of Linux on Windows. */
const HAS_PROC = !IS_WINDOWS && fs.existsSync('/proc/self/stat')

/** Files of an owner: its note, and its socket, which Windows does not have. */
const OWNER_FILES = IS_WINDOWS ? 1 : 2

const silent: Logger = {
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
}

/** Program that takes the lock named by its argument, prints the result, and runs until its input ends. */
const HOLDER = `
import { RealDisk } from ${JSON.stringify(DISK_MODULE)}
const silent = { debug() {}, info() {}, warn() {}, error() {} }
try {
  await new RealDisk().lock(process.argv[1], silent)
  process.stdout.write('locked')
} catch (error) {
  process.stdout.write(String(error.kind))
}
process.stdin.resume()
`

function lockPath(t: TestContext): string {
  const root = fs.mkdtempSync(join(tmpdir(), 'ternmq-lock-'))
  t.after(() => fs.rmSync(root, { recursive: true }))
  return join(root, 'lock').replaceAll('\\', '/')
}

function startHolder(t: TestContext, path: string): ChildProcess {
  const child = spawn(process.execPath, ['--input-type=module', '-e', HOLDER, path], {
    stdio: ['pipe', 'pipe', 'inherit'],
  })
  t.after(() => child.kill('SIGKILL'))
  return child
}

async function outputOf(child: ChildProcess): Promise<string> {
  assert.ok(child.stdout)
  const [chunk] = await once(child.stdout, 'data')
  return String(chunk)
}

function take(path: string): Promise<DiskLock> {
  return new RealDisk().lock(path, silent)
}

/** Names of the owner files next to the lock. */
function filesBeside(path: string): string[] {
  const dir = join(path, '../ternmq')
  return fs.existsSync(dir) ? fs.readdirSync(dir) : []
}

describe('RealDiskLock', () => {
  it('names the process that holds the lock, and is free after that process was killed', async (t) => {
    const path = lockPath(t)
    const holder = startHolder(t, path)
    assert.equal(await outputOf(holder), 'locked')
    const refusal = {
      kind: 'storeLocked',
      message: new RegExp(`^${path} is locked by process ${holder.pid} on host .+ since 2`),
    }
    assert.throws(() => new RealDisk().lockSync(path), refusal)
    await assert.rejects(take(path), refusal)
    holder.kill('SIGKILL')
    await once(holder, 'exit')
    const lock = await take(path)
    assert.equal(filesBeside(path).length, OWNER_FILES)
    lock.release()
    lock.release()
    assert.deepEqual(filesBeside(path), [])
  })

  it('is taken by exactly one of several processes', async (t) => {
    const path = lockPath(t)
    fs.writeFileSync(path, 'lock') // as left by RocketMQ
    const holders = Array.from({ length: 4 }, () => startHolder(t, path))
    const outputs = await Promise.all(holders.map(outputOf))
    assert.deepEqual(outputs.sort(), ['locked', 'storeLocked', 'storeLocked', 'storeLocked'])
    assert.deepEqual(fs.readdirSync(join(path, '..')), ['lock', 'ternmq'])
    assert.equal(filesBeside(path).length, OWNER_FILES)
  })

  it('has a socket even if the path of the store is very long [sweep]', async (t) => {
    if (!HAS_PROC) return t.skip('no /proc here')
    const root = join(lockPath(t), '..', 'a'.repeat(200))
    fs.mkdirSync(root)
    const path = join(root, 'lock')
    const holder = startHolder(t, path)
    assert.equal(await outputOf(holder), 'locked')
    assert.equal(filesBeside(path).filter((name) => name.endsWith('.sock')).length, 1)
    // process ids differ between containers, so only the socket shows that the owner is running
    const note = join(root, 'ternmq', filesBeside(path)[0] ?? '')
    fs.writeFileSync(note, fs.readFileSync(note, 'utf8').replace(/pid:\[\d+\]/, 'pid:[1]'))
    await assert.rejects(take(path), { kind: 'storeLocked', message: /in another container/ })
  })

  it('works on a file system without hard links and sockets', async (t) => {
    const path = lockPath(t)
    // the error of exFAT
    const failure = Object.assign(new Error('EISDIR: illegal operation on a directory, link'), {
      code: 'EISDIR',
    })
    t.mock.method(fs, 'linkSync', () => {
      throw failure
    })
    t.mock.method(Server.prototype, 'listen', function listen(this: Server) {
      queueMicrotask(() => this.emit('error', failure))
      return this
    })
    const lock = await take(path)
    assert.equal(filesBeside(path).length, 1)
    assert.throws(() => new RealDisk().lockSync(path), { kind: 'storeLocked' })
    lock.release()
    const again = await take(path)
    again.check?.()
    again.release()
  })

  it('does not lock a copy of the directory', { skip: IS_WINDOWS }, async (t) => {
    const path = lockPath(t)
    const lock = await take(path)
    const copy = `${join(path, '..')}-copy`
    t.after(() => fs.rmSync(copy, { recursive: true }))
    execFileSync('cp', ['-a', join(path, '..'), copy])
    const other = await take(join(copy, 'lock'))
    lock.check?.()
    other.release()
    lock.release()
  })

  it('detects immediately that the lock file was overwritten or replaced', async (t) => {
    // no heartbeats
    t.mock.timers.enable({ apis: ['setTimeout'] })
    const take = async (): Promise<{ path: string; lost: Promise<string> }> => {
      const path = lockPath(t)
      const lock = await new RealDisk().lock(path, silent)
      const lost = new Promise<string>((resolve) => {
        lock.onLost = resolve
      })
      return { path, lost }
    }
    const overwritten = await take()
    fs.writeFileSync(overwritten.path, 'lock') // like RocketMQ
    assert.match(await overwritten.lost, /taken by a RocketMQ broker/)
    const replaced = await take()
    fs.renameSync(replaced.path, `${replaced.path}.aside`) // like earlier versions
    fs.writeFileSync(`${replaced.path}.new`, '{"pid":7,"start":"1","boot":"1-2"}\n')
    fs.linkSync(`${replaced.path}.new`, replaced.path)
    assert.match(await replaced.lost, /taken by process 7/)
  })

  it('is refused if an earlier version holds the lock', async (t) => {
    // without start times, our own process id means an earlier process
    if (!HAS_PROC) return t.skip('no /proc here')
    const path = lockPath(t)
    const lock = await take(path)
    const text = fs.readFileSync(path, 'utf8')
    // earlier versions write and read only this line
    assert.match(text, /^\{"pid":\d+,"start":"\d+","boot":"[\w-]*"\}\n$/)
    lock.release()
    fs.writeFileSync(path, text)
    await assert.rejects(take(path), { kind: 'storeLocked', message: new RegExp(`process ${process.pid}`) })
  })

  it('does not mistake a reused process id, or one from before a reboot, for the owner', (t) => {
    const path = lockPath(t)
    const lock = new RealDisk().lockSync(path)
    const content = fs.readFileSync(path, 'utf8')
    lock.release()
    const parent = content.replace(/"pid":\d+/, `"pid":${process.ppid}`)
    if (!HAS_PROC) t.diagnostic('no /proc here: start times were not compared')
    for (const stale of [
      ...(HAS_PROC ? [parent] : []), // our start time with the id of another running process
      content.replace(/"boot":"[^"]*"/, '"boot":"11111111-2222"'),
      content.replace(/"pid":\d+/, '"pid":4194305'), // higher than any process id
      content.slice(0, 20),
    ]) {
      fs.writeFileSync(path, stale)
      new RealDisk().lockSync(path).release()
    }
  })

  it('is refused to a second copy of the code in the same process', (t) => {
    const path = lockPath(t)
    const lock = new RealDisk().lockSync(path)
    fs.mkdirSync(join(path, '../sub'))
    assert.throws(() => new RealDisk().lockSync(join(path, '../sub/../lock')), { kind: 'storeLocked' })
    lock.release()
  })

  it('does not release a lock that another process has taken', (t) => {
    const path = lockPath(t)
    const lock = new RealDisk().lockSync(path)
    fs.writeFileSync(path, 'of another process')
    lock.release()
    assert.equal(fs.readFileSync(path, 'utf8'), 'of another process')
  })
})

describe('fcntlOwnerIn', () => {
  const locks = `1: FLOCK  ADVISORY  WRITE 11 fe:00:10068770 0 EOF
2: POSIX  ADVISORY  WRITE 12 fe:01:10068770 0 0
3: POSIX  ADVISORY  WRITE 3616 fe:00:10068770 0 0
`

  it('finds the process that has locked a file like Java', () => {
    assert.equal(fcntlOwnerIn(locks, { dev: 0xfe00n, ino: 10068770n }), 3616)
    assert.equal(fcntlOwnerIn(locks, { dev: 0xfe00n, ino: 10068771n }), undefined)
    assert.equal(fcntlOwnerIn('', { dev: 0xfe00n, ino: 10068770n }), undefined)
  })
})
