import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FaultyDisk } from '../../base/host/simulated/faulty-disk.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { CQ_ENTRY_BYTES } from '../consume-queue/queue-entry.ts'
import { TEST_START_MS, TestStore, testHost, testSettings } from '../test-kit/test-store.ts'

const QUEUE_FILE = '/store/consumequeue/T/0/00000000000000000000'

/** Creates a stopped store with six messages in a queue, and returns the sizes in their queue entries. */
async function stopped(): Promise<{ disk: FaultyDisk; sizes: number[] }> {
  const clock = new VirtualClock(TEST_START_MS)
  const disk = new FaultyDisk({ clock })
  const test = new TestStore(testHost(disk, clock), testSettings())
  test.store.open()
  const sizes: number[] = []
  for (let i = 0; i < 6; i++) {
    const { physicalOffset } = await test.send({ topic: 'T', queueId: 0, body: `m${i}` })
    sizes.push(test.store.log.end - physicalOffset)
  }
  await test.send({ topic: 'other', queueId: 0 })
  await test.store.close()
  return { disk, sizes }
}

/** Changes the size in an entry of the queue's file. */
function setSize(disk: FaultyDisk, index: number, [from, to]: readonly [from: number, to: number]): void {
  for (let byte = 0; byte < 4; byte++) {
    const xor = ((from ^ to) >>> (24 - 8 * byte)) & 0xff
    if (xor !== 0) disk.corrupt(QUEUE_FILE, index * CQ_ENTRY_BYTES + 8 + byte, xor)
  }
}

describe('MessageReader', () => {
  it('finds messages whose entries were damaged on disk', async () => {
    for (const size of [0, -1, -2_147_483_648, 7, 2_000_000_000]) {
      const { disk, sizes } = await stopped()
      for (const index of [1, 3]) setSize(disk, index, [sizes[index] ?? 0, size])
      const after = disk.afterProcessKill()
      const test = new TestStore(testHost(after, new VirtualClock(TEST_START_MS)), testSettings())
      test.store.open()
      assert.deepEqual(await test.bodies('T'), ['m0', 'm1', 'm2', 'm3', 'm4', 'm5'], `size ${size}`)
      assert.deepEqual(await test.bodies('T', 0, 3), ['m3', 'm4', 'm5'])
      assert.equal(test.store.damaged.count, 0)
      const { queues, reader } = test.store
      const queue = queues.existing('T', 0)
      assert.ok(queue)
      const request = { queueOffset: 0, countMax: 32, bytesMax: 1024, filter: undefined }
      assert.deepEqual([reader.read(queue, request), reader.count], ['FOUND', 6])
      await test.store.close()
    }
  })

  it('reads entries synchronously near the end of the log, from the second block on', async () => {
    const disk = new FaultyDisk({ clock: new VirtualClock(TEST_START_MS) })
    const hotDistances = [Number.MAX_SAFE_INTEGER, 0]
    const first = new TestStore(testHost(disk), testSettings())
    first.store.open()
    for (let i = 0; i < 50; i++) await first.send({ topic: 'T', body: `m${i}` })
    await first.store.close()
    for (const hotDistanceBytes of hotDistances) {
      const settings = testSettings()
      const readLimits = { ...settings.readLimits, hotDistanceBytes, coldCountMax: 32 }
      const test = new TestStore(testHost(disk), { ...settings, readLimits })
      test.store.open()
      const { queues, reader } = test.store
      const queue = queues.existing('T', 0)
      assert.ok(queue)
      const request = { queueOffset: 0, countMax: 32, bytesMax: 8192, filter: undefined }
      assert.equal(reader.read(queue, request), 'loading')
      while (reader.read(queue, request) === 'loading') await reader.load()
      // a file has 20 entries
      assert.equal(reader.count, hotDistanceBytes > 0 ? 32 : 20)
      await test.store.close()
    }
  })

  it('returns the right bytes when one read needs more blocks than the cache has', async () => {
    const disk = new FaultyDisk({ clock: new VirtualClock(TEST_START_MS) })
    const settings = testSettings({ commitLogFileBytes: 16 * 1024 * 1024, cacheBytesMax: 1024 * 1024 })
    const first = new TestStore(testHost(disk), settings)
    first.store.open()
    const bodies = Array.from({ length: 14 }, (_, number) => `m${number}`)
    for (const body of bodies) {
      await first.send({ topic: 'T', body })
      await first.send({ topic: 'other', body: Buffer.alloc(130 * 1024) })
    }
    await first.store.close()
    const test = new TestStore(testHost(disk), settings)
    test.store.open()
    assert.deepEqual(await test.bodies('T'), bodies)
    await test.store.close()
  })

  it('lets a reader wait that has read messages at a slave before they are confirmed here', async () => {
    const clock = new VirtualClock(TEST_START_MS)
    const test = new TestStore(testHost(new FaultyDisk({ clock }), clock), testSettings())
    let end = 0
    const stored = (position: number): void => {
      end = position
    }
    test.store.copyRule = { waits: true, stored }
    test.store.open()
    for (let i = 0; i < 2; i++) test.append({ topic: 'T', queueId: 0 })
    await clock.settle()
    const queue = test.store.queues.existing('T', 0)
    assert.ok(queue)
    const { reader } = test.store
    const statusAt = (queueOffset: number) =>
      reader.read(queue, { queueOffset, countMax: 32, bytesMax: 1024, filter: undefined })
    assert.deepEqual([statusAt(2), reader.nextBeginOffset], ['OFFSET_OVERFLOW_ONE', 2])
    assert.deepEqual([statusAt(3), reader.nextBeginOffset], ['NO_MESSAGE_IN_QUEUE', 0])
    test.store.confirm(end)
    assert.equal(statusAt(1), 'FOUND')
    assert.deepEqual([statusAt(3), reader.nextBeginOffset], ['OFFSET_OVERFLOW_BADLY', 2])
    await test.store.close()
  })
})
