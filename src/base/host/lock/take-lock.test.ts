import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { DiskLock, LogFolder, Logger } from '../../host.ts'
import { FileTree } from '../simulated/file-tree.ts'
import { PausableClock } from '../simulated/pausable-clock.ts'
import { SharedDisk } from '../simulated/shared-disk.ts'
import { VirtualClock } from '../simulated/virtual-clock.ts'

const START_MS = 1_795_000_000_000

const silentLog: Logger = {
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
}

type Made = ReturnType<Processes['make']>

/** Processes that share one disk. The clock of each can be paused. */
class Processes {
  readonly clock = new VirtualClock(START_MS)
  readonly warnings: string[] = []
  readonly #tree = new FileTree()
  readonly #log: Logger = {
    ...silentLog,
    warn: (_fields, text) => this.warnings.push(text),
  }

  make(machine: string, pid: number): { disk: SharedDisk; clock: PausableClock } {
    const clock = new PausableClock(this.clock)
    const disk = new SharedDisk(clock, { machine, pid }, this.#tree)
    disk.mkdirSync('/store')
    return { disk, clock }
  }

  /** @returns the lock, and the time it took */
  async take(
    { disk }: { disk: SharedDisk },
    logs?: readonly LogFolder[],
  ): Promise<{ lock: DiskLock; tookMs: number }> {
    const fromMs = this.clock.monoMs()
    const lock = await this.clock.advanceUntilSettled(disk.lock('/store/lock', this.#log, logs), 60_000)
    return { lock, tookMs: this.clock.monoMs() - fromMs }
  }
}

describe('takeLock', () => {
  it('names a running owner on the same machine, and takes the lock of a killed one without waiting', async () => {
    const all = new Processes()
    const [one, two] = [all.make('m1', 1), all.make('m1', 2)]
    await all.take(one)
    await assert.rejects(all.take(two), {
      kind: 'storeLocked',
      message: `/store/lock is locked by process 1 on host m1 since ${START_MS}`,
    })
    // a suspended process still counts as running
    one.clock.pause()
    await all.clock.advance(60_000)
    await assert.rejects(all.take(two), { kind: 'storeLocked' })
    one.disk.killed()
    assert.equal((await all.take(two)).tookMs, 0)
    assert.deepEqual(all.warnings, [])
  })

  it('watches for a heartbeat of an owner on another machine, and logs it', async () => {
    const all = new Processes()
    const [one, two] = [all.make('m1', 1), all.make('m2', 1)]
    const { lock } = await all.take(one)
    await assert.rejects(all.take(two), { kind: 'storeLocked', message: /process 1 on host m1/ })
    assert.match(all.warnings.join(), /not visible from here; waiting up to 5 s/)
    lock.release()
    assert.equal((await all.take(two)).tookMs, 0)
  })

  it('takes the lock of a silent owner, which detects the loss before its next write', async () => {
    const all = new Processes()
    const [one, two] = [all.make('m1', 1), all.make('m2', 1)]
    const { lock } = await all.take(one)
    const losses: string[] = []
    lock.onLost = (reason) => losses.push(reason)
    lock.check?.()
    one.clock.pause()
    const taken = await all.take(two)
    assert.equal(taken.tookMs, 5000)
    assert.throws(() => lock.check?.(), {
      kind: 'notWritable',
      message: /^another process has taken the store/,
    })
    assert.match(losses.join(), /^\/store\/lock was taken by process 1 on host m2 [^,]*$/)
    one.clock.resume()
    await all.clock.advance(10_000)
    taken.lock.check?.()
    lock.release()
    taken.lock.check?.()
    await assert.rejects(all.take(one), { kind: 'storeLocked' })
    assert.equal(losses.length, 1)
  })

  it('reports a lost lock even if the new owner has ended in the meantime', async () => {
    const all = new Processes()
    const [one, two] = [all.make('m1', 1), all.make('m2', 1)]
    const { lock } = await all.take(one)
    one.clock.pause()
    const taken = await all.take(two)
    taken.lock.release()
    assert.throws(() => lock.check?.(), { kind: 'notWritable' })
  })

  it('keeps the lock after a long pause if no other process wanted it', async () => {
    const all = new Processes()
    const one = all.make('m1', 1)
    const { lock } = await all.take(one)
    one.clock.pause()
    await all.clock.advance(3_600_000)
    one.clock.resume()
    lock.check?.()
    await all.clock.advance(5000)
    lock.check?.()
  })

  it('keeps the lock during a long start that blocks the event loop', async () => {
    const all = new Processes()
    const [one, two] = [all.make('m1', 1), all.make('m2', 1)]
    const { lock } = await all.take(one)
    one.clock.pause()
    for (let seconds = 1; seconds < 20; seconds++) all.clock.after(seconds * 1000, () => lock.check?.())
    await all.clock.advance(10_000)
    await assert.rejects(all.take(two), { kind: 'storeLocked' })
  })

  it('gives the lock of a dead owner to exactly one of several waiting processes', async () => {
    const all = new Processes()
    const dead = all.make('m1', 1)
    await all.take(dead)
    dead.clock.pause()
    const others = ['m2', 'm3', 'm4'].map((machine) => all.make(machine, 1))
    const results = Promise.allSettled(others.map(({ disk }) => disk.lock('/store/lock', silentLog)))
    const states = (await all.clock.advanceUntilSettled(results, 60_000)).map(({ status }) => status)
    assert.deepEqual(states.sort(), ['fulfilled', 'rejected', 'rejected'])
  })

  for (const [machine, noticedMs] of [
    ['m1', 0],
    ['m2', 1000],
  ] as const) {
    it(`detects a RocketMQ broker on ${machine} that takes the lock`, async () => {
      const all = new Processes()
      const [one, rocketMq] = [all.make('m1', 1), all.make(machine, 2)]
      const { lock } = await all.take(one)
      const losses: string[] = []
      lock.onLost = (reason) => losses.push(reason)
      const file = rocketMq.disk.openSync('/store/lock', 'write')
      file.writeSync([Buffer.from('lock')], 0)
      file.closeSync()
      await all.clock.advance(noticedMs)
      assert.match(losses.join(), /taken by a RocketMQ broker/)
      assert.throws(() => lock.check?.(), { kind: 'notWritable' })
    })
  }

  it('stops writing when a RocketMQ broker opens the store, and keeps the lock until that broker takes it', async () => {
    const all = new Processes()
    const [one, two, rocketMq] = [1, 2, 3].map((pid) => all.make('m1', pid)) as [Made, Made, Made]
    const { lock } = await all.take(one)
    const losses: string[] = []
    lock.onLost = (reason) => losses.push(reason)
    rocketMq.disk.openSync('/store/timerwheel', 'create').truncateSync(100)
    await all.clock.advance(0)
    assert.throws(() => lock.check?.(), { kind: 'notWritable' })
    await all.clock.advance(20_000)
    await assert.rejects(all.take(two), { kind: 'storeLocked' })
    assert.deepEqual(losses, [])
    rocketMq.disk.openSync('/store/lock', 'write').writeSync([Buffer.from('lock')], 0)
    await all.clock.advance(0)
    assert.match(losses.join(), /taken by a RocketMQ broker/)
  })

  it('restores deleted lock files', async () => {
    const all = new Processes()
    const [one, two] = [all.make('m1', 1), all.make('m1', 2)]
    const { lock } = await all.take(one)
    one.disk.unlinkSync('/store/lock')
    for (const name of one.disk.listSync('/store/ternmq')) one.disk.unlinkSync(`/store/ternmq/${name}`)
    await all.clock.advance(1000)
    lock.check?.()
    await assert.rejects(all.take(two), { kind: 'storeLocked' })
  })

  it('watches a store that RocketMQ used recently', async () => {
    const all = new Processes()
    const { disk, clock } = all.make('m1', 1)
    const write = (path: string, text: string): void => {
      const file = disk.openSync(path, 'create')
      file.writeSync([Buffer.from(text)], 0)
      file.closeSync()
    }
    disk.mkdirSync('/store/config')
    write('/store/lock', 'lock')
    write('/store/abort', '')
    write('/store/config/delayOffset.json', '{}')
    const rewriting = clock.after(9000, () => write('/store/config/delayOffset.json', '{} '))
    await assert.rejects(all.take({ disk }), {
      kind: 'storeLocked',
      message: /by RocketMQ in another container/,
    })
    rewriting.cancel()
    assert.equal((await all.take({ disk })).tookMs, 12_000)
    assert.equal(all.warnings.length, 2)
  })

  it('warns that an earlier version may still be running elsewhere', async () => {
    const all = new Processes()
    const { disk } = all.make('m1', 1)
    const write = (path: string, text: string): void => {
      const file = disk.openSync(path, 'create')
      file.writeSync([Buffer.from(text)], 0)
      file.closeSync()
    }
    const leave = (): void => {
      for (const name of disk.listSync('/store/ternmq')) disk.unlinkSync(`/store/ternmq/${name}`)
      write('/store/lock', '{"pid":7,"start":"1","boot":"m1"}\n')
    }
    disk.mkdirSync('/store/config')
    write('/store/abort', '')
    write('/store/config/topics.json', '{}')
    leave()
    const { lock, tookMs } = await all.take({ disk })
    assert.equal(tookMs, 12_000)
    lock.release()
    disk.unlinkSync('/store/lock')
    leave()
    await all.clock.advance(30_000)
    assert.equal((await all.take({ disk })).tookMs, 0)
    assert.equal(all.warnings.length, 2)
    for (const text of all.warnings)
      assert.match(
        text,
        /an earlier TernMQ version \(process 7\).*not closed.*stop it and start this one again/,
      )
  })

  describe('with a commit log that a RocketMQ broker with another store may use', () => {
    const logs = [{ dir: '/ssd/log', isApart: true }]

    /** Creates a process, and functions that write files as RocketMQ does. */
    function make(): { all: Processes; made: Made; writeLog: () => void; write: (path: string) => void } {
      const all = new Processes()
      const made = all.make('m1', 1)
      const { disk } = made
      const write = (path: string): void => {
        const file = disk.openSync(path, 'create')
        file.writeSync([Buffer.from('1')], 0)
        file.closeSync()
      }
      disk.mkdirSync('/ssd/log')
      return { all, made, write, writeLog: () => write(`/ssd/log/${'0'.repeat(20)}`) }
    }

    it('names the process that has the commit log files mapped', async () => {
      const { all, made } = make()
      all.make('m1', 7).disk.mapLog('/ssd/log')
      await assert.rejects(all.take(made, logs), {
        kind: 'storeLocked',
        message: 'the commit log folder /ssd/log is in use by process 7',
      })
      assert.equal((await all.take(made)).tookMs, 0)
    })

    it('stops writing when a RocketMQ broker uses the commit log', async () => {
      const { all, made } = make()
      const { lock } = await all.take(made, logs)
      const losses: string[] = []
      lock.onLost = (reason) => losses.push(reason)
      await all.clock.advance(60_000)
      all.make('m1', 7).disk.mapLog('/ssd/log')
      lock.check?.()
      await all.clock.advance(5000)
      assert.throws(() => lock.check?.(), { kind: 'notWritable' })
      await all.clock.advance(60_000)
      assert.deepEqual(losses, [
        'the commit log folder /ssd/log was taken by process 7; this process stops writing',
      ])
      lock.release()
      assert.equal((await all.take(made)).tookMs, 0)
    })

    it('watches the commit log of a new store on every attempt', async () => {
      const { all, made, writeLog } = make()
      writeLog()
      for (let start = 0; start < 2; start++) {
        made.clock.after(11_000, writeLog)
        await assert.rejects(all.take(made, logs), {
          kind: 'storeLocked',
          message: /^the commit log folder \/ssd\/log is in use in another container/,
        })
      }
      assert.equal((await all.take(made, logs)).tookMs, 15_000)
      assert.equal(all.warnings.length, 3)
    })

    it('does not wait if the commit log is new, old, protected by the lock, or last written by this store', async () => {
      const { all, made, write, writeLog } = make()
      const take = async (folders = logs): Promise<void> => {
        const { lock, tookMs } = await all.take(made, folders)
        assert.equal(tookMs, 0)
        lock.release()
      }
      await take()
      writeLog()
      await take([{ dir: '/ssd/log', isApart: false }])
      await all.clock.advance(30_000)
      await take()
      writeLog()
      write('/store/checkpoint')
      await take()
      assert.deepEqual(all.warnings, [])
    })

    it('watches a commit log that was written after the store was closed', async () => {
      const { all, made, write, writeLog } = make()
      write('/store/checkpoint')
      const { lock } = await all.take(made, logs)
      writeLog()
      lock.release()
      await all.clock.advance(5000)
      writeLog()
      made.clock.after(5000, writeLog)
      await assert.rejects(all.take(made, logs), { kind: 'storeLocked', message: /its files are changing/ })
    })

    it('watches the commit log if the store is a copy of one in use', async () => {
      const { all, made, write, writeLog } = make()
      made.disk.mkdirSync('/store/config')
      for (const name of ['lock', 'abort', 'checkpoint', 'config/topics.json']) write(`/store/${name}`)
      await all.clock.advance(60_000)
      writeLog()
      made.clock.after(5000, writeLog)
      await assert.rejects(all.take(made, logs), { kind: 'storeLocked', message: /its files are changing/ })
    })
  })

  it('does not wait for a RocketMQ store that was closed, or whose broker was killed long ago', async () => {
    const all = new Processes()
    const { disk } = all.make('m1', 1)
    const write = (path: string): void => {
      const file = disk.openSync(path, 'create')
      file.writeSync([Buffer.from('lock')], 0)
      file.closeSync()
    }
    disk.mkdirSync('/store/config')
    write('/store/config/delayOffset.json')
    write('/store/lock')
    const { lock, tookMs } = await all.take({ disk })
    assert.equal(tookMs, 0)
    lock.release()
    write('/store/lock')
    write('/store/abort')
    await all.clock.advance(30_000)
    assert.equal((await all.take({ disk })).tookMs, 0)
  })
})
