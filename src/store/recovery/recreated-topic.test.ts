import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { readFile } from '../../base/atomic-file.ts'
import { FaultyDisk } from '../../base/host/simulated/faulty-disk.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { writeAll } from '../files/file-sequence.ts'
import { TEST_START_MS, TestStore, testHost, testSettings } from '../test-kit/test-store.ts'

const LOG_FILE = `/store/commitlog/${'0'.repeat(20)}`

function opened(disk: FaultyDisk, clock: VirtualClock): TestStore {
  const test = new TestStore(testHost(disk, clock), testSettings())
  test.store.open()
  return test
}

describe('a copy that was killed before it learned that a topic was created again', () => {
  for (const bodies of [['new 0'], ['new 0', 'new 1', 'new 2']])
    it(`has only the ${bodies.length} new messages`, async () => {
      const clock = new VirtualClock(TEST_START_MS)
      const disk = new FaultyDisk({ clock })
      const master = opened(disk, clock)
      for (let number = 0; number < 8; number++) await master.send({ topic: 'T', body: `old ${number}` })
      await clock.advance(60_000)
      const slaveDisk = new FaultyDisk({ clock })
      const written = readFile(disk, LOG_FILE)?.subarray(0, master.store.log.end) ?? assert.fail()
      opened(slaveDisk, clock).store.copyLog().append(written)
      await clock.advance(60_000)
      const copy = slaveDisk.copy()
      assert.equal((await opened(copy.copy(), clock).bodies('T')).length, 8)
      master.store.deleteTopic('T')
      for (const body of bodies) await master.send({ topic: 'T', body })
      await clock.advance(600)
      writeAll(copy.openSync(LOG_FILE, 'write'), readFile(disk, LOG_FILE) ?? assert.fail(), 0)
      const first = opened(copy, clock)
      assert.deepEqual(await first.bodies('T'), bodies)
      await clock.advanceUntilSettled(first.store.close(), 10_000)
      assert.deepEqual(await opened(copy, clock).bodies('T'), bodies)
    })
})

describe('the broker that wrote a record whose offset a flipped bit has made 0', () => {
  it('keeps the older messages of the queue, also after the next start', async () => {
    const clock = new VirtualClock(TEST_START_MS)
    const disk = new FaultyDisk({ clock })
    const master = opened(disk, clock)
    const bodies = Array.from({ length: 8 }, (_, number) => `old ${number}`)
    for (const body of bodies) await master.send({ topic: 'T', body })
    await clock.advance(60_000)
    const crashed = disk.copy()
    const { physicalOffset } = await master.send({ topic: 'T', body: 'flipped' })
    await clock.advance(600)
    const log = readFile(disk, LOG_FILE) ?? assert.fail()
    log.writeUInt8(0, physicalOffset + 27)
    writeAll(crashed.openSync(LOG_FILE, 'write'), log, 0)
    const first = opened(crashed, clock)
    assert.deepEqual(await first.bodies('T'), bodies)
    await clock.advanceUntilSettled(first.store.close(), 10_000)
    assert.deepEqual(await opened(crashed, clock).bodies('T'), bodies)
  })
})

describe('a replica that has given up a deletion, and starts without replicas next', () => {
  it('rebuilds the queues, once', async () => {
    const clock = new VirtualClock(TEST_START_MS)
    const disk = new FaultyDisk({ clock })
    const replica = opened(disk, clock)
    for (const body of ['one', 'two']) await replica.send({ topic: 'T', body })
    replica.store.deleteTopic('T')
    replica.store.damage.hasReplicas = () => true
    replica.store.deletions.correct(new Map(), 0)
    await clock.advanceUntilSettled(replica.store.close(), 10_000)
    for (const isRebuilt of [true, false]) {
      const alone = opened(disk, clock)
      assert.deepEqual(await alone.bodies('T'), ['one', 'two'])
      assert.equal(alone.store.recovery?.wereQueuesRebuilt, isRebuilt)
      await clock.advanceUntilSettled(alone.store.close(), 10_000)
    }
  })
})

describe('a replica whose master has forgotten two deletions of a topic, and never got 8 later ones', () => {
  it('returns to the second one, also after a start', async () => {
    const clock = new VirtualClock(TEST_START_MS)
    const disk = new FaultyDisk({ clock })
    const before = opened(disk, clock)
    const deleteOne = async () => {
      await before.send({ topic: 'T', body: 'deleted' })
      before.store.deleteTopic('T')
      return before.store.log.end
    }
    await deleteOne()
    const forgotten = await deleteOne()
    for (let count = 0; count < 8; count++) await deleteOne()
    await clock.advanceUntilSettled(before.store.close(), 10_000)
    const { store } = opened(disk, clock)
    store.deletions.correct(new Map(), forgotten + 1)
    assert.equal(store.deletions.all.get('T'), forgotten)
  })
})
