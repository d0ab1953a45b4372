import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CrashError } from '../../base/host/simulated/disk-faults.ts'
import { FaultyDisk } from '../../base/host/simulated/faulty-disk.ts'
import { SeededRandom } from '../../base/host/simulated/seeded-random.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import type { Logger } from '../../base/host.ts'
import { SECTOR_BYTES } from '../commit-log/log-gap.ts'
import { FileSequence } from '../files/file-sequence.ts'
import { silentLog, TEST_START_MS, TestStore, testHost, testSettings } from '../test-kit/test-store.ts'

function opened(
  disk = new FaultyDisk({ clock: new VirtualClock(TEST_START_MS) }),
  log: Logger = silentLog,
  settings = testSettings(),
): {
  test: TestStore
  disk: FaultyDisk
} {
  const test = new TestStore(testHost(disk, new VirtualClock(TEST_START_MS), log), settings)
  test.store.open()
  return { test, disk }
}

async function send(test: TestStore, count: number, topic = 'T'): Promise<number[]> {
  const offsets: number[] = []
  for (let i = 0; i < count; i++)
    offsets.push((await test.send({ topic, body: `${topic} ${i}` })).physicalOffset)
  return offsets
}

function remove(disk: FaultyDisk, path: string): void {
  if (!disk.statSync(path)?.isDirectory) {
    disk.unlinkSync(path)
    return
  }
  for (const name of disk.listSync(path)) remove(disk, `${path}/${name}`)
  disk.rmdirSync(path)
}

function powerLoss(disk: FaultyDisk): FaultyDisk {
  return disk.afterPowerLoss('lost', new SeededRandom(1))
}

/** Replaces a queue's entries from this one on with zeros. */
function zero(disk: FaultyDisk, topic: string, from: number): void {
  const file = disk.openSync(`/store/consumequeue/${topic}/0/${'0'.repeat(20)}`, 'write')
  file.writeSync([Buffer.alloc(file.sizeSync() - from * 20)], from * 20)
  file.closeSync()
}

const FIRST_FILE = '/store/commitlog/00000000000000000000'

/** Removes the second sector of the log, as a power loss does. */
function tear(disk: FaultyDisk): void {
  const file = disk.openSync(FIRST_FILE, 'write')
  file.writeSync([Buffer.alloc(SECTOR_BYTES)], SECTOR_BYTES)
  file.closeSync()
}

describe('Recovery', () => {
  it('cuts durably: records after a torn one do not reappear after a new one', async () => {
    const { test, disk } = opened()
    const at = await send(test, 14)
    const torn = at.findIndex((offset, index) => (at[index + 1] ?? 0) > SECTOR_BYTES && offset > 0)
    const behind = at.filter((offset) => offset >= 2 * SECTOR_BYTES).length
    await test.host.clock.advance(600)
    const killed = powerLoss(disk)
    tear(killed)
    const cut = opened(killed)
    assert.deepEqual([cut.test.store.log.end, cut.test.store.recovery?.cut?.recordCount], [at[torn], behind])
    assert.equal(cut.test.store.queues.existing('T', 0)?.maxOffset, torn)
    await cut.test.store.close()
    const after = opened(powerLoss(cut.disk))
    assert.equal(after.test.store.recovery?.wasCleanStop, true)
    // as long as the torn record, so that the valid ones after it would follow at their own offsets
    for (let i = torn; at[i] !== undefined && (at[i] ?? 0) < 2 * SECTOR_BYTES; i++)
      await after.test.send({ topic: 'T', body: `T ${i}`.replace('T', 'X') })
    const last = opened(after.disk.afterProcessKill())
    const bodies = await last.test.bodies('T')
    assert.deepEqual(
      bodies.slice(0, torn),
      at.slice(0, torn).map((_, i) => `T ${i}`),
    )
    assert(bodies.slice(torn).every((body) => body.startsWith('X')))
    assert.equal(last.test.store.recovery?.cut, undefined)
  })

  it('ends the log at a torn record, at any position of a sector that was saved too early [sweep]', async () => {
    for (let shift = 0; shift < 200; shift++) {
      const { test, disk } = opened()
      await test.send({ topic: 'T', body: 'x'.repeat(shift) })
      const at = await send(test, 14)
      await test.host.clock.advance(600)
      const killed = powerLoss(disk)
      // the record that continues after the first sector, except for the zeros at the start of its
      // length
      const torn = at.findLast((offset) => offset < SECTOR_BYTES - 3) ?? 0
      const file = killed.openSync(FIRST_FILE, 'write')
      file.writeSync([Buffer.alloc(SECTOR_BYTES - torn)], torn)
      file.closeSync()
      const next = opened(killed).test.store
      assert.deepEqual([next.log.end, next.recovery?.gapCount], [torn, 0], `${shift} bytes more`)
    }
  })

  it('does not read the records before the checkpoint again for the index [sweep]', async (t) => {
    const settings = testSettings({ commitLogFileBytes: 16 * 1024 * 1024 })
    const { test, disk } = opened(undefined, undefined, settings)
    for (let i = 0; i < 12; i++) await test.send({ topic: 'T', body: Buffer.alloc(1_000_000, 1) })
    await test.host.clock.advance(11_000)
    await send(test, 1)
    const reads = t.mock.method(FileSequence.prototype, 'readRawSync').mock
    assert.equal(opened(disk.afterProcessKill(), undefined, settings).test.store.recovery?.scannedRecords, 1)
    const isRead = (offset: number): boolean =>
      reads.calls.some(({ arguments: [target, from] }) => from <= offset && offset < from + target.length)
    assert.deepEqual([isRead(1_500_000), isRead(test.store.log.end - 1)], [false, true])
  })

  it('ends the log at a record that lost only the first bytes of its length in a power loss', async () => {
    const settings = testSettings({ commitLogFileBytes: 128 * 1024 })
    for (const [lostBytes, bodyBytes] of [
      [3, 300],
      [2, 70_000],
    ] as const) {
      const { test, disk } = opened(undefined, undefined, settings)
      const first = await test.send({ topic: 'T', body: '' })
      const border = SECTOR_BYTES - lostBytes
      const second = await test.send({ topic: 'T', body: '' })
      const emptyBytes = second.physicalOffset - first.physicalOffset
      await test.send({ topic: 'T', body: 'x'.repeat(border - 3 * emptyBytes) })
      const torn = await test.send({ topic: 'T', body: 'y'.repeat(bodyBytes) })
      await test.send({ topic: 'T', body: 'behind' })
      assert.equal(torn.physicalOffset, border)
      await test.host.clock.advance(600)
      const killed = powerLoss(disk)
      const file = killed.openSync(FIRST_FILE, 'write')
      file.writeSync([Buffer.alloc(lostBytes)], border)
      file.closeSync()
      const next = opened(killed, undefined, settings).test.store
      assert.deepEqual([next.log.end, next.recovery?.gapCount], [border, 0], `${lostBytes} bytes`)
    }
  })

  it('treats torn records as damaged ones only if the machine was not rebooted [sweep]', async () => {
    const onBoot = (disk: FaultyDisk, bootId: string): TestStore =>
      new TestStore({ ...testHost(disk), bootId }, testSettings())
    const first = onBoot(new FaultyDisk({ clock: new VirtualClock(TEST_START_MS) }), 'first')
    first.store.open()
    const at = await send(first, 14)
    const bodies = at.map((_, i) => `T ${i}`)
    const torn = at.findIndex((_, i) => (at[i + 1] ?? 0) > SECTOR_BYTES)
    const behind = at.findIndex((offset) => offset >= 2 * SECTOR_BYTES)
    const killed = (first.host.disk as FaultyDisk).afterProcessKill()
    tear(killed)
    const ran = onBoot(killed.afterProcessKill(), 'first')
    assert.equal(ran.store.open().cut, undefined)
    assert.deepEqual(await ran.bodies('T'), bodies.toSpliced(torn, behind - torn))
    // if a start after a power loss dies before it has cut the torn records, the next one does it
    let isCut = true
    for (let index = 0; isCut; index++) {
      const disk = killed.afterProcessKill()
      disk.crashAt(disk.opCount + index)
      try {
        onBoot(disk, 'second').store.open()
        isCut = false
      } catch (error) {
        assert(error instanceof CrashError)
      }
      const next = onBoot(disk.afterProcessKill(), 'second')
      next.store.open()
      assert.deepEqual(await next.bodies('T'), bodies.slice(0, torn), `interrupted at ${index}`)
    }
  })

  it('does not assign a damaged record to a place that it may never have had', async () => {
    const settings = testSettings({ appendsCrc: true })
    const { test, disk } = opened(undefined, undefined, settings)
    const at = await send(test, 8)
    await test.host.clock.advance(600)
    const killed = powerLoss(disk)
    // the last bit of its queue offset: it claims to be the record before
    killed.corrupt(FIRST_FILE, (at[5] ?? 0) + 27, 1)
    const next = opened(killed, undefined, settings)
    assert.deepEqual(
      await next.test.bodies('T'),
      [0, 1, 2, 3, 4, 6, 7].map((i) => `T ${i}`),
    )
  })

  it('keeps the messages after a damaged record, which keeps its offset, with damage in any byte [sweep]', async () => {
    const { test, disk } = opened()
    const at = await send(test, 8)
    await test.host.clock.advance(600)
    const expected = [0, 1, 2, 3, 4, 6, 7].map((i) => `T ${i}`)
    // length, magic, CRC, queue id, queue offset, physical offset, length of the body, body, topic
    for (const byte of [0, 3, 4, 8, 12, 15, 23, 27, 35, 87, 89, 92]) {
      const killed = powerLoss(disk)
      killed.corrupt(FIRST_FILE, (at[5] ?? 0) + byte, 0x11)
      for (const isRebuilt of [false, true]) {
        const image = killed.afterProcessKill()
        if (isRebuilt) remove(image, '/store/consumequeue')
        const next = opened(image)
        assert.equal(next.test.store.recovery?.cut, undefined)
        assert.deepEqual(await next.test.bodies('T'), expected, `byte ${byte}`)
        assert.equal((await next.test.send({ topic: 'T', body: 'T 8' })).queueOffset, 8)
        await next.test.store.close()
        assert.deepEqual(await opened(next.disk).test.bodies('T'), [...expected, 'T 8'])
      }
    }
  })

  it('scans little of a log that has grown fast, because checkpoints come early then [sweep]', async () => {
    const disk = new FaultyDisk({ clock: new VirtualClock(TEST_START_MS) })
    const settings = testSettings({ commitLogFileBytes: 64 * 1024 * 1024, index: undefined })
    const test = new TestStore(testHost(disk, new VirtualClock(TEST_START_MS)), settings)
    test.store.open()
    const body = Buffer.alloc(4 * 1024 * 1024, 'x')
    for (let i = 0; i < 45; i++) {
      await test.send({ topic: 'T', body })
      await test.host.clock.advance(100)
    }
    assert(test.host.clock.monoMs() < 10_000)
    const next = new TestStore(testHost(disk.afterProcessKill()), settings)
    const { scannedRecords = 0 } = next.store.open()
    assert(scannedRecords > 0 && scannedRecords < 20, `${scannedRecords} of 45 messages were scanned`)
    assert.equal(next.store.queues.existing('T', 0)?.maxOffset, 45)
  })

  it('detects a changed time, which nothing else protects, if records have a CRC of all their bytes', async () => {
    for (const appendsCrc of [false, true]) {
      const disk = new FaultyDisk({ clock: new VirtualClock(TEST_START_MS) })
      const settings = testSettings({ appendsCrc })
      const test = new TestStore(testHost(disk), settings)
      test.store.open()
      const at = await send(test, 3)
      const killed = disk.afterProcessKill()
      killed.corrupt(FIRST_FILE, (at[1] ?? 0) + 45, 1)
      const next = new TestStore(testHost(killed), settings)
      assert.equal(next.store.open().gapCount, appendsCrc ? 1 : 0)
      assert.deepEqual(await next.bodies('T'), appendsCrc ? ['T 0', 'T 2'] : ['T 0', 'T 1', 'T 2'])
      assert.equal(next.store.damaged.newest?.reason, appendsCrc ? 'CRC property' : undefined)
    }
  })

  it('keeps a message of a topic that was created again, although the log has an older one at its offset', async () => {
    for (const isKilled of [false, true]) {
      const { test, disk } = opened()
      await send(test, 30)
      test.store.deleteTopic('T')
      assert.equal(test.store.queues.existing('T', 0), undefined)
      assert.equal((await test.send({ topic: 'T', body: 'new' })).queueOffset, 0)
      if (!isKilled) await test.store.close()
      const image = disk.afterProcessKill()
      assert.deepEqual(await opened(image.afterProcessKill()).test.bodies('T'), ['new'])
      // also when everything is rebuilt from the log
      const damaged = image.afterProcessKill()
      remove(damaged, '/store/consumequeue')
      const rebuilt = opened(damaged)
      // after a kill before the first checkpoint, the whole log is dispatched anyway
      assert.equal(rebuilt.test.store.recovery?.wereQueuesRebuilt, !isKilled)
      assert.deepEqual(await rebuilt.test.bodies('T'), ['new'])
    }
  })

  it('keeps messages that were stored after a failed deletion', async () => {
    const { test, disk } = opened()
    await send(test, 2)
    const end = disk.fail(({ kind, path }) => kind === 'datasync' && path.endsWith('/queues'), 'EIO')
    assert.throws(() => test.store.deleteTopic('T'), { code: 'EIO' })
    end()
    assert.equal((await test.send({ topic: 'T', body: 'new' })).queueOffset, 2)
    let next = opened(disk.afterProcessKill())
    for (let start = 0; start < 3; start++) {
      assert.equal((await next.test.bodies('T')).at(-1), 'new')
      await next.test.store.close()
      next = opened(next.disk)
    }
  })

  it('removes the record of a deletion with the last message of the topic, and when the log was cut before it', async () => {
    const { test, disk } = opened()
    await send(test, 3)
    await test.host.clock.advance(600)
    await send(test, 3)
    test.store.deleteTopic('T')
    // the second three were not durable: messages in their place belong to the new topic
    const next = opened(powerLoss(disk))
    for (let i = 0; i < 3; i++)
      assert.equal((await next.test.send({ topic: 'T', body: `new ${i}` })).queueOffset, i)
    const last = opened(next.disk.afterProcessKill())
    assert.deepEqual(await last.test.bodies('T'), ['new 0', 'new 1', 'new 2'])
  })

  it('rejects messages sent to a topic during its deletion, and reads none of them', async () => {
    const { test } = opened()
    await send(test, 3)
    const queue = test.store.queues.existing('T', 0)
    assert(queue)
    test.append({ topic: 'T', body: 'on the way' })
    test.store.deleteTopic('T')
    await test.host.clock.settle()
    assert.equal(queue.isDeleted, true)
    const request = { queueOffset: 0, countMax: 32, bytesMax: 1024, filter: undefined }
    assert.equal(test.store.reader.read(queue, request), 'NO_MESSAGE_IN_QUEUE')
    await test.host.clock.advance(12_000)
    assert.equal(test.store.queues.existing('T', 0), undefined, 'no flush creates its folder again')
    await test.store.close()
  })

  it('scans the log when the positions belong to another', async () => {
    const one = opened()
    await send(one.test, 10)
    await one.test.store.close()
    const other = opened()
    for (let i = 0; i < 10; i++) await other.test.send({ topic: 'T', body: `other ${'x'.repeat(i)}` })
    await other.test.store.close()
    const file = one.disk.openSync('/store/ternmq/positions', 'read')
    const positions = Buffer.alloc(file.sizeSync())
    file.readSync(positions, 0)
    const target = other.disk.openSync('/store/ternmq/positions', 'create')
    target.truncateSync(0)
    target.writeSync([positions], 0)
    const warnings: string[] = []
    const next = opened(other.disk, { ...silentLog, warn: (_, text) => warnings.push(text) })
    assert.deepEqual(warnings, ['the saved positions belong to another log; scanning the store'])
    assert.equal(next.test.store.recovery?.scannedRecords, 10)
    assert.equal((await next.test.bodies('T')).length, 10)
  })

  it('rebuilds the end of a queue whose last entries were damaged after a clean stop', async () => {
    const { test, disk } = opened()
    await send(test, 5)
    await send(test, 5, 'Other')
    await test.store.close()
    const queueFile = `/store/consumequeue/T/0/${'0'.repeat(20)}`
    // lowest byte of the lengths of the last two
    for (const index of [3, 4]) disk.corrupt(queueFile, index * 20 + 11, 1)
    const warnings: object[] = []
    const next = opened(disk, { ...silentLog, warn: (fields) => void warnings.push(fields) })
    assert.deepEqual(await next.test.bodies('T'), ['T 0', 'T 1', 'T 2', 'T 3', 'T 4'])
    assert.deepEqual(warnings, [{ topic: 'T', queueId: 0, maxOffset: 3, records: 2 }])
    assert.equal((await next.test.send({ topic: 'T', body: 'T 5' })).queueOffset, 5)
    await next.test.store.close()
    const last = opened(next.disk)
    assert.equal((await last.test.bodies('T')).length, 6)
    await last.test.store.close()
  })

  it('completes queues whose last entries became zeros after a clean stop', async () => {
    const { test, disk } = opened()
    await send(test, 5)
    await send(test, 1, 'Single')
    await send(test, 15, 'Long')
    await send(test, 5, 'Sound')
    await test.store.close()
    zero(disk, 'T', 4)
    zero(disk, 'Single', 0)
    zero(disk, 'Long', 5)
    const warnings: object[] = []
    const next = opened(disk, { ...silentLog, warn: (fields) => void warnings.push(fields) })
    assert.deepEqual(await next.test.bodies('T'), ['T 0', 'T 1', 'T 2', 'T 3', 'T 4'])
    assert.deepEqual(await next.test.bodies('Single'), ['Single 0'])
    assert.deepEqual((await next.test.bodies('Long')).slice(-1), ['Long 14'])
    assert.equal((await next.test.bodies('Sound')).length, 5)
    assert.deepEqual(warnings, [
      { topic: 'T', queueId: 0, maxOffset: 4, records: 1 },
      { topic: 'Single', queueId: 0, maxOffset: 0, records: 1 },
      { topic: 'Long', queueId: 0, maxOffset: 5, records: 10 },
    ])
    assert.equal((await next.test.send({ topic: 'T', body: 'T 5' })).queueOffset, 5)
    await next.test.store.close()
    // the ends of unused queues are saved as well
    zero(disk, 'Sound', 4)
    const idle = opened(disk)
    await idle.test.store.close()
    const last = opened(disk.afterProcessKill())
    assert.equal((await last.test.bodies('Sound')).length, 5)
    assert.equal((await last.test.bodies('T')).length, 6)
    await last.test.store.close()
  })

  it('rebuilds a queue that has only a later file left after a power loss', async () => {
    const { test, disk } = opened()
    await send(test, 30)
    await test.host.clock.advance(11_000)
    const killed = disk.afterProcessKill()
    remove(killed, `/store/consumequeue/T/0/${'0'.repeat(20)}`)
    for (const name of killed.listSync('/store/ternmq').filter((each) => each.startsWith('positions')))
      remove(killed, `/store/ternmq/${name}`)
    const next = opened(killed)
    assert.equal((await next.test.bodies('T')).length, 30)
  })

  it('reads the end of a queue if it points to damage across the border of two files', async () => {
    const { test, disk } = opened()
    const at = await send(test, 300)
    await test.store.close()
    const { fileBytes } = test.store.log.files
    const second = at.findIndex((offset) => offset >= fileBytes)
    // from the last three records of the first file to the first of the second one
    const from = at[second - 3] ?? 0
    const file = disk.openSync(FIRST_FILE, 'write')
    file.writeSync([Buffer.alloc(fileBytes - from, 1)], from)
    file.closeSync()
    disk.corrupt(`/store/commitlog/${String(fileBytes).padStart(20, '0')}`, 4, 1)
    remove(disk, '/store/consumequeue/T')
    const next = opened(disk)
    const left = at.map((_, i) => `T ${i}`).filter((_, i) => i < second - 3 || i > second)
    assert.deepEqual(await next.test.bodies('T'), left)
    await next.test.store.close()
  })

  it('rebuilds a queue whose folder has no files', async () => {
    const { test, disk } = opened()
    await send(test, 30)
    await test.host.clock.advance(11_000)
    await send(test, 1, 'Other')
    const killed = disk.afterProcessKill()
    for (const name of killed.listSync('/store/consumequeue/T/0'))
      remove(killed, `/store/consumequeue/T/0/${name}`)
    assert.equal((await opened(killed).test.bodies('T')).length, 30)
  })

  it('keeps the offset of a damaged last message, even if the files of its queue are lost', async () => {
    const { test, disk } = opened()
    const at = await send(test, 5)
    await send(test, 1, 'Other')
    await test.store.close()
    disk.corrupt(FIRST_FILE, (at[4] ?? 0) + 4, 0x11)
    remove(disk, '/store/consumequeue/T')
    const next = opened(disk)
    assert.deepEqual(await next.test.bodies('T'), ['T 0', 'T 1', 'T 2', 'T 3'])
    assert.equal((await next.test.send({ topic: 'T', body: 'T 5' })).queueOffset, 5)
    assert.deepEqual((await next.test.bodies('T')).at(-1), 'T 5')
    await next.test.store.close()
  })

  it('keeps the offsets of last messages that have become zeros, and counts them', async () => {
    for (const isKilled of [false, true]) {
      for (const lost of [1, 4]) {
        const { test, disk } = opened()
        const at = await send(test, 10)
        if (isKilled) await test.host.clock.advance(11_000)
        else await test.store.close()
        const image = isKilled ? disk.afterProcessKill() : disk
        const file = image.openSync(FIRST_FILE, 'write')
        file.writeSync([Buffer.alloc(test.store.log.end - (at[10 - lost] ?? 0))], at[10 - lost] ?? 0)
        file.closeSync()
        const next = opened(image)
        assert.equal((await next.test.send({ topic: 'T', body: 'T 10' })).queueOffset, 10)
        const left = Array.from({ length: 10 - lost }, (_, i) => `T ${i}`)
        assert.deepEqual(await next.test.bodies('T'), [...left, 'T 10'])
        assert.equal(next.test.store.damaged.count, lost)
        await next.test.store.close()
        assert.deepEqual(await opened(next.disk).test.bodies('T'), [...left, 'T 10'])
      }
    }
  })

  it('adds no message to another queue, with any wrong bit in its place [sweep]', async () => {
    const { test, disk } = opened()
    const at: number[] = []
    for (let i = 0; i < 20; i++)
      at.push((await test.send({ topic: 'T', queueId: i % 2, body: `T ${i}` })).physicalOffset)
    await test.host.clock.advance(600)
    const left = [0, 1].map((queueId) =>
      Array.from({ length: 20 }, (_, i) => i)
        .filter((i) => i % 2 === queueId && i !== 10)
        .map((i) => `T ${i}`),
    )
    const positions = [
      ['an existing queue', 15, 1],
      ['a missing queue', 15, 4],
      ['an impossible queue', 13, 16],
      ['a queue with a negative id', 12, 128],
      ['an offset before its own', 27, 1],
      ['an offset after its own', 27, 8],
      ['an offset far away', 24, 1],
    ] as const
    for (const [what, byte, xor] of positions) {
      const killed = disk.afterProcessKill()
      killed.corrupt(FIRST_FILE, (at[10] ?? 0) + byte, xor)
      const started = opened(killed)
      assert.equal(started.test.store.recovery?.gapCount, 1, what)
      await started.test.store.close()
      for (const isRebuild of [true, true, false]) {
        const next = opened(started.disk, undefined, testSettings({ isRebuild }))
        assert.deepEqual([await next.test.bodies('T', 0), await next.test.bodies('T', 1)], left, what)
        assert.deepEqual(next.test.store.queues.folders.queueIdsOnDisk('T'), [0, 1], what)
        assert.equal(next.test.store.damaged.count, 0, what)
        await next.test.store.close()
      }
    }
  })

  it('starts at the first attempt after the disk has recovered, although each file reports its old failure once', async () => {
    const { test, disk } = opened()
    await send(test, 200)
    const killed = disk.afterProcessKill()
    const failed = new Set<string>()
    killed.fail(({ kind, path }) => {
      if (kind !== 'datasync' || !path.includes('/commitlog/') || failed.has(path)) return false
      failed.add(path)
      return true
    }, 'ENOSPC')
    const next = opened(killed)
    assert(failed.size > 2, `${failed.size} files`)
    assert.equal((await next.test.bodies('T')).length, 200)
    await next.test.store.close()
  })

  it('keeps the oldest message of a queue although the next one is damaged', async () => {
    // the body, and the magic
    for (const byte of [90, 4])
      for (const lost of [1, 2]) {
        const { test, disk } = opened()
        const at = await send(test, 300)
        await test.store.close()
        const { fileBytes } = test.store.log.files
        const oldest = at.findIndex((offset) => offset >= fileBytes)
        // the first file has expired, and the queue is lost
        disk.unlinkSync(FIRST_FILE)
        remove(disk, '/store/consumequeue/T')
        for (let i = 1; i <= lost; i++)
          disk.corrupt(
            `/store/commitlog/${String(fileBytes).padStart(20, '0')}`,
            (at[oldest + i] ?? 0) - fileBytes + byte,
            1,
          )
        const next = opened(disk)
        const left = at.map((_, i) => `T ${i}`).filter((_, i) => i === oldest || i > oldest + lost)
        assert.deepEqual(await next.test.bodies('T'), left, `${byte} ${lost}`)
        await next.test.store.close()
      }
  })

  it('does not replace a message with a damaged one that claims its place [sweep]', async () => {
    for (const count of [2, 3]) {
      const { test, disk } = opened(undefined, undefined, testSettings({ appendsCrc: true }))
      await test.send({ topic: 'T', body: 'T 0' })
      const damaged = await test.send({ topic: 'T', queueId: 1, body: 'damaged' })
      for (let i = 1; i < count; i++) await test.send({ topic: 'T', body: `T ${i}` })
      const image = disk.afterProcessKill()
      // it claims to be the second message of queue 0
      image.corrupt(FIRST_FILE, damaged.physicalOffset + 15, 1)
      image.corrupt(FIRST_FILE, damaged.physicalOffset + 27, 1)
      const next = opened(image)
      const left = Array.from({ length: count }, (_, i) => `T ${i}`)
      assert.deepEqual([await next.test.bodies('T'), next.test.store.recovery?.gapCount], [left, 1])
      await next.test.store.close()
    }
  })

  it('starts when a damaged topic name is no longer a valid folder name', async () => {
    for (const topic of ['orders', 'n']) {
      const { test, disk } = opened()
      const at: number[] = []
      for (let i = 0; i < 9; i++) at.push((await test.send({ topic, body: `${i}` })).physicalOffset)
      const record = test.store.recordAt(at[4] ?? 0) ?? Buffer.alloc(0)
      const image = disk.afterProcessKill()
      // an "o" becomes a "/", and an "n" a "."
      image.corrupt(FIRST_FILE, (at[4] ?? 0) + record.lastIndexOf(topic), 0x40)
      for (const isRebuild of [false, true, false]) {
        const next = opened(image, undefined, testSettings({ isRebuild }))
        assert.deepEqual(await next.test.bodies(topic), ['0', '1', '2', '3', '5', '6', '7', '8'])
        await next.test.store.close()
      }
    }
  })

  it('completes a queue of a topic that was deleted and created again with the newer messages', async () => {
    const { test, disk } = opened()
    await send(test, 9)
    test.store.deleteTopic('T')
    for (let i = 0; i < 3; i++) await test.send({ topic: 'T', body: `new ${i}` })
    await test.store.close()
    zero(disk, 'T', 0)
    const next = opened(disk)
    assert.deepEqual(await next.test.bodies('T'), ['new 0', 'new 1', 'new 2'])
    // no saved data brings a deleted topic back, neither after a kill nor after a clean stop
    next.test.store.deleteTopic('T')
    const killed = opened(disk.afterProcessKill())
    assert.equal((await killed.test.send({ topic: 'T', body: 'newer' })).queueOffset, 0)
    await killed.test.store.close()
    const again = opened(killed.disk)
    again.test.store.deleteTopic('T')
    await again.test.store.close()
    const last = opened(again.disk)
    assert.equal((await last.test.send({ topic: 'T', body: 'newest' })).queueOffset, 0)
    await last.test.store.close()
  })

  it('logs what it deletes, and why', async () => {
    const { test, disk } = opened()
    await send(test, 100)
    await test.host.clock.advance(600)
    const killed = powerLoss(disk)
    tear(killed)
    const logged: [string, object][] = []
    const note = (fields: object, text: string): void => void logged.push([text, fields])
    opened(killed, { debug: note, info: note, warn: note, error: note })
    const texts = logged.map(([text]) => text)
    assert.equal(texts.filter((text) => text === 'log file deleted: it was after the cut').length, 2)
    assert(
      texts.some((text) =>
        text.startsWith('the log was cut at its first damaged record. The rest was copied'),
      ),
    )
  })
})

describe('A start of the store', () => {
  it('writes and syncs next to nothing after a clean stop', async () => {
    const { test } = opened(new FaultyDisk({ clock: new VirtualClock(TEST_START_MS), record: true }))
    await send(test, 100)
    await test.store.close()
    const disk = test.host.disk as FaultyDisk
    const before = disk.opCount
    opened(disk)
    const ops = disk.ops.slice(before).map(({ kind, path }) => `${kind} ${path}`)
    assert.deepEqual(ops, [
      'create /store/abort',
      'truncate /store/abort',
      'write /store/abort',
      'syncDir /store',
    ])
  })

  it('lists the files of very many queues of a topic at once', async () => {
    const { test, disk } = opened()
    for (const queueId of [3, 999]) await test.send({ topic: 'T', queueId, body: `in ${queueId}` })
    await test.store.close()
    const next = opened(disk)
    const looks: string[] = []
    disk.fail((op) => {
      if (op.path.includes('/consumequeue/')) looks.push(op.path)
      return false
    }, 'EIO')
    const topic = next.test.store.topic('T')
    const ends = Array.from({ length: 1000 }, (_, id) => next.test.store.queues.queue(topic, id).maxOffset)
    assert.deepEqual([ends[3], ends[999], ends.reduce((sum, end) => sum + end)], [1, 1, 2])
    assert(looks.length < 40, `${looks.length} looks`)
    assert.deepEqual(await next.test.bodies('T', 999), ['in 999'])
    await next.test.send({ topic: 'T', queueId: 500, body: 'new' })
    await next.test.store.close()
    const last = opened(disk)
    for (let id = 0; id < 1000; id++) last.test.store.queues.queue(last.test.store.topic('T'), id)
    assert.deepEqual(await last.test.bodies('T', 500), ['new'])
    await last.test.store.close()
  })

  it('opens only the queues that are used, however many there are [sweep]', async () => {
    const { test, disk } = opened(new FaultyDisk({ clock: new VirtualClock(TEST_START_MS), record: true }))
    for (let i = 0; i < 200; i++) await test.send({ topic: `Topic${i}`, queueId: i % 3 })
    await test.store.close()
    const reads: string[] = []
    disk.fail((op) => {
      if (op.path.includes('/consumequeue/')) reads.push(`${op.kind} ${op.path}`)
      return false
    }, 'EIO')
    const next = opened(disk)
    assert.equal(reads.length, 0, reads.join())
    assert.deepEqual(await next.test.bodies('Topic7', 1), ['body'])
    assert(
      reads.every((read) => read.includes('/Topic7/')),
      reads.join(),
    )
    await next.test.store.close()
  })
})
