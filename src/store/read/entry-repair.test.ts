import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FaultyDisk } from '../../base/host/simulated/faulty-disk.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { CQ_ENTRY_BYTES } from '../consume-queue/queue-entry.ts'
import { offsetName, writeAll } from '../files/file-sequence.ts'
import type { StoreSettings } from '../store-settings.ts'
import { TEST_START_MS, TestStore, testHost, testSettings } from '../test-kit/test-store.ts'

const COUNT = 60
const BODIES = Array.from({ length: COUNT }, (_, i) => `m${i}`)
const LOG_FILE = `/store/commitlog/${offsetName(0)}`
const QUEUE_FILE = `/store/consumequeue/T/0/${offsetName(0)}`
const ONE_FILE = { commitLogFileBytes: 65_536, consumeQueueFileBytes: 100 * CQ_ENTRY_BYTES }

function opened(disk: FaultyDisk, settings: Partial<StoreSettings> = ONE_FILE): TestStore {
  const test = new TestStore(testHost(disk, new VirtualClock(TEST_START_MS)), testSettings(settings))
  test.store.open()
  return test
}

/** Creates a store with a queue of messages between others, stopped cleanly, and returns the offsets of its records. */
async function stopped(settings?: Partial<StoreSettings>): Promise<{ disk: FaultyDisk; places: number[] }> {
  const disk = new FaultyDisk({ clock: new VirtualClock(TEST_START_MS) })
  const test = opened(disk, settings)
  const places: number[] = []
  for (const body of BODIES) {
    places.push((await test.send({ topic: 'T', body, properties: { TAGS: 'a' } })).physicalOffset)
    await test.send({ topic: 'others' })
  }
  await test.store.close()
  return { disk, places }
}

function overwrite(disk: FaultyDisk, path: string, at: number, bytes: Buffer): void {
  const file = disk.openSync(path, 'write')
  writeAll(file, bytes, at)
  file.closeSync()
}

function bytesOf(disk: FaultyDisk): Buffer {
  const bytes = Buffer.alloc(COUNT * CQ_ENTRY_BYTES)
  const file = disk.openSync(QUEUE_FILE, 'read')
  file.readSync(bytes, 0)
  file.closeSync()
  return bytes
}

describe('EntryRepair', () => {
  it('repairs an entry once, with damage in any of its bytes', async () => {
    const { disk } = await stopped()
    const before = bytesOf(disk)
    for (let byte = 0; byte < 12; byte++) {
      for (const xor of [0x01, 0x80]) {
        const image = disk.afterProcessKill()
        image.corrupt(QUEUE_FILE, 17 * CQ_ENTRY_BYTES + byte, xor)
        const test = opened(image)
        assert.deepEqual(await test.bodies('T'), BODIES, `byte ${byte}`)
        assert.equal(test.store.damaged.count, 0)
        await test.store.close()
        assert.deepEqual(bytesOf(image), before)
      }
    }
  })

  it('repairs an entry that points into the unused end of a log file', async () => {
    const disk = new FaultyDisk({ clock: new VirtualClock(TEST_START_MS) })
    const first = opened(disk)
    const bodies = BODIES.slice(0, 3)
    for (const body of bodies) await first.send({ topic: 'T', body })
    for (const letter of 'ab') await first.send({ topic: 'others', body: letter.repeat(40_000) })
    await first.store.close()
    for (const index of bodies.keys()) {
      const image = disk.afterProcessKill()
      image.corrupt(QUEUE_FILE, index * CQ_ENTRY_BYTES + 6, 0xf0)
      const test = opened(image)
      assert.deepEqual(await test.bodies('T'), bodies, `entry ${index}`)
      await test.store.close()
    }
  })

  it('repairs all entries of a lost sector, except those with damaged records', async () => {
    for (const rubbish of [0, 0x2f, 0xff]) {
      const { disk, places } = await stopped()
      overwrite(disk, QUEUE_FILE, 5 * CQ_ENTRY_BYTES + 7, Buffer.alloc(30 * CQ_ENTRY_BYTES, rubbish))
      for (const index of [8, 9, 20]) disk.corrupt(LOG_FILE, (places[index] ?? 0) + 4, 0x11)
      const test = opened(disk.afterProcessKill())
      const whole = BODIES.filter((_, index) => ![8, 9, 20].includes(index))
      const readers = [test.bodies('T', 0, 0), test.bodies('T', 0, 15), test.bodies('T', 0, 0)]
      assert.deepEqual(await Promise.all(readers), [whole, whole.slice(13), whole], `${rubbish}`)
      assert.equal(test.store.damaged.count, 3)
      assert.equal((await test.send({ topic: 'T', body: 'new' })).queueOffset, COUNT)
      await test.store.close()
    }
  })

  it('repairs the first and last entries of a queue whose older messages have expired [sweep]', async () => {
    const { disk } = await stopped({})
    const [first = '', second = ''] = disk.listSync('/store/commitlog')
    for (const name of [first, second]) disk.unlinkSync(`/store/commitlog/${name}`)
    const before = opened(disk, { acceptsLostLog: true })
    const kept = await before.bodies('T')
    const { localStart = 0, maxOffset = 0 } = before.store.queues.existing('T', 0) ?? {}
    assert(localStart > 0 && kept.length === COUNT - localStart)
    await before.store.close()
    for (let index = localStart; index < maxOffset; index++) {
      const image = disk.afterProcessKill()
      const within = index % 20
      const path = `/store/consumequeue/T/0/${offsetName((index - within) * CQ_ENTRY_BYTES)}`
      overwrite(image, path, within * CQ_ENTRY_BYTES, Buffer.alloc(CQ_ENTRY_BYTES))
      const test = opened(image, {})
      assert.deepEqual(await test.bodies('T'), kept, `entry ${index}`)
      await test.store.close()
    }
  })

  it('does not use records of a deleted topic for a new topic of the same name', async () => {
    const { disk } = await stopped()
    const test = opened(disk)
    test.store.deleteTopic('T')
    const { physicalOffset } = await test.send({ topic: 'T', body: 'new 0' })
    await test.send({ topic: 'T', body: 'new 1' })
    await test.store.close()
    for (const isRecordDamaged of [false, true]) {
      const image = disk.afterProcessKill()
      overwrite(image, QUEUE_FILE, 0, Buffer.alloc(CQ_ENTRY_BYTES))
      if (isRecordDamaged) image.corrupt(LOG_FILE, physicalOffset + 4, 0x11)
      const next = opened(image)
      assert.deepEqual(await next.bodies('T'), isRecordDamaged ? ['new 1'] : ['new 0', 'new 1'])
      await next.store.close()
    }
  })
})
