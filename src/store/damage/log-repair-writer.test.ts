import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FaultyDisk } from '../../base/host/simulated/faulty-disk.ts'
import { SeededRandom } from '../../base/host/simulated/seeded-random.ts'
import { SimulatedNetwork } from '../../base/host/simulated/simulated-net.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import type { Disk } from '../../base/host.ts'
import { javaHashCode } from '../../protocol/bytes/java-hash.ts'
import { writeAll } from '../files/file-sequence.ts'
import { RangeSet } from '../files/range-set.ts'
import {
  silentLog,
  TEST_START_MS,
  type TestMessage,
  TestStore,
  testSettings,
} from '../test-kit/test-store.ts'
import type { LogExcerpt } from './log-excerpts.ts'

interface Flip {
  readonly number: number
  /** Position in the record. */
  readonly at: number
  readonly bit: number
}

const COUNT = 12
const TOPIC = 'orders'

function replicaOn(disk: Disk, clock: VirtualClock): TestStore {
  const random = new SeededRandom(1)
  const net = new SimulatedNetwork(clock, random).net('10.0.0.1')
  const host = { clock, disk, net, random, log: silentLog, memoryBytes: 8 * 1024 ** 3 }
  const test = new TestStore(host, testSettings({ commitLogFileBytes: 16 * 1024 }))
  test.store.damage.hasReplicas = () => true
  test.store.open()
  return test
}

/** A copy of a disk that has lost its checksums, and has a flipped bit in its log. */
function flipped(disk: FaultyDisk, at: number, bit: number): FaultyDisk {
  const image = disk.copy()
  const sums = '/store/ternmq/checksums'
  for (const name of image.statSync(sums) ? image.listSync(sums) : []) image.unlinkSync(`${sums}/${name}`)
  const file = image.openSync(`/store/commitlog/${'0'.repeat(20)}`, 'write')
  const byte = Buffer.alloc(1)
  file.readSync(byte, at)
  writeAll(file, Buffer.of(byte.readUInt8() ^ bit), at)
  file.closeSync()
  return image
}

/**
 * A store with messages in two queues, in turns, and a function that opens a damaged copy of it.
 * @param before is called before each message, and returns what is special about it
 */
async function filled(before: (number: number, source: TestStore) => Partial<TestMessage> = () => ({})) {
  const clock = new VirtualClock(TEST_START_MS)
  const disk = new FaultyDisk({ clock })
  const source = replicaOn(disk, clock)
  const starts: number[] = []
  for (let number = 0; number < COUNT; number++) {
    starts.push(source.store.log.end)
    const message = { topic: TOPIC, queueId: number % 2, body: `m${number}`, properties: { TAGS: 'paid' } }
    await source.send({ ...message, ...before(number, source) })
  }
  await clock.advance(1000)
  const damaged = ({ number, at, bit }: Flip): TestStore =>
    replicaOn(flipped(disk, (starts[number] ?? assert.fail()) + at, bit), clock)
  return { clock, source, starts, damaged }
}

/** @param peer returns what another replica has in a range */
async function repair(
  { store: { damage, repairWriter } }: TestStore,
  peer: (own: LogExcerpt) => LogExcerpt,
): Promise<void> {
  for (const core of damage.ranges.flatMap((range) => [...repairWriter.repairUnitsOf(range)])) {
    const patch = (await repairWriter.begin(core)) ?? assert.fail()
    assert(patch.merge(peer(patch.excerpt)))
    await repairWriter.finish(patch)
  }
}

/** What a consumer with a filter for the tag gets from each queue. */
async function consumed(test: TestStore): Promise<string[][]> {
  const filter = { mayMatch: (tagsCode: number) => tagsCode === javaHashCode('paid') }
  const bodies = async (queueId: number) =>
    (await test.records(TOPIC, queueId, 0, filter)).map(({ body }) => body)
  return [await bodies(0), await bodies(1)]
}

it('a replica that rebuilds its index does not wait for the intact rest of a lost record', async () => {
  const { clock, source } = await filled(() => ({ body: 'x'.repeat(780), properties: { KEYS: 'k' } }))
  await clock.advanceUntilSettled(source.store.close(), 10_000)
  const { disk } = source.host
  const file = disk.openSync(`/store/commitlog/${'0'.repeat(20)}`, 'write')
  writeAll(file, Buffer.alloc(96), 4000)
  file.closeSync()
  const copy = replicaOn(disk, clock)
  copy.store.repairWriter.markLost({ from: 0, end: 4096 })
  copy.store.damage.save()
  await clock.advanceUntilSettled(copy.store.close(), 10_000)
  for (const name of disk.listSync('/store/index')) disk.unlinkSync(`/store/index/${name}`)
  const { damage } = replicaOn(disk, clock).store
  assert.deepEqual([damage.blocksMasterRole, damage.waiting.ranges], [false, []])
})

describe('a replica whose newest checksums are lost', () => {
  const flips: Record<string, Flip> = {
    length: { number: 5, at: 3, bit: 4 },
    'magic number': { number: 5, at: 5, bit: 4 },
    'queue id': { number: 5, at: 15, bit: 4 },
    'queue offset': { number: 5, at: 26, bit: 4 },
    body: { number: 5, at: 88, bit: 4 },
    topic: { number: 5, at: 91, bit: 4 },
  }
  for (const [name, flip] of Object.entries(flips))
    it(`repairs a record with a damaged ${name}`, async () => {
      const { clock, damaged, source } = await filled()
      const copy = damaged(flip)
      assert(copy.store.damage.blocksMasterRole)
      await clock.advanceUntilSettled(
        repair(copy, (own) => source.store.excerpts.examine(own)),
        10_000,
      )
      assert(copy.store.damage.isNone)
      const expected = await consumed(source)
      assert.equal(expected.flat().length, COUNT)
      assert.deepEqual(await consumed(copy), expected)
      const [own, other] = [copy, source].map(({ store }) => store.checksums.digest(0, source.store.log.end))
      assert.equal(await own, await other)
    })

  it('keeps the holder of a place that two records claim readable, because either may be intact', async () => {
    for (const number of [4, 5, 10, 11]) {
      const copy = (await filled()).damaged({ number, at: 15, bit: 1 })
      assert(copy.store.damage.isNone, `record ${number}`)
      assert.equal((await copy.bodies(TOPIC, 1 - (number % 2))).length, COUNT / 2)
    }
  })

  it('never disputes an intact record after one flipped bit [sweep]', async () => {
    const { damaged, starts } = await filled()
    let disputedCount = 0
    for (const [number, start] of starts.entries())
      for (const at of [15, 26, 27, 91])
        for (const bit of [1, 2, 4]) {
          const { ranges } = damaged({ number, at, bit }).store.checksums.suspects
          for (const { from, end } of ranges)
            assert.deepEqual([from, end], [start, starts[number + 1] ?? end], `${[number, at, bit]}`)
          disputedCount += ranges.length
        }
    assert(disputedCount > 0)
  })

  it('repairs a record that was given up when a replica returns, also after a restart', async () => {
    const { clock, damaged, source } = await filled()
    const first = damaged({ number: 5, at: 26, bit: 4 })
    first.store.repairWriter.markLost({ from: 0, end: first.store.log.end })
    await clock.advanceUntilSettled(first.store.close(), 10_000)
    const copy = replicaOn(first.host.disk, clock)
    assert(!copy.store.damage.blocksMasterRole)
    assert(!copy.store.excerpts.examine({ from: 0, end: copy.store.log.end }).bad.isEmpty)
    await clock.advanceUntilSettled(
      repair(copy, (own) => source.store.excerpts.examine(own)),
      10_000,
    )
    assert.deepEqual(await copy.bodies(TOPIC, 1), await source.bodies(TOPIC, 1))
  })

  for (const bit of [2, 3, 4, 6])
    for (const laterCount of [0, 1, 3])
      it(`keeps older messages if the first record after the checkpoint claims offset ${6 ^ bit}, before ${laterCount} more`, async () => {
        const { clock, source } = await filled()
        await clock.advance(60_000)
        const paid = { topic: TOPIC, properties: { TAGS: 'paid' } }
        const { physicalOffset: from } = await source.send({ ...paid, body: 'flipped' })
        const { end } = source.store.log
        for (let number = 0; number < laterCount; number++) await source.send({ ...paid, body: `n${number}` })
        await clock.advance(600)
        const copy = replicaOn(flipped(source.host.disk as FaultyDisk, from + 27, bit), clock)
        assert.deepEqual(copy.store.checksums.suspects.ranges, [{ from, end }])
        await clock.advanceUntilSettled(
          repair(copy, (own) => source.store.excerpts.examine(own)),
          10_000,
        )
        assert.deepEqual(await consumed(copy), await consumed(source))
      })

  const surroundings: Record<string, Parameters<typeof filled>[0]> = {
    'between batches': () => ({ count: 100 }),
    'in the block of a deleted topic with the same name': (number, { store }) => {
      if (number === 4) store.deleteTopic(TOPIC)
      return {}
    },
  }
  for (const [name, before] of Object.entries(surroundings))
    for (const number of [6, 11])
      it(`repairs record ${number} ${name}`, async () => {
        const { clock, damaged, source } = await filled(before)
        const copy = damaged({ number, at: 22, bit: 1 })
        assert(copy.store.damage.blocksMasterRole)
        await clock.advanceUntilSettled(
          repair(copy, (own) => source.store.excerpts.examine(own)),
          10_000,
        )
        const expected = await consumed(source)
        assert(expected.flat().includes(`m${number}`))
        assert.deepEqual(await consumed(copy), expected)
      })

  const shared: Record<string, Flip> = {
    'that of an intact message': { number: 6, at: 27, bit: 2 },
    'far ahead': { number: 6, at: 22, bit: 1 },
  }
  for (const [name, flip] of Object.entries(shared))
    it(`skips a record whose offset is ${name} on all replicas`, async () => {
      const { clock, damaged } = await filled()
      const copy = damaged(flip)
      assert(copy.store.damage.blocksMasterRole)
      await clock.advanceUntilSettled(
        repair(copy, (own) => ({ ...own, bad: new RangeSet() })),
        10_000,
      )
      assert(copy.store.damage.isNone)
      assert.equal(copy.store.queues.existing(TOPIC, 0)?.maxOffset, COUNT / 2)
      assert.deepEqual(
        (await copy.bodies(TOPIC)).filter((body) => body !== 'm6'),
        ['m0', 'm2', 'm4', 'm8', 'm10'],
      )
    })
})
