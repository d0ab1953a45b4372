import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FaultyDisk } from '../../base/host/simulated/faulty-disk.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { AwaitsRepair } from '../commit-log/log-damage.ts'
import { CQ_ENTRY_BYTES } from '../consume-queue/queue-entry.ts'
import { writeAll } from '../files/file-sequence.ts'
import { TEST_START_MS, TestStore, testHost, testSettings } from '../test-kit/test-store.ts'

const QUEUE_FILE = `/store/consumequeue/T/0/${'0'.repeat(20)}`
const LOG_FILE = `/store/commitlog/${'0'.repeat(20)}`
const DAMAGED = 3
const LOADS_MAX = 1000
const BODIES = Array.from({ length: 60 }, (_, number) => `${number}`.padEnd(10_000, '.'))

interface Case {
  readonly commitLogFileBytes: number
  readonly isRestarted: boolean
}

/** Reads all messages. A read that loads for ever would keep the process busy, so it fails instead. */
function bodiesOf(test: TestStore): Promise<string[]> {
  const { reader } = test.store
  const load = reader.load.bind(reader)
  let count = 0
  reader.load = () => (++count > LOADS_MAX ? assert.fail('the read does not advance') : load())
  return test.bodies('T')
}

/** A store with these messages on its disk. */
async function written(commitLogFileBytes: number, bodies = BODIES) {
  const clock = new VirtualClock(TEST_START_MS)
  const disk = new FaultyDisk({ clock })
  const opened = (): TestStore => {
    const test = new TestStore(testHost(disk, clock), testSettings({ commitLogFileBytes }))
    test.store.open()
    return test
  }
  const writer = opened()
  for (const body of bodies) await writer.send({ topic: 'T', body })
  await clock.advance(60_000)
  return { clock, disk, opened, writer }
}

function setSize(disk: FaultyDisk, bytes: number): void {
  const size = Buffer.alloc(4)
  size.writeInt32BE(bytes)
  writeAll(disk.openSync(QUEUE_FILE, 'write'), size, DAMAGED * CQ_ENTRY_BYTES + 8)
}

async function flippedAndRead(bit: number, { commitLogFileBytes, isRestarted }: Case): Promise<string[]> {
  const { clock, disk, opened, writer } = await written(commitLogFileBytes)
  const { bytes } = writer.store.queues.existing('T', 0)?.logEntry(DAMAGED) ?? assert.fail()
  if (isRestarted) await clock.advanceUntilSettled(writer.store.close(), 10_000)
  setSize(disk, bytes ^ (1 << bit))
  return bodiesOf(isRestarted ? opened() : writer)
}

describe('a queue entry whose size has a flipped bit', () => {
  for (const [where, each] of Object.entries<Case>({
    'in a file smaller than a block': { commitLogFileBytes: 16_384, isRestarted: true },
    'in a file of several blocks': { commitLogFileBytes: 262_144, isRestarted: true },
    'in memory': { commitLogFileBytes: 262_144, isRestarted: false },
  }))
    it(`is repaired if its record is ${where}`, async () => {
      for (const bit of [0, 13, 14, 16, 17, 18, 19, 31])
        assert.deepEqual(await flippedAndRead(bit, each), BODIES, `bit ${bit}`)
    })

  it('is repaired if it then reaches into a part of the log that all replicas have lost', async () => {
    const { clock, disk, opened, writer } = await written(262_144)
    const { bytes, physicalOffset } = writer.store.queues.existing('T', 0)?.logEntry(DAMAGED) ?? assert.fail()
    await clock.advanceUntilSettled(writer.store.close(), 10_000)
    const next = { from: physicalOffset + bytes, end: physicalOffset + 2 * bytes }
    writeAll(disk.openSync(LOG_FILE, 'write'), Buffer.alloc(bytes), next.from)
    setSize(disk, bytes + 4096)
    const test = opened()
    const { damage, repairWriter } = test.store
    damage.hasReplicas = () => true
    damage.onWaiting = () => {
      for (const range of [...damage.waiting.ranges]) repairWriter.markLost(range)
    }
    damage.add(next)
    assert.deepEqual(
      await bodiesOf(test),
      BODIES.filter((_, number) => number !== DAMAGED + 1),
    )
  })
})

describe('a file that is shortened while the store runs', () => {
  async function shortenedAndRead(bodies: string[], path: string, bytes: number): Promise<string[]> {
    const { clock, disk, opened, writer } = await written(2_097_152, bodies)
    await clock.advanceUntilSettled(writer.store.close(), 10_000)
    const test = opened()
    disk.openSync(path, 'write').truncateSync(bytes)
    const read = await bodiesOf(test)
    await clock.advanceUntilSettled(test.store.close(), 10_000)
    assert.deepEqual(await bodiesOf(opened()), read, 'after a restart')
    return read
  }

  for (const [bytes, count, inFile] of [
    [10_000, 220, 207],
    [200_000, 12, 10],
  ] as const)
    it(`loses only the messages of ${bytes} bytes that the log lacks, also more than the cache holds [sweep]`, async () => {
      const bodies = Array.from({ length: count }, (_, number) => `${number}`.padEnd(bytes, '.'))
      const read = await shortenedAndRead(bodies, LOG_FILE, bytes * 1.5)
      assert.deepEqual(read, [bodies[0], ...bodies.slice(inFile)])
    })

  it('lets a search by position wait for the replicas', async () => {
    const { clock, disk, opened, writer } = await written(262_144)
    const { physicalOffset } = writer.store.queues.existing('T', 0)?.logEntry(DAMAGED) ?? assert.fail()
    await clock.advanceUntilSettled(writer.store.close(), 10_000)
    const { store } = opened()
    store.damage.hasReplicas = () => true
    disk.openSync(LOG_FILE, 'write').truncateSync(8192)
    assert.throws(() => store.recordAt(physicalOffset), AwaitsRepair)
  })

  it('loses nothing if it has the entries of a queue', async () => {
    assert.deepEqual(await shortenedAndRead(BODIES, QUEUE_FILE, 70), BODIES)
  })
})
