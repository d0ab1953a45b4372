import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FaultyDisk } from '../../../base/host/simulated/faulty-disk.ts'
import { VirtualClock } from '../../../base/host/simulated/virtual-clock.ts'
import { runToEnd } from '../../../base/steps.ts'
import { ConsumeProgress } from '../../../modules/rocketmq/model/admin/consume-progress.ts'
import { OffsetReset, type ResetRequest } from '../../../modules/rocketmq/model/admin/offset-reset.ts'
import { ModuleFixture } from '../../../modules/test-kit/module-fixture.ts'
import { TEST_START_MS, testHost } from '../../../store/test-kit/test-store.ts'

const GROUP = 'billing'

/** Creates two queues with six messages each. The group has offset 3 in the first and none in the second. */
async function setUp(): Promise<{ test: ModuleFixture; disk: FaultyDisk }> {
  const clock = new VirtualClock(TEST_START_MS)
  const disk = new FaultyDisk({ clock })
  const test = ModuleFixture.open({ host: testHost(disk, clock) })
  test.topic('orders', 2)
  test.broker.groups.getOrCreate(GROUP)
  for (let i = 0; i < 12; i++) await test.send({ topic: 'orders', queueId: i % 2 })
  test.broker.offsets.of(GROUP, 'orders').commit(0, 3)
  await test.clock.settle()
  return { test, disk }
}

function killed(disk: FaultyDisk): { test: ModuleFixture; disk: FaultyDisk } {
  const after = disk.afterProcessKill()
  return {
    test: ModuleFixture.open({ host: testHost(after, new VirtualClock(TEST_START_MS + 60_000)) }),
    disk: after,
  }
}

function wanted(timestampMs: number, queueId = -1): ResetRequest {
  return { group: GROUP, topic: 'orders', timestampMs, isForced: true, queueId, offset: undefined }
}

async function reset(test: ModuleFixture, request: ResetRequest): Promise<void> {
  const resets = new OffsetReset(test.broker)
  runToEnd(resets.applying(request, await resets.plan(request)))
}

function offsetsOf({ broker }: ModuleFixture, group = GROUP): (number | undefined)[] {
  return [0, 1].map((queueId) => broker.offsets.find(group, 'orders')?.get(queueId))
}

describe('OffsetReset', () => {
  it('previews a reset for each queue without changing offsets', async () => {
    const { test } = await setUp()
    const resets = new OffsetReset(test.broker)
    assert.deepEqual(runToEnd(resets.previewing(wanted(-1), await resets.plan(wanted(-1)))), [
      { queueId: 0, before: 3, after: 6, minOffset: 0, maxOffset: 6 },
      { queueId: 1, before: undefined, after: 6, minOffset: 0, maxOffset: 6 },
    ])
    assert.deepEqual(offsetsOf(test), [3, undefined])
    assert.deepEqual(test.broker.offsetChanges.list(), [])
    await test.close()
  })

  it('undoes a reset, and undoes the undo', async () => {
    const { test } = await setUp()
    await reset(test, wanted(-1))
    assert.deepEqual(offsetsOf(test), [6, 6])
    const resets = new OffsetReset(test.broker)
    runToEnd(resets.undoing(1))
    assert.deepEqual(offsetsOf(test), [3, undefined])
    runToEnd(resets.undoing(2))
    assert.deepEqual(offsetsOf(test), [6, 6])
    assert.throws(() => runToEnd(resets.undoing(9)), { kind: 'notFound' })
    await test.close()
  })

  it('makes the next pull continue at the previous offset', async () => {
    const { test } = await setUp()
    await reset(test, wanted(-1, 0))
    test.pull(GROUP, 'orders', 0, 3)
    runToEnd(new OffsetReset(test.broker).undoing(1))
    assert.equal(test.pull(GROUP, 'orders', 0, 6), 0)
    assert.equal(test.broker.store.reader.nextBeginOffset, 3)
    await test.close()
  })

  it('undoes the cloning of offsets to a group', async () => {
    const { test } = await setUp()
    test.broker.offsets.of('other', 'orders').commit(0, 1)
    runToEnd(new ConsumeProgress(test.broker).cloning(GROUP, 'other', 'orders', true))
    assert.deepEqual(offsetsOf(test, 'other'), [3, undefined])
    runToEnd(new OffsetReset(test.broker).undoing(1))
    assert.deepEqual(offsetsOf(test, 'other'), [1, undefined])
    await test.close()
  })
})

describe('OffsetChanges', () => {
  it('keep changes and pending resets after kill -9 [sweep]', async () => {
    const first = await setUp()
    await reset(first.test, wanted(0))
    await first.test.clock.settle()
    const second = killed(first.disk)
    assert.deepEqual(offsetsOf(second.test), [0, 0])
    assert.equal(second.test.broker.offsets.hasReset(GROUP, 'orders', 0), true)
    assert.equal(second.test.pull(GROUP, 'orders', 0, 5), 0)
    await second.test.clock.settle()
    const third = killed(second.disk)
    assert.equal(third.test.broker.offsets.hasReset(GROUP, 'orders', 0), false)
    assert.equal(third.test.broker.offsets.hasReset(GROUP, 'orders', 1), true)
    runToEnd(new OffsetReset(third.test.broker).undoing(1))
    await third.test.close()
    const fourth = ModuleFixture.open({
      host: testHost(third.disk, new VirtualClock(TEST_START_MS + 90_000)),
    })
    assert.deepEqual(offsetsOf(fourth), [3, undefined])
    assert.deepEqual(
      fourth.broker.offsetChanges.list().map(({ id, kind }) => [id, kind]),
      [
        [2, 'undo'],
        [1, 'reset'],
      ],
    )
    await fourth.close()
  })

  it('keep the last 200 changes', async () => {
    const { test } = await setUp()
    for (let i = 0; i < 210; i++) await reset(test, wanted(i % 2 === 0 ? 0 : -1, 0))
    const kept = test.broker.offsetChanges.list()
    assert.deepEqual([kept.length, kept[0]?.id, kept.at(-1)?.id], [200, 210, 11])
    await test.close()
  })

  it('do not store changes that move no offset', async () => {
    const { test } = await setUp()
    await reset(test, { ...wanted(0, 0), offset: 3 })
    assert.deepEqual(test.broker.offsetChanges.list(), [])
    await test.close()
  })
})
