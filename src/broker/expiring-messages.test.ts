import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FaultyDisk } from '../base/host/simulated/faulty-disk.ts'
import { VirtualClock } from '../base/host/simulated/virtual-clock.ts'
import { ConsumeProgress } from '../modules/rocketmq/model/admin/consume-progress.ts'
import { rocketmqModel } from '../modules/rocketmq/model/rocketmq-model.ts'
import { ModuleFixture } from '../modules/test-kit/module-fixture.ts'
import { MessageSysFlag } from '../protocol/message/sys-flag.ts'
import { silentLog, TEST_START_MS, testHost, testSettings } from '../store/test-kit/test-store.ts'

const MINUTE_MS = 60_000
type Retention = ReturnType<typeof retentionOf>

function retentionOf(minutes: number) {
  return { ...testSettings().retention, deleteWhen: [], fileReservedHours: minutes / 60 }
}

function open(disk: FaultyDisk, clock: VirtualClock, retention: Retention): ModuleFixture {
  const store = { commitLogFileBytes: 1024 * 1024, delayLevels: '1s 5m', retention }
  return ModuleFixture.open({ host: testHost(disk, clock), store })
}

/** Fills more than one log file. */
async function fill(test: ModuleFixture): Promise<void> {
  for (let i = 0; i < 3; i++) await test.send({ topic: 'others', body: Buffer.alloc(500_000) })
}

/** Deletes expired files until none is left that can be deleted. */
async function deleteAll(test: ModuleFixture): Promise<void> {
  for (let run = 0; run < 4; run++) {
    const deleting = test.broker.store.deleteExpired()
    await test.clock.advance(11_000)
    await deleting
  }
}

/** A broker whose log has several files; the first one has waiting messages. */
async function waiting(minutes: number) {
  const retention = retentionOf(minutes)
  const clock = new VirtualClock(TEST_START_MS)
  const disk = new FaultyDisk({ clock })
  const test = open(disk, clock, retention)
  test.topic('orders', 1)
  test.topic('others', 1)
  for (const [body, minute] of [
    ['in 5 min', 5],
    ['in 40 min', 40],
    ['recalled', 40],
  ] as const)
    test.put({
      topic: 'orders',
      body,
      properties: { TIMER_DELIVER_MS: String(TEST_START_MS + minute * MINUTE_MS), UNIQ_KEY: body },
    })
  await fill(test)
  const properties = {
    TIMER_DELIVER_MS: String(TEST_START_MS + 40 * MINUTE_MS),
    TIMER_DEL_UNIQKEY: 'orders_recalled',
  }
  test.put({ topic: 'orders', body: 'recall', properties })
  await fill(test)
  await test.clock.advance(11_000)
  return { test, disk, retention }
}

describe('messages that wait while their log files expire', () => {
  for (const isKilled of [false, true])
    it(`are stored again after fileReservedTime was lowered${isKilled ? ', also with a kill in between' : ''}`, async () => {
      const { test, disk, retention } = await waiting(72)
      await test.clock.advance(4 * MINUTE_MS)
      retention.fileReservedHours = 3 / 60
      await deleteAll(test)
      assert.equal(test.broker.store.log.minOffset, 2 * 1024 * 1024)
      const next = isKilled
        ? open(disk.afterProcessKill(), new VirtualClock(test.clock.nowMs()), retention)
        : test
      await next.clock.advance(2 * MINUTE_MS)
      assert.deepEqual(await next.bodies('orders'), ['in 5 min'])
      assert.equal(next.broker.timers.counts().total, 1)
      await next.clock.advance(35 * MINUTE_MS)
      assert.deepEqual(await next.bodies('orders'), ['in 5 min', 'in 40 min'])
      assert.equal(next.broker.counters.skipped, 0)
      await next.close()
    })

  it('keep their files if there is no retention time [sweep]', async () => {
    const { test } = await waiting(0)
    await deleteAll(test)
    assert.equal(test.broker.store.log.minOffset, 0)
    await test.clock.advance(41 * MINUTE_MS)
    assert.deepEqual(await test.bodies('orders'), ['in 5 min', 'in 40 min'])
    await deleteAll(test)
    assert(test.broker.store.log.minOffset > 0)
    await test.close()
  })

  it('keep their files if they belong to an open transaction', async () => {
    const clock = new VirtualClock(TEST_START_MS)
    const test = open(new FaultyDisk({ clock }), clock, retentionOf(0))
    test.topic('orders', 1)
    test.topic('others', 1)
    const properties = { TRAN_MSG: 'true', PGROUP: 'p', UNIQ_KEY: 'id' }
    await test.send({ topic: 'orders', sysFlag: MessageSysFlag.TRANSACTION_PREPARED, properties })
    await fill(test)
    await deleteAll(test)
    assert.deepEqual(
      [test.broker.feature(rocketmqModel).transactions.count, test.broker.store.log.minOffset],
      [1, 0],
    )
    await test.close()
  })

  it('keep their files if they have a delay level', async () => {
    const clock = new VirtualClock(TEST_START_MS)
    const test = open(new FaultyDisk({ clock }), clock, retentionOf(1))
    test.topic('orders', 1)
    test.topic('others', 1)
    await test.send({ topic: 'orders', body: 'in 5 min', properties: { DELAY: '2' } })
    await fill(test)
    await test.clock.advance(1.5 * MINUTE_MS)
    await deleteAll(test)
    assert.equal(test.broker.store.log.minOffset, 0)
    await test.clock.advance(4 * MINUTE_MS)
    assert.deepEqual(await test.bodies('orders'), ['in 5 min'])
    await deleteAll(test)
    assert(test.broker.store.log.minOffset > 0)
    await test.close()
  })
})

describe('unread messages that expire', () => {
  it('are logged once for each group that has missed some, and are no lag', async () => {
    const clock = new VirtualClock(TEST_START_MS)
    const warned: object[] = []
    const warn = (fields: object, text: string): unknown => text.startsWith('unread') && warned.push(fields)
    const host = testHost(new FaultyDisk({ clock }), clock, { ...silentLog, warn })
    const test = ModuleFixture.open({
      host,
      store: { commitLogFileBytes: 1024 * 1024, retention: retentionOf(1) },
    })
    test.topic('orders', 1)
    test.topic('others', 1)
    const expire = async (): Promise<void> => {
      await fill(test)
      await clock.advance(2 * MINUTE_MS)
      await deleteAll(test)
    }
    for (let i = 0; i < 5; i++) await test.send({ topic: 'orders', body: 'old' })
    for (const group of ['slow', 'fast']) test.broker.groups.getOrCreate(group)
    for (const group of ['slow', 'deleted']) test.broker.offsets.of(group, 'orders').commit(0, 2)
    test.broker.offsets.of('fast', 'orders').commit(0, 5)
    await expire()
    const before = test.broker.store.log.minOffset
    await expire()
    assert(test.broker.store.log.minOffset > before)
    assert.deepEqual(warned, [{ group: 'slow', topic: 'orders', messages: 3 }])
    await test.send({ topic: 'orders', body: 'new' })
    const { offsetTable } = await new ConsumeProgress(test.broker).ofGroup('slow', [], 'orders')
    assert.deepEqual(
      [...offsetTable.values()].map((each) => each.brokerOffset - each.consumerOffset),
      [1],
    )
  })
})
