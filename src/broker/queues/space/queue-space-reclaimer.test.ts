import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { deleteBelow } from '../../../store/files/delete-below.ts'
import { publishTo, queueAt, TestBacklog } from '../../test-kit/test-backlog.ts'
import { cleanLog, sortEarly, TestReclaim } from '../../test-kit/test-reclaim.ts'

const FILE_BYTES = 65_536
const MIB = 1024 * 1024

function setUp(options: ConstructorParameters<typeof TestReclaim>[0] = {}) {
  const run = new TestReclaim({ fileBytes: FILE_BYTES, ...options })
  const { clock, store, test } = run
  const backlog = new TestBacklog()
  const check = (at = run): Promise<void> => backlog.check(at.test.broker, at.clock)
  return { run, clock, store, backlog, check, broker: test.broker }
}

describe('the space of queues', () => {
  it('stays bounded beside a backlog, in few segments, and costs no topic its history', async () => {
    const { backlog, broker, check, clock, run, store } = setUp({ capacityBytes: 3 * MIB })
    run.topic('orders')
    const orders = await run.send('orders', 5)
    for (let step = 0; step < 20; step++) {
      await backlog.add(broker, clock, 25)
      await clock.advance(2000)
      const liveBytes = 250 * backlog.kept.length + FILE_BYTES / 2
      assert.ok(run.bytesIn('/store/commitlog') <= 2 * liveBytes + 3 * FILE_BYTES, `step ${step}`)
    }
    assert.ok(store.segments.all.length < 25, `${store.segments.all.length} segments`)
    assert.deepEqual([await run.test.bodies('orders'), run.problems], [orders, []])
    await check()
    await check(run.after('kill'))
  })

  it('leaves a pure backlog in the log, and sorts it once when that expires [sweep]', async () => {
    const { backlog, broker, check, clock, run, store } = setUp({
      retention: { fileReservedHours: 0.01, deleteWhen: [] },
    })
    await backlog.add(broker, clock, 60, { kept: 8000, dropped: 0 })
    await clock.advance(60_000)
    assert.ok(store.segments.isEmpty)
    await cleanLog(run.test)
    assert.equal(store.log.files.fileCount, 1)
    const { all } = store.segments
    await cleanLog(run.test)
    assert.deepEqual(store.segments.all, all)
    await check()
  })

  for (const purged of ['large', 'small'])
    it(`rewrites segments by their dead bytes, after a purge of the ${purged} messages [sweep]`, async () => {
      const { broker, clock, run, store } = setUp()
      for (let count = 0; count < 400; count++)
        if (count % 10 === 9) publishTo(broker, ['large'], 'x'.repeat(15_000))
        else publishTo(broker, ['small'], 'x')
      await sortEarly(run.test)
      const { bytes } = store.segments
      broker.queues.purge(queueAt(broker, purged))
      await clock.advance(100)
      await cleanLog(run.test)
      assert.ok(purged === 'large' ? store.segments.bytes < bytes / 5 : store.segments.bytes === bytes)
    })

  it('keeps all messages while the engine loads, although their files have expired', async (t) => {
    const { backlog, broker, check, clock, run, store } = setUp({ retention: { fileReservedHours: 0 } })
    const loading = t.mock.getter(broker.queues, 'isLoaded', () => false)
    await backlog.add(broker, clock, 30)
    await clock.advance(11_000)
    await cleanLog(run.test)
    assert.ok(store.segments.bytes > 2 * FILE_BYTES)
    loading.mock.restore()
    await cleanLog(run.test)
    assert.ok(store.segments.bytes < FILE_BYTES / 2)
    await check()
  })

  it('keeps messages whose removal is not in the log', async () => {
    const { backlog, broker, check, clock, run, store } = setUp()
    await backlog.add(broker, clock, 30)
    await sortEarly(run.test)
    store.refuseForGroup('no majority')
    broker.queues.purge(queueAt(broker, 'idle'))
    await clock.advance(2000)
    await cleanLog(run.test)
    await check(run.after('kill'))
  })

  it('uses no census while the state is behind the journal', async (t) => {
    const { backlog, broker, clock } = setUp()
    const findDead = (): Promise<boolean> =>
      clock.advanceUntilSettled(broker.retention.rules.findDead('asked'), 5000)
    await backlog.add(broker, clock, 3)
    const behind = t.mock.method(broker.queues, 'hasApplied', (offset: number) => offset === 0)
    assert.equal(await findDead(), false)
    behind.mock.restore()
    assert.equal(await findDead(), true)
  })

  it('syncs a removal before it frees the messages', async () => {
    const { backlog, broker, clock, run, store } = setUp()
    await backlog.add(broker, clock, 30)
    await sortEarly(run.test)
    broker.queues.purge(queueAt(broker, 'idle'))
    await clock.settle()
    assert.ok(store.log.durableEnd < store.log.end)
    assert.ok(await clock.advanceUntilSettled(broker.retention.rules.findDead('asked'), 100))
    assert.equal(store.log.durableEnd, store.log.end)
  })

  for (const keeps of [true, false])
    it(`continues without its consume queues, with ${keeps ? 'some' : 'no'} live messages [sweep]`, async () => {
      const { backlog, broker, check, clock, run } = setUp()
      await backlog.add(broker, clock, 30)
      await sortEarly(run.test)
      for (let count = 0; count < 20; count++) publishTo(broker, ['busy'], 'x'.repeat(8000))
      for (const name of keeps ? ['busy'] : ['busy', 'idle']) broker.queues.purge(queueAt(broker, name))
      if (!keeps) backlog.kept.length = 0
      await sortEarly(run.test)
      await run.test.close()
      deleteBelow(run.disk, '/store/consumequeue')
      const next = run.after('kill')
      await check(next)
      await backlog.add(next.test.broker, next.clock, 10)
      await sortEarly(next.test)
      await check(next.after('kill'))
    })
})
