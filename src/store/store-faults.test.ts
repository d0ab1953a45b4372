import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { FaultFilter } from '../base/host/simulated/disk-faults.ts'
import { type FailedSync, FaultyDisk } from '../base/host/simulated/faulty-disk.ts'
import { SeededRandom } from '../base/host/simulated/seeded-random.ts'
import { VirtualClock } from '../base/host/simulated/virtual-clock.ts'
import type { StoreSettings } from './store-settings.ts'
import { keyOffsets } from './test-kit/test-history.ts'
import { type AppendResult, TEST_START_MS, TestStore, testHost, testSettings } from './test-kit/test-store.ts'

const CAPACITY_BYTES = 64 * 1024 * 1024

/** Matches calls of one kind below a folder of the store. */
function calls(kind: string, folder: string): FaultFilter {
  return (op) => op.kind === kind && op.path.includes(folder)
}

function newDisk(failedSync: FailedSync): FaultyDisk {
  return new FaultyDisk({ clock: new VirtualClock(TEST_START_MS), failedSync })
}

/** Settings with files for very many messages. */
const BUSY: Partial<StoreSettings> = {
  commitLogFileBytes: 64 * 1024 * 1024,
  consumeQueueFileBytes: 20 * 300_000,
  index: undefined,
}

function opened(
  overrides: Partial<StoreSettings> = {},
  disk?: FaultyDisk,
): { test: TestStore; disk: FaultyDisk } {
  const clock = new VirtualClock(TEST_START_MS)
  const faulty = disk ?? new FaultyDisk({ clock, capacityBytes: CAPACITY_BYTES })
  const test = new TestStore(testHost(faulty, clock), testSettings(overrides))
  test.store.open()
  return { test, disk: faulty }
}

/**
 * Sends `count` messages to T/0, all of which must be stored.
 * @returns their bodies
 */
async function send(test: TestStore, count: number, prefix: string): Promise<string[]> {
  const bodies: string[] = []
  for (let i = 0; i < count; i++) {
    const body = `${prefix} ${i}`
    const { outcome } = await test.send({ topic: 'T', body, properties: { KEYS: body.replace(' ', '-') } })
    assert.equal(outcome, 'stored')
    bodies.push(body)
  }
  return bodies
}

/** Leaves this much space on the disk. */
function fillUpTo(disk: FaultyDisk, freeBytes: number): void {
  const space = disk.space('/store')
  disk.capacityBytes = space.totalBytes - space.freeBytes + freeBytes
}

/** Returns the messages of a new store on this disk. */
async function bodiesAfter(disk: FaultyDisk, settings: StoreSettings): Promise<string[]> {
  const { test } = opened(settings, disk)
  const queue = test.store.queues.existing('T', 0)
  const bodies = await test.bodies('T')
  assert.equal(bodies.length, (queue?.maxOffset ?? 0) - (queue?.localStart ?? 0))
  return bodies
}

function afterKill(disk: FaultyDisk): FaultyDisk {
  return disk.afterProcessKill()
}

function afterPowerLoss(disk: FaultyDisk): FaultyDisk {
  return disk.afterPowerLoss('lost', new SeededRandom(1))
}

describe('MessageStore on a full disk', () => {
  it('rejects messages with notWritable, continues to serve, and accepts messages within 5 s of free space, without a restart (apache/rocketmq#2398, alibaba/RocketMQ#331)', async () => {
    const { test, disk } = opened()
    const bodies = await send(test, 30, 'before')
    for (let round = 0; round < 3; round++) {
      fillUpTo(disk, 4096)
      const results: AppendResult[] = []
      for (let i = 0; i < 20; i++)
        test.append({ topic: 'T', body: Buffer.alloc(900) }, (result) => results.push(result))
      await test.host.clock.settle()
      assert.deepEqual(new Set(results.map(({ outcome }) => outcome)), new Set(['notWritable']))
      assert.equal(results.length, 20)
      assert.throws(() => test.append({ topic: 'T' }), {
        kind: 'notWritable',
        message: /the disk of \/store\S* is full/,
      })
      assert.deepEqual(await test.bodies('T'), bodies)
      await test.host.clock.advance(30_000)
      assert.throws(() => test.append({ topic: 'T' }), { kind: 'notWritable' })
      assert.deepEqual(await test.bodies('T'), bodies)
      disk.capacityBytes = CAPACITY_BYTES
      await test.host.clock.advance(5000)
      assert.equal(test.store.refusal, undefined)
      bodies.push(...(await send(test, 5, `after ${round}`)))
      assert.deepEqual(await test.bodies('T'), bodies)
    }
    assert.deepEqual(await bodiesAfter(afterKill(disk), test.store.settings), bodies)
  })

  it('makes space by deleting its oldest messages, even if they filled it before the first checkpoint (apache/rocketmq#2260) [sweep]', async () => {
    const { test, disk } = opened({
      commitLogFileBytes: 1024 * 1024,
      consumeQueueFileBytes: 20 * 1000,
      index: { slotCount: 100_000, entryCount: 1_000_000 },
    })
    disk.capacityBytes = 16 * 1024 * 1024
    await test.host.clock.advance(1100)
    let sentCount = 0
    while (test.store.refusal === undefined) {
      for (let i = 0; i < 200; i++)
        test.append({
          topic: 'T',
          body: Buffer.alloc(800, 'x'),
          properties: { KEYS: `k${sentCount++}` },
        })
      await test.host.clock.advance(20)
    }
    assert.deepEqual([test.store.log.minOffset, test.host.clock.monoMs() < 10_000], [0, true])
    await test.host.clock.advance(60_000)
    assert.equal(test.store.refusal, undefined)
    const { minOffset, end } = test.store.log
    assert(minOffset > 0 && end - minOffset > 8 * 1024 * 1024, `from ${minOffset} to ${end} are left`)
    assert.deepEqual(await keyOffsets(test, 'T', 'k0'), [])
    await send(test, 1, 'after')
    assert.equal((await keyOffsets(test, 'T', 'after-0')).length, 1)
    const closing = test.store.close()
    await test.host.clock.settle()
    await closing
  })

  it('also does so if small messages leave no space for the first checkpoint [sweep]', async () => {
    const { test, disk } = opened({
      commitLogFileBytes: 256 * 1024,
      consumeQueueFileBytes: 20 * 1000,
      index: undefined,
    })
    disk.capacityBytes = 8 * 1024 * 1024
    await test.host.clock.advance(1100)
    while (test.store.refusal === undefined) {
      for (let i = 0; i < 1000; i++) test.append({ topic: 'T', queueId: i % 4, body: 'x' })
      await test.host.clock.advance(20)
    }
    assert.deepEqual([test.store.log.minOffset, test.host.clock.monoMs() < 10_000], [0, true])
    await test.host.clock.advance(60_000)
    assert.equal(test.store.refusal, undefined)
    const bodies = await test.bodies('T')
    const next = await bodiesAfter(afterKill(disk), test.store.settings)
    assert(next.length > 10_000)
    assert.deepEqual(next, bodies)
  })

  it('still has space for metadata', async () => {
    const { test, disk } = opened()
    await test.host.clock.advance(1000)
    const reservedBytes = disk.statSync('/store/ternmq/reserve')?.sizeBytes ?? 0
    assert.equal(reservedBytes, CAPACITY_BYTES / 256)
    fillUpTo(disk, 0)
    test.append({ topic: 'T', body: 'x' })
    await test.host.clock.settle()
    assert.equal(disk.statSync('/store/ternmq/reserve'), undefined)
    const file = disk.openSync('/store/topics.json', 'create')
    assert.equal(file.writeSync([Buffer.alloc(reservedBytes - 4096, 1)], 0), reservedBytes - 4096)
    file.closeSync()
    await test.host.clock.advance(5000)
    assert.throws(
      () => test.append({ topic: 'T' }),
      { kind: 'notWritable' },
      'the reserved space is not used for messages',
    )
    disk.capacityBytes = CAPACITY_BYTES
    await test.host.clock.advance(5000)
    assert.equal(disk.statSync('/store/ternmq/reserve')?.sizeBytes, reservedBytes)
    await send(test, 1, 'after')
    await test.store.close()
  })

  it('starts, serves, and accepts messages when there is space', async () => {
    const { test, disk } = opened()
    const bodies = await send(test, 30, 'before')
    await test.host.clock.advance(1500)
    fillUpTo(disk, 0)
    const next = opened({}, afterKill(disk))
    assert.deepEqual(await next.test.bodies('T'), bodies)
    assert.throws(() => next.test.append({ topic: 'T' }), { kind: 'notWritable' })
    next.disk.capacityBytes = CAPACITY_BYTES
    await next.test.host.clock.advance(5000)
    bodies.push(...(await send(next.test, 3, 'after')))
    assert.deepEqual(await next.test.bodies('T'), bodies)
    await next.test.store.close()
  })

  it('starts after its reserve for metadata was used up', async () => {
    const { test, disk } = opened()
    const bodies = await send(test, 3, 'before')
    await test.host.clock.advance(1500)
    for (let round = 0; round < 2; round++) {
      fillUpTo(disk, 0)
      await test.host.clock.advance(1500)
    }
    const next = opened({}, afterKill(disk))
    assert.ok(next.disk.space('/store').freeBytes > 0)
    assert.deepEqual(await next.test.bodies('T'), bodies)
    await next.test.store.close()
    assert.ok(next.disk.statSync('/store/ternmq/reserve-start'), 'the next start has a reserve again')
  })

  it('starts with space for its owner if the disk has filled right after its first start', async () => {
    const { disk } = opened()
    fillUpTo(disk, 0)
    const next = opened({}, afterKill(disk))
    assert.ok(next.disk.space('/store').freeBytes >= 32 * 1024)
    await next.test.store.close()
  })

  it('starts with space for its owner if the recovery has more entries than fit [sweep]', async () => {
    const { test, disk } = opened(BUSY)
    const passes = disk.fail(calls('write', 'consumequeue'), 'ENOSPC')
    for (let turn = 0; turn < 20; turn++) {
      for (let i = 0; i < 500; i++) test.append({ topic: 'T', body: Buffer.alloc(800) })
      await test.host.clock.advance(10)
    }
    passes()
    fillUpTo(disk, 0)
    const next = opened(BUSY, afterKill(disk))
    assert.ok(next.disk.space('/store').freeBytes >= 24 * 1024)
    assert.equal((await next.test.bodies('T')).length, 10_000)
  })

  it('rolls back a turn over several files if only the first had space', async () => {
    const { test, disk } = opened({ commitLogFileBytes: 16 * 1024 })
    const bodies = await send(test, 10, 'before')
    fillUpTo(disk, 16 * 1024)
    let refused = 0
    for (let i = 0; i < 40; i++) test.append({ topic: 'T', body: Buffer.alloc(1000) }, () => refused++)
    await test.host.clock.settle()
    assert.equal(refused, 40)
    disk.capacityBytes = CAPACITY_BYTES
    await test.host.clock.advance(5000)
    bodies.push(...(await send(test, 10, 'after')))
    assert.deepEqual(await bodiesAfter(afterKill(disk), test.store.settings), bodies)
  })

  it('rejects messages while the next file of the log cannot be created', async () => {
    const { test, disk } = opened()
    const bodies = await send(test, 5, 'before')
    const end = disk.fail(calls('create', '/commitlog/'), 'ENOSPC')
    let refused = 0
    for (let i = 0; i < 60; i++) {
      try {
        test.append({ topic: 'T', body: `m${i}` })
        if (refused === 0) bodies.push(`m${i}`)
      } catch (error) {
        assert.equal((error as { kind?: string }).kind, 'notWritable')
        refused++
      }
    }
    await test.host.clock.settle()
    assert(refused > 0)
    assert.deepEqual(await test.bodies('T'), bodies)
    end()
    bodies.push(...(await send(test, 20, 'after')))
    assert.deepEqual(await test.bodies('T'), bodies)
    assert.deepEqual(await bodiesAfter(afterKill(disk), test.store.settings), bodies)
  })

  for (const folder of ['/consumequeue/', '/index/', '/ternmq/positions', '/ternmq/queues', '/checkpoint']) {
    it(`loses nothing when ${folder} has no space for a minute`, async () => {
      const { test, disk } = opened()
      const bodies = await send(test, 10, 'before')
      const end = disk.fail(calls('write', folder), 'ENOSPC')
      for (let second = 0; second < 60; second++) {
        await test.host.clock.advance(1000)
        if (test.store.refusal === undefined) bodies.push(...(await send(test, 1, `during ${second}`)))
      }
      assert.deepEqual(await test.bodies('T'), bodies)
      assert.deepEqual(await bodiesAfter(afterKill(disk), test.store.settings), bodies)
      void end
    })

    it(`recovers when ${folder} has space again`, async () => {
      const { test, disk } = opened()
      const bodies = await send(test, 10, 'before')
      const end = disk.fail(calls('write', folder), 'ENOSPC')
      await test.host.clock.advance(15_000)
      end()
      await test.host.clock.advance(5000)
      bodies.push(...(await send(test, 30, 'after')))
      await test.host.clock.advance(15_000)
      assert.deepEqual(await test.bodies('T'), bodies)
      for (const body of bodies)
        assert.equal((await keyOffsets(test, 'T', body.replace(' ', '-'))).length, 1, body)
      await test.store.close()
      const next = opened({}, afterPowerLoss(disk))
      assert.deepEqual(
        [next.test.store.recovery?.wasCleanStop, next.test.store.recovery?.scannedRecords],
        [true, 0],
      )
      assert.deepEqual(await next.test.bodies('T'), bodies)
    })
  }
})

describe('MessageStore whose disk fails to write', () => {
  it('continues after a short write', async () => {
    const { test, disk } = opened()
    const end = disk.shorten(calls('write', '/commitlog/'), 17)
    const bodies = await send(test, 3, 'short')
    end()
    assert.deepEqual(await bodiesAfter(afterKill(disk), test.store.settings), bodies)
  })

  it('continues after writes that end within a queue entry, and stops when the disk accepts only such a part', async () => {
    const { test, disk } = opened()
    const end = disk.shorten(calls('write', '/consumequeue/'), 7)
    const bodies = await send(test, 3, 'short')
    await test.host.clock.advance(1500)
    const full = disk.fail((op) => calls('write', '/consumequeue/')(op) && op.sizeBytes < 20, 'ENOSPC')
    bodies.push(...(await send(test, 1, 'cut off')))
    await test.host.clock.advance(1500)
    full()
    end()
    await test.host.clock.advance(5000)
    bodies.push(...(await send(test, 1, 'after')))
    await test.host.clock.advance(11_000)
    const next = opened({}, afterPowerLoss(disk))
    assert.equal(next.test.store.recovery?.scannedRecords, 0)
    assert.deepEqual(await next.test.bodies('T'), bodies)
  })

  it('rejects the messages of that turn, and only those', async () => {
    const { test, disk } = opened()
    const bodies = await send(test, 5, 'before')
    const end = disk.fail(calls('write', '/commitlog/'), 'EIO')
    const results: AppendResult[] = []
    for (let i = 0; i < 5; i++)
      test.append({ topic: 'T', body: `lost ${i}` }, (result) => results.push(result))
    await test.host.clock.settle()
    assert.deepEqual(
      results.map(({ outcome, queueOffset }) => [outcome, queueOffset]),
      [5, 6, 7, 8, 9].map((at) => ['notWritable', at]),
    )
    end()
    bodies.push(...(await send(test, 2, 'after')))
    assert.deepEqual(await test.bodies('T'), bodies)
    assert.deepEqual(await bodiesAfter(afterKill(disk), test.store.settings), bodies)
  })

  it('rolls back a turn over several files, of which no message may reappear', async () => {
    const { test, disk } = opened()
    const bodies = await send(test, 5, 'before')
    // the turn fills two files, and the write to the third fails; the following messages have the
    // same sizes
    const third = disk.fail((op) => calls('write', '/commitlog/')(op) && op.path.endsWith('8192'), 'EIO')
    const results: AppendResult[] = []
    for (let i = 0; i < 12; i++)
      test.append({ topic: 'T', body: `gone ${i}`.padEnd(800) }, (result) => results.push(result))
    await test.host.clock.settle()
    assert.equal(results.filter(({ outcome }) => outcome === 'notWritable').length, 12)
    third()
    for (let i = 0; i < 6; i++) {
      const body = `kept ${i}`.padEnd(800)
      bodies.push(body)
      await test.send({ topic: 'T', body })
    }
    assert.deepEqual(await bodiesAfter(afterKill(disk), test.store.settings), bodies)
  })

  it('rolls back a large turn, and what was appended while it was written', async () => {
    const { test, disk } = opened({ commitLogFileBytes: 1024 * 1024 })
    const bodies = await send(test, 3, 'before')
    let fail: () => void = () => undefined
    const stuck = new Promise<void>((_, reject) => {
      fail = () => reject(Object.assign(new Error('EIO: i/o error'), { code: 'EIO' }))
    })
    const end = disk.slowDown(calls('write', '/commitlog/'), () => stuck)
    const outcomes: string[] = []
    const note = ({ outcome }: AppendResult): number => outcomes.push(outcome)
    for (let i = 0; i < 10; i++) test.append({ topic: 'T', body: Buffer.alloc(10_000) }, note)
    await test.host.clock.settle()
    test.append({ topic: 'T', body: 'behind' }, note)
    await test.host.clock.settle()
    assert.deepEqual(outcomes, [])
    end()
    fail()
    await test.host.clock.settle()
    assert.deepEqual(outcomes, Array(11).fill('notWritable'))
    bodies.push(...(await send(test, 2, 'after')))
    assert.deepEqual(await bodiesAfter(afterKill(disk), test.store.settings), bodies)
  })

  it('accepts no message from a producer that reacts to a rejection during a rollback', async () => {
    const { test, disk } = opened()
    const bodies = await send(test, 2, 'before')
    const end = disk.fail(calls('write', '/commitlog/'), 'EIO')
    const errors: unknown[] = []
    const again = (): void => {
      try {
        test.append({ topic: 'T', body: 'again' })
      } catch (error) {
        errors.push(error)
      }
    }
    for (let i = 0; i < 3; i++) test.append({ topic: 'T', body: `lost ${i}` }, again)
    await test.host.clock.settle()
    end()
    assert.deepEqual(
      errors.map((error) => (error as { kind?: string }).kind),
      ['notWritable', 'notWritable', 'notWritable'],
    )
    bodies.push(...(await send(test, 2, 'after')))
    assert.deepEqual(await test.bodies('T'), bodies)
  })
})

describe('MessageStore whose disk fails to sync', () => {
  it('answers flushTimeout under SYNC_FLUSH, rejects messages, writes the data again, and then accepts messages', async () => {
    const { test, disk } = opened({ flushDiskType: 'SYNC_FLUSH' })
    const bodies = await send(test, 3, 'before')
    const end = disk.fail(calls('datasync', '/commitlog/'), 'EIO')
    const outcomes: string[] = []
    for (let i = 0; i < 3; i++) {
      test.append({ topic: 'T', body: `late ${i}` }, ({ outcome }) => outcomes.push(outcome))
      bodies.push(`late ${i}`)
    }
    await test.host.clock.settle()
    assert.deepEqual(outcomes, ['flushTimeout', 'flushTimeout', 'flushTimeout'])
    assert.throws(() => test.append({ topic: 'T' }), {
      kind: 'notWritable',
      message: /could not sync the log to disk/,
    })
    assert.deepEqual(await test.bodies('T'), bodies.slice(0, 3), 'data that may be lost cannot be read')
    await test.host.clock.advance(5000)
    assert.throws(() => test.append({ topic: 'T' }), { kind: 'notWritable' })
    end()
    await test.host.clock.advance(2000)
    assert.deepEqual(await test.bodies('T'), bodies)
    bodies.push(...(await send(test, 2, 'after')))
    assert.deepEqual(await bodiesAfter(afterPowerLoss(disk), test.store.settings), bodies)
  })

  it('rejects messages under ASYNC_FLUSH until the data that may be lost is written again', async () => {
    const { test, disk } = opened()
    const bodies = await send(test, 3, 'before')
    const end = disk.fail(calls('datasync', '/commitlog/'), 'EIO')
    await test.host.clock.advance(600)
    assert.throws(() => test.append({ topic: 'T' }), { kind: 'notWritable' })
    assert.deepEqual(await test.bodies('T'), bodies)
    end()
    await test.host.clock.advance(2000)
    bodies.push(...(await send(test, 2, 'after')))
    await test.host.clock.advance(600)
    assert.deepEqual(await bodiesAfter(afterPowerLoss(disk), test.store.settings), bodies)
  })

  it('finds all keys after a failed sync of the index and a power loss [sweep]', async () => {
    const { test, disk } = opened({ index: { slotCount: 50, entryCount: 1000 } })
    const bodies = await send(test, 100, 'before')
    await test.host.clock.advance(11_000)
    let count = 0
    disk.fail((op) => calls('datasync', '/index/')(op) && count++ === 0, 'EIO')
    // entries on pages that the device never received
    bodies.push(...(await send(test, 300, 'during')))
    await test.host.clock.advance(25_000)
    disk.dropClean()
    bodies.push(...(await send(test, 30, 'after')))
    await test.host.clock.advance(11_000)
    assert.equal(test.store.index?.failure, undefined)
    const next = opened(test.store.settings, afterPowerLoss(disk)).test
    for (const body of bodies)
      assert.equal((await keyOffsets(next, 'T', body.replace(' ', '-'))).length, 1, body)
  })

  it('accepts messages again after too many files were open, without a restart', async () => {
    for (const flushDiskType of ['ASYNC_FLUSH', 'SYNC_FLUSH'] as const) {
      const { test, disk } = opened({ flushDiskType })
      const bodies = await send(test, 3, 'before')
      // a new file of the log, and new ones of queues
      const end = disk.fail(({ kind }) => kind === 'syncDir', 'EMFILE')
      for (let i = 0; i < 40; i++) {
        test.append({ topic: 'T', body: `during ${i}`.padEnd(400) })
        bodies.push(`during ${i}`.padEnd(400))
      }
      await test.host.clock.advance(15_000)
      end()
      await test.host.clock.advance(15_000)
      assert.equal(test.store.refusal, undefined)
      bodies.push(...(await send(test, 3, 'after')))
      await test.host.clock.advance(600)
      assert.deepEqual(await bodiesAfter(afterPowerLoss(disk), test.store.settings), bodies)
    }
  })

  it('does not trust a second datasync after the first has failed', async () => {
    for (const flushDiskType of ['ASYNC_FLUSH', 'SYNC_FLUSH'] as const) {
      const { test, disk } = opened({ flushDiskType })
      await send(test, 3, 'before')
      await test.host.clock.advance(9000)
      let fail: () => void = () => undefined
      const held = new Promise<void>((_, reject) => {
        fail = () => reject(Object.assign(new Error('EIO: i/o error'), { code: 'EIO' }))
      })
      const end = disk.delay(calls('datasync', '/commitlog/'), () => held)
      test.append({ topic: 'T', body: 'held' })
      await test.host.clock.advance(3000)
      // the flush waits for the device; meanwhile the checkpoint needs a durable log too
      const { durableEnd } = test.store.log
      end()
      fail()
      await test.host.clock.settle()
      assert.equal(test.store.log.durableEnd, durableEnd, flushDiskType)
      assert.notEqual(test.store.refusal, undefined)
      await test.host.clock.advance(20_000)
      assert.equal(test.store.log.durableEnd, test.store.log.end)
      assert.equal((await bodiesAfter(afterPowerLoss(disk), test.store.settings)).at(-1), 'held')
    }
  })

  it('leaves data that was not synced to the next process if it is killed before it writes it again', async () => {
    for (const flushDiskType of ['ASYNC_FLUSH', 'SYNC_FLUSH'] as const) {
      const { test, disk } = opened({ flushDiskType })
      const bodies = await send(test, 3, 'before')
      await test.host.clock.advance(11_000)
      const end = disk.fail(calls('datasync', '/commitlog/'), 'EIO')
      test.append({ topic: 'T', body: 'unsaved' })
      bodies.push('unsaved')
      await test.host.clock.advance(600)
      end()
      const second = opened(test.store.settings, afterKill(disk))
      assert.deepEqual(await second.test.bodies('T'), bodies)
      assert.deepEqual(await bodiesAfter(afterPowerLoss(second.disk), test.store.settings), bodies)
    }
  })

  it('leaves it to the next process even if it is killed before it can mark the failure', async () => {
    const { test, disk } = opened()
    const bodies = await send(test, 5, 'before')
    disk.fail(calls('datasync', '/commitlog/'), 'EIO')
    disk.fail(calls('create', '/sync-failed'), 'EIO')
    await test.host.clock.advance(600)
    const second = opened({}, afterKill(disk))
    bodies.push(...(await send(second.test, 5, 'after')))
    await second.test.host.clock.advance(600)
    assert.deepEqual([...second.disk.falselySynced], [])
    assert.deepEqual(await bodiesAfter(afterPowerLoss(second.disk), test.store.settings), bodies)
  })

  it('keeps a topic whose deletion has failed', async () => {
    const { test, disk } = opened()
    const bodies = await send(test, 5, 'before')
    await test.host.clock.advance(11_000)
    let count = 0
    disk.fail((op) => calls('datasync', '/ternmq/queues')(op) && count++ === 0, 'EIO')
    assert.throws(() => test.store.deleteTopic('T'), { code: 'EIO' })
    bodies.push(...(await send(test, 5, 'after')))
    const next = opened({}, afterKill(disk)).test
    assert.deepEqual(await next.bodies('T'), bodies)
    await next.store.close()
    assert.deepEqual(
      await bodiesAfter(afterPowerLoss(next.host.disk as FaultyDisk), test.store.settings),
      bodies,
    )
  })

  it('also writes the files of queues again before it reports them as durable', async () => {
    const { test, disk } = opened()
    const bodies = await send(test, 5, 'before')
    const end = disk.fail(calls('datasync', '/consumequeue/'), 'EIO')
    await test.host.clock.advance(11_000)
    end()
    await test.host.clock.advance(11_000)
    const next = opened({}, afterPowerLoss(disk))
    assert.equal(next.test.store.recovery?.scannedRecords, 0)
    assert.deepEqual(await next.test.bodies('T'), bodies)
  })

  for (const failedSync of ['spoiled', 'reverted'] as const) {
    it(`loses and hides nothing if the pages of a failed sync are ${failedSync}`, async () => {
      for (const flushDiskType of ['ASYNC_FLUSH', 'SYNC_FLUSH'] as const) {
        const { test, disk } = opened({ flushDiskType }, newDisk(failedSync))
        const bodies = await send(test, 30, 'before')
        await test.host.clock.advance(11_000)
        const end = disk.fail(({ kind }) => kind === 'datasync', 'EIO')
        for (let i = 0; i < 30; i++) test.append({ topic: 'T', body: `during ${i}` })
        bodies.push(...Array.from({ length: 30 }, (_, i) => `during ${i}`))
        await test.host.clock.advance(5000)
        disk.dropClean()
        end()
        await test.host.clock.advance(5000)
        assert.deepEqual(await test.bodies('T'), bodies)
        bodies.push(...(await send(test, 5, 'after')))
        await test.host.clock.advance(600)
        disk.dropClean()
        assert.deepEqual(await test.bodies('T'), bodies)
        assert.deepEqual(await bodiesAfter(afterPowerLoss(disk), test.store.settings), bodies)
      }
    })

    for (const restarts of [false, true])
      it(`loses nothing in allocated blocks that are ${failedSync}${restarts ? ', after a restart' : ''}`, async () => {
        const first = opened(BUSY, newDisk(failedSync))
        const bodies = await send(first.test, 3, 'before')
        await first.test.host.clock.advance(11_000)
        const { log } = first.test.store
        log.allocateAhead(1 << 20)
        const end = first.disk.fail(calls('datasync', '/commitlog/'), 'EIO')
        assert.throws(() => log.datasyncNow())
        end()
        if (restarts) await first.test.store.close()
        else log.writeAgain()
        const { test, disk } = restarts ? opened(BUSY, first.disk) : first
        // several pages
        bodies.push(...(await send(test, 100, 'after')))
        await test.host.clock.advance(600)
        assert.deepEqual(await bodiesAfter(afterPowerLoss(disk), test.store.settings), bodies)
      })

    it(`reads the entries of a busy queue from the log if its pages are ${failedSync} [sweep]`, async () => {
      const { test, disk } = opened(BUSY, newDisk(failedSync))
      const count = 200_000
      for (let at = 0; at < count; ) {
        for (const end = at + 10_000; at < end; at++) test.append({ topic: 'T', body: '' })
        await test.host.clock.advance(600)
        if (at === 20_000) await test.host.clock.advance(11_000)
      }
      const queue = test.store.queues.existing('T', 0)
      assert(queue && queue.tail.from > 20_000, 'some entries are only in files that are not durable')
      const end = disk.fail(calls('datasync', '/consumequeue/'), 'EIO')
      await test.host.clock.advance(11_000)
      disk.dropClean()
      assert.equal((await test.bodies('T')).length, count)
      end()
      await test.host.clock.advance(22_000)
      disk.dropClean()
      assert.equal((await test.bodies('T')).length, count)
      const next = opened(BUSY, afterPowerLoss(disk))
      assert.equal(next.test.store.recovery?.scannedRecords, 0)
      assert.equal((await next.test.bodies('T')).length, count)
    })
  }

  it('writes no queue entry of a record that the device does not have (apache/rocketmq#6609) [sweep]', async () => {
    const { test, disk } = opened()
    await send(test, 3, 'before')
    await test.host.clock.advance(10_500)
    const [name = ''] = disk.listSync('/store/consumequeue/T/0')
    const entryCount = (): number => {
      const entries = Buffer.alloc(400)
      disk.openSync(`/store/consumequeue/T/0/${name}`, 'read').readSync(entries, 0)
      return [...Array(20).keys()].filter((index) => entries.readInt32BE(index * 20 + 8) > 0).length
    }
    assert.equal(entryCount(), 3)
    const end = disk.delay(calls('datasync', '/commitlog/'), () => new Promise(() => undefined))
    await send(test, 5, 'after')
    await test.host.clock.advance(15_000)
    assert.equal(entryCount(), 3)
    // many more entries than a queue normally keeps in memory
    for (let i = 0; i < 3000; i++) test.append({ topic: 'T' })
    await test.host.clock.settle()
    assert.equal(entryCount(), 3)
    assert.equal((await test.bodies('T', 0, 7)).length, 3001)
    end()
  })

  it('answers flushTimeout after syncFlushTimeoutMs when the device hangs, and still closes', async () => {
    const { test, disk } = opened({ flushDiskType: 'SYNC_FLUSH' })
    const bodies = await send(test, 3, 'before')
    disk.delay(calls('datasync', '/commitlog/'), () => new Promise(() => undefined))
    const outcomes: [string, number][] = []
    const note = ({ outcome }: AppendResult): number => outcomes.push([outcome, test.host.clock.monoMs()])
    test.append({ topic: 'T', body: 'hangs' }, note)
    await test.host.clock.advance(100)
    test.append({ topic: 'T', body: 'hangs too' }, note)
    await test.host.clock.advance(10_500)
    assert.deepEqual(outcomes, [
      ['flushTimeout', 5000],
      ['flushTimeout', 10_000],
    ])
    let isClosed = false
    void test.store.close().then(() => {
      isClosed = true
    })
    await test.host.clock.advance(10_000)
    assert(isClosed)
    assert.equal(test.host.clock.timerCount, 0)
    const next = opened({}, afterKill(disk))
    assert.equal(next.test.store.recovery?.wasCleanStop, false)
    assert.deepEqual((await next.test.bodies('T')).slice(0, 3), bodies)
  })

  it('waits for the last checkpoint of a slow disk if a tool closes it', async () => {
    const { test, disk } = opened()
    const { clock } = test.host
    await send(test, 3, 'm')
    disk.slowDown(calls('datasync', '/'), () => new Promise((resolve) => clock.after(8000, resolve)))
    await clock.advanceUntilSettled(test.store.close({ isPatient: true }), 300_000)
    assert.equal(opened({}, afterKill(disk)).test.store.recovery?.wasCleanStop, true)
  })

  it('answers waiting producers when it is closed, and does not touch the folder if the device works again later', async () => {
    for (const flushDiskType of ['ASYNC_FLUSH', 'SYNC_FLUSH'] as const) {
      const { test, disk } = opened({ flushDiskType, syncFlushTimeoutMs: 1000 })
      let comeBack: () => void = () => undefined
      const held = new Promise<void>((resolve) => {
        comeBack = resolve
      })
      const end = disk.delay(calls('datasync', '/commitlog/'), () => held)
      const outcomes: string[] = []
      test.append({ topic: 'T', body: 'waits' }, ({ outcome }) => outcomes.push(outcome))
      await test.host.clock.settle()
      let isClosed = false
      void test.store.close().then(() => {
        isClosed = true
      })
      await test.host.clock.advance(2000)
      assert.deepEqual(
        [outcomes, isClosed],
        [[flushDiskType === 'SYNC_FLUSH' ? 'flushTimeout' : 'stored'], true],
      )
      end()
      // the next process can lock the folder
      const next = opened({}, disk)
      const { opCount } = disk
      comeBack()
      await test.host.clock.settle()
      assert.equal(disk.opCount, opCount)
      assert.deepEqual(await next.test.bodies('T'), ['waits'])
      await next.test.store.close()
    }
  })

  it('opens after any start that dies while it writes the log again, also after a checkpoint [sweep]', async () => {
    const settings = { commitLogFileBytes: 4096 }
    const { test, disk } = opened(settings)
    const bodies = await send(test, 40, 'before')
    assert(test.store.log.end > 4096)
    await test.host.clock.advance(11_000)
    bodies.push(...(await send(test, 3, 'after')))
    // a power loss can restore the mark of an old failure
    const mark = disk.openSync('/store/ternmq/sync-failed', 'create')
    mark.writeSync([Buffer.from('0')], 0)
    mark.closeSync()
    for (let call = 0, dies = true; dies; call++) {
      const first = afterKill(disk)
      first.crashAt(call)
      try {
        opened(settings, first)
      } catch (error) {
        if (!first.hasCrashed) throw error
      }
      dies = first.hasCrashed
      assert.deepEqual(await bodiesAfter(afterKill(first), testSettings(settings)), bodies, `call ${call}`)
    }
  })

  it('does not mark the stop as clean when the last sync fails', async () => {
    const { test, disk } = opened()
    const bodies = await send(test, 3, 'before')
    disk.fail(calls('datasync', '/commitlog/'), 'EIO')
    await test.store.close()
    assert.deepEqual(await bodiesAfter(afterKill(disk), test.store.settings), bodies)
  })

  it('leaves data to the next process that the last sync of a stop could not save', async () => {
    for (const flushDiskType of ['ASYNC_FLUSH', 'SYNC_FLUSH'] as const) {
      const { test, disk } = opened({ flushDiskType })
      const bodies = await send(test, 3, 'before')
      test.append({ topic: 'T', body: 'last' })
      const end = disk.fail(calls('datasync', '/commitlog/'), 'EIO')
      await test.host.clock.advanceUntilSettled(test.store.close(), 20_000)
      end()
      const next = afterKill(disk)
      assert.deepEqual(await bodiesAfter(next, testSettings({ flushDiskType })), [...bodies, 'last'])
      const left = afterPowerLoss(next)
      assert.deepEqual(await bodiesAfter(left, testSettings({ flushDiskType })), [...bodies, 'last'])
    }
  })

  it('stops cleanly if the ends of queues cannot be saved', async () => {
    const { test, disk } = opened()
    const bodies = await send(test, 3, 'before')
    const end = disk.fail(calls('write', '/queue-ends'), 'ENOSPC')
    await test.store.close()
    end()
    const next = opened({}, disk)
    assert.equal(next.test.store.recovery?.wasCleanStop, true)
    assert.deepEqual(await next.test.bodies('T'), bodies)
    await next.test.store.close()
  })
})

describe('MessageStore whose disk fails to read', () => {
  it('reports the error to the reader, and continues', async () => {
    for (const folder of ['/commitlog/', '/consumequeue/']) {
      const { test, disk } = opened()
      const bodies = await send(test, 100, 'cold')
      await test.store.close()
      const next = new TestStore(test.host, test.store.settings)
      next.store.open()
      assert.equal(next.store.queues.existing('T', 0)?.maxOffset, 100)
      const end = disk.fail(calls('read', folder), 'EIO')
      await assert.rejects(next.bodies('T', 0, 0), { code: 'EIO' })
      await send(next, 1, 'new')
      end()
      assert.deepEqual(await next.bodies('T'), [...bodies, 'new 0'])
      await next.store.close()
    }
  })

  it('does not open, and unlocks the folder', async () => {
    const { test, disk } = opened()
    const bodies = await send(test, 10, 'before')
    const killed = afterKill(disk)
    const end = killed.fail(calls('read', '/commitlog/'), 'EIO')
    assert.throws(() => opened({}, killed), { code: 'EIO' })
    end()
    assert.deepEqual(await bodiesAfter(killed, test.store.settings), bodies)
  })
})
