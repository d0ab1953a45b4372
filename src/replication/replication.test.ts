import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { DiskOp } from '../base/host/simulated/disk-faults.ts'
import { FaultyDisk } from '../base/host/simulated/faulty-disk.ts'
import { RecordMagic } from '../protocol/message/record-draft.ts'
import { imageOf } from '../store/test-kit/test-crash.ts'
import type { TestStore } from '../store/test-kit/test-store.ts'
import { Epochs } from './epochs.ts'
import { logBytes, TestGroup } from './test-kit/test-group.ts'

async function fill(test: TestStore, count: number, text = 'm'): Promise<void> {
  for (let i = 0; i < count; i++) await test.send({ topic: 'orders', queueId: i % 3, body: `${text}${i}` })
}

function assertSame(one: TestStore, other: TestStore): void {
  assert.equal(other.store.log.end, one.store.log.end)
  assert.ok(logBytes(one).equals(logBytes(other)), 'the logs differ')
}

/** Ends the file of the log, as before a message that does not fit. */
async function endFile({ host, store }: TestStore): Promise<void> {
  const { end, files } = store.log
  const left = files.startOf(end) + files.fileBytes - end
  const rest = Buffer.alloc(left)
  rest.writeInt32BE(left, 0)
  rest.writeInt32BE(RecordMagic.BLANK, 4)
  store.copyLog().append(rest)
  await host.clock.settle()
}

describe('a slave', () => {
  for (const isTernmq of [true, false]) {
    const kind = isTernmq ? 'TernMQ' : "RocketMQ's protocol"
    it(`copies the whole log and continues with new messages (${kind})`, async () => {
      const group = new TestGroup()
      const { test } = await group.master()
      await fill(test, 60)
      const { slave, test: copy } = group.slave(1, { isTernmq })
      await group.clock.advance(3000)
      assertSame(test, copy)
      await fill(test, 60, 'n')
      await group.clock.advance(1000)
      assertSame(test, copy)
      assert.equal(slave.status, 'copying')
      for (const queueId of [0, 1, 2])
        assert.deepEqual(await copy.bodies('orders', queueId), await test.bodies('orders', queueId))
    })

    it(`continues after a lost connection and after a restart (${kind})`, async () => {
      const group = new TestGroup()
      const { test } = await group.master()
      const { slave, test: copy, disk } = group.slave(1, { isTernmq })
      await fill(test, 20)
      group.network.reset('10.0.0.1', '10.0.0.2')
      await fill(test, 20)
      await group.clock.advance(5000)
      assertSame(test, copy)
      slave.stop()
      await group.close(copy)
      await fill(test, 30)
      const again = group.slave(1, { isTernmq, disk })
      await group.clock.advance(5000)
      assertSame(test, again.test)
    })

    it(`copies again what it could not write, also when nothing new arrives (${kind})`, async () => {
      const group = new TestGroup()
      const { test } = await group.master()
      const disk = new FaultyDisk({ clock: group.clock })
      const { test: copy } = group.slave(1, { isTernmq, disk })
      await fill(test, 5)
      await group.clock.advance(2000)
      let failures = 1
      disk.fail(({ kind, path }) => kind === 'write' && path.includes('/commitlog/') && failures-- > 0, 'EIO')
      await fill(test, 1)
      await group.clock.advance(10_000)
      assertSame(test, copy)
    })

    it(`refuses to continue a log that has diverged, even if the master's is longer (${kind})`, async () => {
      const group = new TestGroup()
      const { test, disk: masterDisk, master } = await group.master()
      const { slave, test: copy, disk } = group.slave(1, { isTernmq })
      await fill(test, 10)
      await group.clock.advance(3000)
      slave.stop()
      await group.close(copy)
      const alone = group.alone(disk)
      await fill(alone, 3, 'only here ')
      await group.close(alone)
      await fill(test, 20)
      await master.stop()
      await group.close(test)
      await group.master({}, masterDisk)
      const { slave: again, test: copyAgain } = group.slave(1, { isTernmq, disk })
      const end = copyAgain.store.log.end
      await group.clock.advance(10_000)
      assert.equal(again.status, 'refused')
      assert.equal(again.refusal?.isDiverged, true)
      assert.match(again.refusal?.reason ?? '', /ternmq broker rebuild 10\.0\.0\.\d+:10911/)
      assert.equal(copyAgain.store.log.end, end)
    })
  }

  for (const isTernmq of [true, false])
    it(`is refused if it has ended a file where the master has a message (${isTernmq ? 'TernMQ' : "RocketMQ's protocol"})`, async () => {
      const group = new TestGroup()
      const { test, disk: masterDisk, master } = await group.master()
      const { slave, test: copy, disk } = group.slave(1, { isTernmq })
      await fill(test, 10)
      await group.clock.advance(3000)
      slave.stop()
      await group.close(copy)
      const alone = group.alone(disk)
      await endFile(alone)
      await group.close(alone)
      new Epochs(disk, '/store').replace([])
      await fill(test, 40)
      await master.stop()
      await group.close(test)
      await group.master({}, masterDisk)
      const { slave: again } = group.slave(1, { isTernmq, disk })
      await group.clock.advance(5000)
      assert.deepEqual([again.status, again.refusal?.isDiverged], ['refused', true])
    })

  it('continues if both logs have ended a file at the same message', async () => {
    const group = new TestGroup()
    const { test } = await group.master()
    const { slave, test: copy, disk } = group.slave()
    await fill(test, 10)
    await group.clock.advance(3000)
    slave.stop()
    await group.close(copy)
    const alone = group.alone(disk)
    await endFile(alone)
    await group.close(alone)
    new Epochs(disk, '/store').begin(copy.store.log.end, 'other')
    await test.send({ topic: 'orders', body: 'x'.repeat(3050) })
    const { test: again } = group.slave(1, { disk })
    await group.clock.advance(5000)
    assertSame(test, again)
  })

  for (const isTernmq of [true, false])
    it(`copies the whole log although a former master, whose log began later, sent nothing (${isTernmq ? 'TernMQ' : "RocketMQ's protocol"})`, async () => {
      const group = new TestGroup()
      const { test } = await group.master()
      await fill(test, 5)
      const { test: copy } = group.slave(1, { isTernmq })
      copy.store.beginAt(2 * 4096)
      await group.clock.advance(3000)
      assertSame(test, copy)
      assert.equal(copy.store.confirmedEnd, test.store.confirmedEnd)
    })

  it('of RocketMQ is refused if it has more than this master can have sent', async () => {
    const group = new TestGroup()
    const { test, master } = await group.master()
    const { slave, test: copy, disk } = group.slave(1, { isTernmq: false })
    await fill(test, 10)
    await group.clock.advance(3000)
    slave.stop()
    await group.close(copy)
    const alone = group.alone(disk)
    await fill(alone, 3, 'only here ')
    await group.close(alone)
    await fill(test, 20)
    group.slave(1, { isTernmq: false, disk })
    await group.clock.advance(3000)
    assert.deepEqual(
      master.refused.map(({ isDiverged }) => isDiverged),
      [true],
    )
    assert.deepEqual(master.slaves, [])
  })

  for (const isTernmq of [true, false])
    it(`learns where queues without messages continue, ${isTernmq ? 'when it begins' : 'if it began without that'}`, async () => {
      const group = new TestGroup()
      const { test } = await group.master()
      for (let i = 0; i < 7; i++) await test.send({ topic: 'quiet' })
      await fill(test, 100)
      await group.clock.advance(60_000)
      await test.store.log.files.deleteFirst()
      // so the master lets a slave with RocketMQ's protocol begin there
      const earlier = group.slave(2)
      await group.clock.advance(3000)
      earlier.slave.stop()
      await group.clock.advance(1000)
      let copy = group.slave(1, { isTernmq, logStart: test.store.log.minOffset })
      const restart = async (): Promise<void> => {
        await group.clock.advance(3000)
        copy.slave.stop()
        await group.close(copy.test)
      }
      if (!isTernmq) {
        await restart()
        copy = group.slave(1, { disk: copy.disk })
      }
      await restart()
      const promoted = group.alone(copy.disk)
      assert.equal((await promoted.send({ topic: 'quiet', body: 'next' })).queueOffset, 7)
      assert.deepEqual(await promoted.bodies('quiet'), ['next'])
      assert.deepEqual(await promoted.bodies('orders'), await test.bodies('orders'))
    })

  it('is refused with another secret', async () => {
    const group = new TestGroup()
    const { master } = await group.master()
    const { slave } = group.slave(1, { secret: 'other' })
    await group.clock.advance(3000)
    assert.equal(slave.status, 'refused')
    assert.match(slave.refusal?.reason ?? '', /haSecret of the master differs/)
    assert.deepEqual(master.slaves, [])
  })
})

describe('a master that waits for a slave', () => {
  it('confirms a message when the slave has it', async () => {
    const group = new TestGroup()
    const { test } = await group.master({ copiesNeeded: 2 })
    const { test: copy } = group.slave()
    await group.clock.advance(2000)
    const { outcome } = await test.send({ topic: 'orders' })
    assert.equal(outcome, 'stored')
    assertSame(test, copy)
  })

  it('tells the producer after slaveTimeout that no slave has the message, and lets consumers read it', async () => {
    const group = new TestGroup()
    const { test } = await group.master({ copiesNeeded: 2 })
    const beganMs = group.clock.monoMs()
    const { outcome } = await test.send({ topic: 'orders' })
    assert.equal(outcome, 'replicaTimeout')
    assert.equal(group.clock.monoMs() - beganMs, 3000)
    assert.deepEqual(await test.bodies('orders'), ['body'])
  })

  it('counts a slave once that connects again before its former connection is closed [sweep]', async () => {
    const group = new TestGroup()
    const { test } = await group.master({ copiesNeeded: 3, slaveTimeoutMs: 20_000 })
    const { test: copy, disk } = group.slave()
    await group.clock.advance(2000)
    const outcomes: string[] = []
    test.append({ topic: 'orders' }, ({ outcome }) => outcomes.push(outcome))
    await group.clock.advance(1000)
    await group.close(copy)
    group.slave(1, { disk })
    await group.clock.advance(30_000)
    assert.deepEqual(outcomes, ['replicaTimeout'])
  })

  it('does not count messages that are not on the disk of the slave when it connects again', async () => {
    const group = new TestGroup()
    const { test } = await group.master({ copiesNeeded: 2 })
    const disk = new FaultyDisk({ clock: group.clock })
    group.slave(1, { disk, flushDiskType: 'SYNC_FLUSH' })
    await group.clock.advance(2000)
    const isSync = ({ kind, path }: DiskOp) => kind === 'datasync' && path.includes('/commitlog/')
    disk.delay(isSync, () => new Promise(() => undefined))
    const sent = test.send({ topic: 'orders' })
    group.clock.after(500, () => group.network.reset('10.0.0.1', '10.0.0.2'))
    assert.equal((await sent).outcome, 'replicaTimeout')
  })

  it('does not wait for messages with WAIT=false', async () => {
    const group = new TestGroup()
    const { test } = await group.master({ copiesNeeded: 2 })
    const beganMs = group.clock.monoMs()
    const { outcome } = await test.send({ topic: 'orders', waitsForDisk: false })
    assert.equal(outcome, 'stored')
    assert.equal(group.clock.monoMs(), beganMs)
  })
})

describe('a slave that knows where the log begins, but has no byte of it', () => {
  for (const hasExpired of [false, true])
    for (const isKilled of [false, true])
      it(`starts again after a ${isKilled ? 'kill' : 'stop'}${hasExpired ? ', with the ends of expired queues' : ''}`, async () => {
        const group = new TestGroup()
        const { test } = await group.master()
        await fill(test, 3)
        while (test.store.log.end < 3 * 4096) await test.send({ topic: 'other', body: 'x'.repeat(1000) })
        await group.clock.advance(11_000)
        await test.store.log.files.deleteFirst()
        const { minOffset } = test.store.log
        assert.ok(minOffset > 0)
        const first = new FaultyDisk({ clock: group.clock })
        const early = group.alone(first)
        early.store.beginAt(minOffset)
        if (hasExpired) await early.store.expiredQueues.applyEnds(await test.store.expiredQueues.encode())
        await group.clock.advance(11_000)
        if (!isKilled) await group.close(early)
        first.crash()
        const { test: copy } = group.slave(1, { disk: imageOf(first, 'kill') })
        await group.clock.advance(3000)
        assertSame(test, copy)
        assert.equal(copy.store.queues.existing('orders', 0)?.maxOffset, 1)
        await fill(test, 3)
        await group.clock.advance(3000)
        assert.equal(copy.store.queues.existing('orders', 0)?.localStart, 1)
        assert.equal(copy.store.queues.existing('orders', 0)?.maxOffset, 2)
      })
})
