import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FaultyDisk } from '../../base/host/simulated/faulty-disk.ts'
import { SeededRandom } from '../../base/host/simulated/seeded-random.ts'
import { SimulatedNetwork } from '../../base/host/simulated/simulated-net.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { writeAll } from '../files/file-sequence.ts'
import { silentLog, TEST_START_MS, TestStore, testSettings } from '../test-kit/test-store.ts'

const COUNT = 12
const TOPIC = 'orders'

function replicaOn(disk: FaultyDisk, clock: VirtualClock): TestStore {
  const random = new SeededRandom(1)
  const net = new SimulatedNetwork(clock, random).net('10.0.0.1')
  const host = { clock, disk, net, random, log: silentLog, memoryBytes: 8 * 1024 ** 3 }
  const test = new TestStore(host, testSettings({ commitLogFileBytes: 16 * 1024 }))
  test.store.damage.hasReplicas = () => true
  test.store.open()
  return test
}

/** A store with messages, and a copy of it that has lost its checksums and then a bit of one record. */
async function pair(index: number, placeIn: (record: Buffer) => number) {
  const clock = new VirtualClock(TEST_START_MS)
  const disk = new FaultyDisk({ clock })
  const source = replicaOn(disk, clock)
  for (let number = 0; number < COUNT; number++)
    await source.send({ topic: TOPIC, body: `m${number}`, properties: { TAGS: 'paid' } })
  await clock.advance(1000)
  const queue = source.store.queues.existing(TOPIC, 0) ?? assert.fail()
  const record = source.store.recordOf(queue, index) ?? assert.fail()
  const at = placeIn(record)
  const image = disk.copy()
  const sums = '/store/ternmq/checksums'
  for (const name of image.statSync(sums) ? image.listSync(sums) : []) image.unlinkSync(`${sums}/${name}`)
  const file = image.openSync(`/store/commitlog/${'0'.repeat(20)}`, 'write')
  writeAll(file, Buffer.of(record.readUInt8(at) ^ 4), (queue.logEntry(index)?.physicalOffset ?? 0) + at)
  file.closeSync()
  return { clock, source, copy: replicaOn(image, clock) }
}

async function repair({ store: { damage, mender } }: TestStore, source: TestStore): Promise<void> {
  for (const core of damage.ranges.flatMap((range) => [...mender.coresOf(range)])) {
    const patch = (await mender.begin(core)) ?? assert.fail()
    assert(patch.take(source.store.excerpts.examine(patch.excerpt)))
    await mender.finish(patch)
  }
}

function entriesOf({ store }: TestStore): unknown[] {
  const queue = store.queues.existing(TOPIC, 0) ?? assert.fail()
  return Array.from({ length: queue.maxOffset }, (_, offset) => queue.logEntry(offset))
}

describe('a replica whose newest checksums are lost', () => {
  const places: Record<string, (record: Buffer) => number> = {
    length: () => 3,
    'magic number': () => 5,
    'queue id': () => 15,
    'queue offset': () => 26,
    topic: (record) => record.indexOf(TOPIC),
    body: (record) => record.indexOf('m5'),
  }
  for (const [name, placeIn] of Object.entries(places))
    it(`gets a record with a damaged ${name} from another one, with its tag`, async () => {
      const { clock, copy, source } = await pair(5, placeIn)
      assert(copy.store.damage.holdsMaster)
      await clock.advanceUntilSettled(repair(copy, source), 10_000)
      assert(copy.store.damage.isNone)
      assert.deepEqual(await copy.bodies(TOPIC), await source.bodies(TOPIC))
      assert.deepEqual(entriesOf(copy), entriesOf(source))
      const [own, other] = [copy, source].map(({ store }) => store.checksums.digest(0, source.store.log.end))
      assert.equal(await own, await other)
    })
})
