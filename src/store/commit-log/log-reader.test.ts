import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FaultyDisk } from '../../base/host/simulated/faulty-disk.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import type { MessageReader } from '../read/message-reader.ts'
import { TEST_START_MS, TestStore, testHost, testSettings } from '../test-kit/test-store.ts'

const MIB = 1024 * 1024
const LOADS_MAX = 3

/**
 * Reads the message at an offset of queue 0.
 * @returns its bytes; undefined if it is not available after a few loads
 */
async function readAt(
  test: TestStore,
  reader: MessageReader,
  queueOffset: number,
): Promise<Buffer | undefined> {
  const queue = test.store.queues.existing('T', 0)
  assert.ok(queue)
  for (let loads = 0; loads <= LOADS_MAX; loads++) {
    const status = reader.read(queue, { queueOffset, countMax: 1, bytesMax: MIB, filter: undefined })
    if (status === 'FOUND') {
      const bytes = Buffer.alloc(reader.slices.bytes)
      reader.slices.copyTo(bytes, 0)
      return bytes
    }
    await reader.load()
  }
  return undefined
}

/** Creates a store whose first message has left the tail's memory. */
async function storeWithColdStart(hotDistanceBytes: number): Promise<{ test: TestStore; disk: FaultyDisk }> {
  const clock = new VirtualClock(TEST_START_MS)
  const disk = new FaultyDisk({ clock })
  const settings = testSettings({ commitLogFileBytes: 64 * MIB, tailBytesMax: 2 * MIB })
  const readLimits = { ...settings.readLimits, hotDistanceBytes }
  const test = new TestStore(testHost(disk, clock), { ...settings, readLimits })
  test.store.open()
  for (let i = 0; i < 6; i++) await test.send({ topic: 'T', body: Buffer.alloc(MIB / 2, 65 + i) })
  await test.send({ topic: 'T', body: 'small' })
  // bytes that are not durable stay in memory
  await test.host.clock.advance(1000)
  for (let i = 0; i < 6; i++) await test.send({ topic: 'T', body: Buffer.alloc(MIB / 2, 65 + i) })
  return { test, disk }
}

const SMALL_AT = 6

/** Bodies of a queue's messages. Half of them are consecutive in the log. */
const RUN_BODIES = Array.from({ length: 20 }, (_, i) => String.fromCharCode(65 + i).repeat(2048))

/**
 * Creates a store with these messages in a queue, messages of other queues between the runs, and
 * none of them in the tail's memory.
 */
async function storeWithRuns(): Promise<{ test: TestStore; disk: FaultyDisk }> {
  const clock = new VirtualClock(TEST_START_MS)
  const disk = new FaultyDisk({ clock })
  const settings = testSettings({ commitLogFileBytes: 64 * MIB, tailBytesMax: 2 * MIB })
  const test = new TestStore(testHost(disk, clock), settings)
  test.store.open()
  for (const [i, body] of RUN_BODIES.entries()) {
    if (i === RUN_BODIES.length / 2) await test.send({ topic: 'other' })
    await test.send({ topic: 'T', body })
  }
  await test.send({ topic: 'other', body: Buffer.alloc(MIB / 2) })
  await test.host.clock.advance(1000)
  for (let i = 0; i < 5; i++) await test.send({ topic: 'other', body: Buffer.alloc(MIB / 2) })
  return { test, disk }
}

/** Status of a first read of the small message, whose entry is in memory. */
function firstStatus(test: TestStore): string {
  const queue = test.store.queues.existing('T', 0)
  assert.ok(queue)
  const request = { queueOffset: SMALL_AT, countMax: 1, bytesMax: MIB, filter: undefined }
  return test.store.makeReader(1).read(queue, request)
}

describe('LogReader', () => {
  it('reads synchronously what the kernel most likely has in memory', async () => {
    const { test } = await storeWithColdStart(64 * MIB)
    assert.equal(firstStatus(test), 'FOUND')
    await test.store.close()
  })

  it('reads asynchronously what is far before the end of the log', async () => {
    const { test } = await storeWithColdStart(MIB)
    assert.equal(firstStatus(test), 'loading')
    const bytes = await readAt(test, test.store.makeReader(1), SMALL_AT)
    assert.ok(bytes?.includes('small'))
    assert.equal(firstStatus(test), 'FOUND')
    await test.store.close()
  })

  it('reports the error of the disk from load, not from a synchronous read', async () => {
    const { test, disk } = await storeWithColdStart(64 * MIB)
    const end = disk.fail((op) => op.kind === 'read', 'EIO')
    assert.equal(firstStatus(test), 'loading')
    await assert.rejects(readAt(test, test.store.makeReader(1), SMALL_AT), { code: 'EIO' })
    end()
    assert.equal(firstStatus(test), 'FOUND')
    await test.store.close()
  })

  it('reads each run of consecutive records at once', async () => {
    const { test, disk } = await storeWithRuns()
    let readCount = 0
    const end = disk.fail((call) => {
      if (call.kind === 'read' && call.path.includes('commitlog')) readCount++
      return false
    }, 'EIO')
    assert.deepEqual(await test.bodies('T'), RUN_BODIES)
    end()
    assert.equal(readCount, 2)
    await test.store.close()
  })

  it('reads runs asynchronously if the synchronous read fails', async () => {
    const { test, disk } = await storeWithRuns()
    const end = disk.fail((call) => call.kind === 'read', 'EIO')
    await assert.rejects(test.bodies('T'), { code: 'EIO' })
    end()
    assert.deepEqual(await test.bodies('T'), RUN_BODIES)
    await test.store.close()
  })

  it('reads records that continue in the next chunk of the tail', async () => {
    const test = new TestStore(
      testHost(),
      testSettings({ commitLogFileBytes: 64 * MIB, tailBytesMax: 4 * MIB }),
    )
    test.store.open()
    const bodies = Array.from({ length: 200 }, (_, i) => String(i).padStart(10_000, '-'))
    for (const body of bodies) await test.send({ topic: 'T', body })
    assert.deepEqual(await test.bodies('T'), bodies)
    await test.store.close()
  })

  it('reads records larger than the whole cache, for several concurrent readers [sweep]', async () => {
    const settings = testSettings({
      commitLogFileBytes: 64 * MIB,
      cacheBytesMax: MIB / 2,
      tailBytesMax: 2 * MIB,
    })
    const test = new TestStore(testHost(), settings)
    test.store.open()
    const bodies = Array.from({ length: 12 }, (_, i) => Buffer.alloc(1.5 * MIB, 65 + i))
    for (const body of bodies) await test.send({ topic: 'T', body })
    const found = await Promise.all(bodies.map((_, offset) => readAt(test, test.store.makeReader(1), offset)))
    for (const [offset, bytes] of found.entries())
      assert.ok(bytes?.includes(bodies[offset] as Buffer), `the message at ${offset}`)
    await test.store.close()
  })
})
