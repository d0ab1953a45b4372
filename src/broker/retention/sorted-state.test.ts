import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { TestPops } from '../../modules/rocketmq/test-kit/test-pops.ts'
import { TestTransactions } from '../../modules/rocketmq/test-kit/test-transactions.ts'
import { DEDUP_KEY } from '../../protocol/message/message-properties.ts'
import { StateLog } from '../tables/metadata/state-log.ts'
import { TestProducers } from '../test-kit/test-producers.ts'
import { deleteRecords, sortEarly, TestReclaim } from '../test-kit/test-reclaim.ts'

function started(dedupWindowMs = 0): TestReclaim {
  const run = new TestReclaim({ dedupWindowMs })
  run.topic('orders')
  return run
}

describe('after early sorting and a kill', () => {
  for (const [name, soon, late] of [
    ['TIMER_DELAY_SEC', '1', '30'],
    ['DELAY', '1', '4'],
  ] as const) {
    it(`messages with ${name} are delivered once, although their topic has dropped the copies`, async () => {
      const first = started()
      for (const body of [soon, late])
        await first.test.send({ topic: 'orders', body, properties: { [name]: body } })
      await first.clock.advance(2100)
      assert.deepEqual(await first.test.bodies('orders'), [soon])
      deleteRecords(first.test, 'orders')
      await sortEarly(first.test)
      // a follower has no snapshot
      const dir = '/store/ternmq/timers'
      for (const file of first.disk.listSync(dir)) first.disk.unlinkSync(`${dir}/${file}`)
      const run = first.after('kill')
      await run.clock.advance(30_000)
      assert.deepEqual([await run.test.bodies('orders'), run.problems], [[late], []])
    })
  }

  it('a timer of a deleted topic does not reach its successor', async () => {
    const first = started()
    await first.test.send({ topic: 'orders', properties: { TIMER_DELAY_SEC: '10' } })
    first.test.broker.topics.deleteAll(['orders'])
    first.topic('orders')
    await sortEarly(first.test)
    const run = first.after('kill')
    await run.clock.advance(12_000)
    assert.deepEqual(await run.test.bodies('orders'), [])
  })

  it('a deletion before the log that a replica has learnt late hides only the older timer [sweep]', async () => {
    const first = started()
    await first.test.send({ topic: 'orders', properties: { TIMER_DELAY_SEC: '10' } })
    const deletedEnd = first.store.log.end
    const bodies = await first.send('orders', 2)
    await sortEarly(first.test)
    assert.deepEqual(first.store.deletions.copy(new Map([['orders', deletedEnd]])), [])
    const run = first.after('kill')
    await run.clock.advance(12_000)
    assert.deepEqual(await run.test.bodies('orders'), bodies)
  })

  it('only the open half message is checked, and it can commit', async () => {
    const first = TestTransactions.open()
    await first.prepare('open')
    await first.commit(await first.prepare('done'))
    await sortEarly(first.test)
    const tx = first.killed()
    await tx.rounds(1)
    assert.deepEqual(
      tx.checks.map(({ message }) => message.body.toString()),
      ['open'],
    )
    assert.equal(await tx.commit(tx.checked(0), { isFromCheck: true }), 'ok')
    assert.deepEqual(await tx.bodies(), ['done', 'open'])
  })

  it('only the unacknowledged message is popped again', async () => {
    const first = started()
    const bodies = await first.send('orders', 2)
    const pops = new TestPops(first.test)
    const [held] = (await pops.pop()) ?? []
    assert.ok(held && (await pops.ack(held)))
    await sortEarly(first.test)
    const run = first.after('kill')
    assert.deepEqual(await new TestPops(run.test).bodies(), [])
    await run.clock.advance(13_000)
    assert.deepEqual(await new TestPops(run.test).bodies(), bodies.slice(1))
  })

  it('a repeated send is still a duplicate', async () => {
    const first = started(600_000)
    const message = { topic: 'orders', properties: { [DEDUP_KEY]: 'k' } }
    await first.test.send(message)
    await sortEarly(first.test)
    const { test } = first.after('kill')
    await test.send(message)
    assert.deepEqual(await test.bodies('orders'), ['body'])
  })

  it('a state log has its records', async () => {
    const logOf = ({ test }: TestReclaim) =>
      new StateLog<{ n: number }>(
        test.broker,
        { topic: 'rmq_sys_test', read: (fields) => ({ n: fields.integer('n') }), write: ({ n }) => ({ n }) },
        () => undefined,
      )
    const first = started()
    await first.clock.advanceUntilSettled(logOf(first).append({ n: 7 }), 1000)
    await sortEarly(first.test)
    assert.deepEqual(logOf(first.after('kill')).read(0), { n: 7, at: 0 })
  })

  for (const snapshotMs of [0, 75_000]) {
    it(`transactions have their results without their markers, ${snapshotMs ? 'with' : 'without'} a snapshot`, async () => {
      const first = started()
      const producers = new TestProducers(first.test)
      await producers.sendOpen(1, 'committed')
      await producers.sendOpen(2, 'aborted')
      await sortEarly(first.test)
      await first.clock.advance(snapshotMs)
      await producers.end(1, 'commit')
      await producers.end(2, 'abort')
      await sortEarly(first.test)
      await producers.sendOpen(1, 'aborted later')
      await producers.end(1, 'abort')
      await first.test.send({ topic: 'orders', body: 'last' })
      const { clock, test } = first.after('kill')
      await clock.advanceUntilSettled(test.broker.producers.whenKnown(), 1000)
      assert.deepEqual(await new TestProducers(test).bodies(), ['committed', 'last'])
      assert.deepEqual(test.broker.producers.openTransactions(), [])
    })
  }
})
