import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FaultyDisk } from '../../base/host/simulated/faulty-disk.ts'
import { TestStore, testHost, testSettings } from '../test-kit/test-store.ts'
import { COPY_STEP_BYTES } from './copy-slices.ts'
import type { LogFollower } from './log-follower.ts'

const topic = 'orders'
const bodies = Array.from({ length: 25 }, (_, index) => String(index).padEnd(300))

/** A log of three files, and its end after each message. */
async function leaderLog(): Promise<{ bytes: Buffer; endOf: (count: number) => number }> {
  const leader = new TestStore()
  const { log } = leader.store
  leader.store.open()
  const ends = [0]
  for (const body of bodies) {
    await leader.send({ topic, body })
    ends.push(log.end)
  }
  const bytes = Buffer.concat(leader.store.followLog().read(0, log.end))
  return { bytes, endOf: (count) => ends[count] ?? assert.fail() }
}

/** Opens the store of a member. */
function memberOf(
  host = testHost(),
  committedEnd = 0,
  settings = {},
): { test: TestStore; follower: LogFollower } {
  const test = new TestStore(host, testSettings({ ...settings, committedEnd }))
  test.store.copyRule = { waits: true, isRevocable: true, stored() {} }
  test.store.refuseLocalAppends()
  test.store.open()
  return { test, follower: test.store.followLog() }
}

describe('the log of a member of a Raft group', () => {
  it('shows messages only when they are confirmed, also across files', async () => {
    const { bytes, endOf } = await leaderLog()
    const { follower, test } = memberOf()
    follower.append(bytes)
    test.store.log.writeSync()
    for (let count = 0; count <= bodies.length; count++) {
      follower.confirm(endOf(count))
      assert.deepEqual(await test.bodies(topic), bodies.slice(0, count))
    }
  })

  it('confirms a large range in steps, whatever the sizes of its records', async () => {
    const settings = { commitLogFileBytes: 100_000 }
    const sent = Array.from({ length: 600 }, (_, index) =>
      `${index}`.padEnd(index % 100 === 50 ? 40_000 : 200),
    )
    const leader = new TestStore(testHost(), testSettings(settings))
    leader.store.open()
    for (const body of sent) leader.append({ topic, body })
    await leader.host.clock.settle()
    const { end } = leader.store.log
    const { follower, test } = memberOf(testHost(), 0, settings)
    follower.append(Buffer.concat(leader.store.followLog().read(0, end)))
    test.store.log.writeSync()
    const counts: number[] = []
    while (!follower.confirm(end, { isDue: () => true })) counts.push(test.store.copied.count)
    assert.ok(counts.every((count, index) => count - (counts[index - 1] ?? 0) <= COPY_STEP_BYTES / 200))
    assert.deepEqual([counts.at(-1), await test.bodies(topic)], [sent.length, sent])
  })

  it('keeps adopted files after a power loss, if a clean stop has left their names unsynced', async () => {
    const { bytes } = await leaderLog()
    const host = testHost()
    const disk = new FaultyDisk({ clock: host.clock })
    const before = memberOf({ ...host, disk })
    before.follower.append(bytes)
    before.test.store.log.writeSync()
    before.follower.abandon()
    await host.clock.advanceUntilSettled(before.test.store.close(), 10_000)
    memberOf({ ...host, disk }).follower.adopt(bytes.length)
    const { test } = memberOf({ ...host, disk: disk.afterPowerLoss('lost', host.random) }, bytes.length)
    assert.deepEqual(await test.bodies(topic), bodies)
  })

  it('does not show messages that were confirmed during a checkpoint, if their commit is lost', async () => {
    const { bytes, endOf } = await leaderLog()
    const host = testHost()
    const disk = new FaultyDisk({ clock: host.clock })
    const before = memberOf({ ...host, disk })
    before.follower.append(bytes)
    before.test.store.log.writeSync()
    before.follower.confirm(endOf(3))
    disk.slowDown(
      ({ kind, path }) => kind === 'datasync' && path.includes('/consumequeue/'),
      async () => void before.follower.confirm(endOf(5)),
    )
    await host.clock.advance(11_000)
    assert.equal(before.test.store.confirmedEnd, endOf(5))
    const { follower, test } = memberOf({ ...host, disk: disk.afterPowerLoss('lost', host.random) }, endOf(3))
    assert.equal(test.store.queues.existing(topic, 0)?.maxOffset, 3)
    follower.adopt(endOf(7))
    follower.confirm(endOf(7))
    assert.deepEqual(await test.bodies(topic), bodies.slice(0, 7))
  })

  it('keeps its unconfirmed end at a start, as far as it is adopted, and does not show it', async () => {
    const { bytes, endOf } = await leaderLog()
    for (const committed of [0, 3, 9, 10, 11]) {
      const before = memberOf()
      before.follower.append(bytes)
      before.test.store.log.writeSync()
      before.follower.confirm(endOf(committed))
      before.follower.abandon()
      await before.test.store.close()
      const { follower, test } = memberOf(before.test.host, endOf(committed))
      follower.adopt(endOf(15))
      assert.deepEqual(await test.bodies(topic), bodies.slice(0, committed))
      assert.ok(Buffer.concat(follower.read(0, endOf(15))).equals(bytes.subarray(0, endOf(15))))
      follower.confirm(endOf(15))
      await test.store.close()
      // without a limit, a start reads all that the files still have
      const plain = new TestStore(test.host)
      plain.store.open()
      assert.deepEqual(await plain.bodies(topic), bodies.slice(0, 15))
    }
  })

  it('begins a sync before it refuses large messages, and keeps room for small ones, also with little memory', () => {
    const host = { ...testHost(), processBytes: 256 * 2 ** 20 }
    const test = new TestStore(host, testSettings({ commitLogFileBytes: 2 ** 26 }))
    const large = { topic, body: Buffer.alloc(3_000_000) }
    test.store.open()
    while (!test.store.log.isSyncDue) test.append(large)
    test.append(large)
    const flood = (): void => {
      for (;;) test.append(large)
    }
    assert.throws(flood, { kind: 'busy', message: /not synced/ })
    test.append({ topic })
  })

  it('refuses large messages while much is not committed, and small ones only later [sweep]', async () => {
    const test = new TestStore(testHost(), testSettings({ committedEnd: 0, commitLogFileBytes: 2 ** 26 }))
    const { store } = test
    store.copyRule = { waits: true, isRevocable: true, stored() {} }
    store.open()
    const fill = (bytes: number): number => {
      const body = Buffer.alloc(bytes)
      const flood = (): void => {
        for (;;) test.append({ topic, body })
      }
      assert.throws(flood, { kind: 'busy', message: /not committed/ })
      return Math.floor(store.log.end / 2 ** 20)
    }
    assert.deepEqual([fill(1_000_000), fill(60_000)], [24, 48])
    await test.host.clock.advance(1000)
    assert.equal(fill(1_000_000), 48)
    store.confirm(store.log.end)
    test.append({ topic, body: Buffer.alloc(1_000_000) })
  })

  it('reports each turn whose messages are written later', async () => {
    const test = new TestStore(testHost(), testSettings({ committedEnd: 0, syncWriteBytesMax: 500 }))
    const { store } = test
    const ends: number[] = []
    store.copyRule = { waits: true, stored() {}, writesLater: () => ends.push(store.log.unwrittenBytes) }
    store.open()
    test.append({ topic, body: 'small' })
    await test.host.clock.settle()
    const { end } = store.log
    test.append({ topic, body: 'large'.repeat(200) })
    await test.host.clock.settle()
    assert.deepEqual(ends, [store.log.end - end])
  })

  it('gives the queue offsets of removed messages to its own, which wait for the group', async () => {
    const { bytes, endOf } = await leaderLog()
    const { follower, test } = memberOf()
    const { store } = test
    follower.append(bytes)
    store.log.writeSync()
    follower.confirm(endOf(2))
    store.log.cutAt(endOf(2))
    follower.lead()
    const offsets: number[] = []
    test.append({ topic, body: 'own' }, ({ queueOffset }) => offsets.push(queueOffset))
    await test.host.clock.advance(60_000)
    assert.deepEqual([offsets, await test.bodies(topic)], [[], bodies.slice(0, 2)])
    store.confirm(store.log.end)
    assert.deepEqual([offsets, await test.bodies(topic)], [[2], [...bodies.slice(0, 2), 'own']])
  })

  it('tells no producer a result when it is abandoned', async () => {
    const { follower, test } = memberOf()
    follower.lead()
    const results: unknown[] = []
    test.append({ topic }, (result) => results.push(result))
    await test.host.clock.settle()
    follower.abandon()
    await test.store.close()
    assert.deepEqual(results, [])
    assert.deepEqual(await memberOf(test.host).test.bodies(topic), [])
  })

  it('refuses to confirm a part of a record', async () => {
    const { bytes, endOf } = await leaderLog()
    const { follower, test } = memberOf()
    follower.append(bytes)
    test.store.log.writeSync()
    assert.throws(() => follower.confirm(endOf(1) - 1), { kind: 'storeUnreadable' })
    assert.equal(test.store.confirmedEnd, 0)
  })
})
