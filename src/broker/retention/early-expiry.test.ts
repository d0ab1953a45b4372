import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CQ_ENTRY_BYTES } from '../../store/consume-queue/queue-entry.ts'
import { TestReclaim } from '../test-kit/test-reclaim.ts'

const MINUTE_MS = 60_000
const YEAR_MS = 365 * 24 * 60 * MINUTE_MS
const STORE_TIME_AT = 56

async function withOrders(retentionMs: number, count = 10): Promise<TestReclaim> {
  const run = new TestReclaim()
  run.topic('orders', { 'retention.ms': String(retentionMs) })
  await run.send('orders', count)
  await run.clock.advance(11_000)
  return run
}

async function startAfter({ clock, test }: TestReclaim, ms: number): Promise<number> {
  await clock.advance(ms)
  await clock.advanceUntilSettled(test.broker.retention.startMover.moveNow(), 1000)
  return test.broker.retained.starts.of({ topic: 'orders', queueId: 0 })
}

describe('the retention time of a topic', () => {
  for (const when of ['at a start', 'while the broker runs'])
    it(`leaves out a jump of the clock ${when}, also after the next start`, async () => {
      let run = await withOrders(MINUTE_MS)
      if (when === 'at a start') run = run.after('kill', YEAR_MS)
      else run.clock.setWallMs(run.clock.nowMs() + YEAR_MS)
      assert.equal(await startAfter(run, 11_000), 0)
      await run.send('orders', 1)
      run = run.after('kill')
      assert.equal(await startAfter(run, 0), 0)
      assert.equal(await startAfter(run, 55_000), 10)
    })

  it('continues when a wrong clock is corrected at the next start', async () => {
    const wrong = (await withOrders(MINUTE_MS)).after('kill', YEAR_MS)
    assert.equal(await startAfter(wrong, 1000), 0)
    assert.equal(await startAfter(wrong.after('kill', -YEAR_MS), 61_000), 10)
  })

  for (const isAhead of [false, true])
    it(`counts a short stop ${isAhead ? 'not if a slave contradicts it' : 'of the machine'}`, async () => {
      const run = (await withOrders(4 * MINUTE_MS)).after('kill', MINUTE_MS)
      if (isAhead) run.store.groupClock.compareStart(run.clock.nowMs() - MINUTE_MS)
      assert.equal(await startAfter(run, 3 * MINUTE_MS), isAhead ? 0 : 10)
    })

  for (const damaged of ['queue entry', 'store time'])
    it(`does not end for the messages before a damaged ${damaged}`, async () => {
      const first = await withOrders(MINUTE_MS, 1)
      await first.clock.advance(20_000)
      await first.send('orders', 99)
      await first.clock.advance(11_000)
      const run = first.after('kill')
      const queue = run.store.queues.existing('orders', 0) ?? assert.fail()
      const at = first.store.queues.existing('orders', 0)?.entrySync(50)?.physicalOffset ?? 0
      if (damaged === 'queue entry') queue.files.writeSync(Buffer.alloc(8), 50 * CQ_ENTRY_BYTES)
      else run.store.log.files.writeSync(Buffer.alloc(4), at + STORE_TIME_AT)
      assert.equal(await startAfter(run, 20_000), 1)
    })
})
