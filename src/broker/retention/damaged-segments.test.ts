import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { cleanLog, sortEarly, TestReclaim } from '../test-kit/test-reclaim.ts'

/** Starts a broker whose only segment has a changed bit in each byte of a range. `flip` changes them back. */
async function damaged(configs: Record<string, string>, rangeOf: (bytes: number) => [number, number]) {
  const first = new TestReclaim()
  first.topic('orders', configs)
  const bodies = await first.send('orders', 5)
  await sortEarly(first.test)
  const { bytes, name } =
    first.store.segments.runsOf({ topic: 'orders', queueId: 0 })[0]?.segment ?? assert.fail()
  const path = `/store/commitlog/segments/${name}`
  const flip = (run: TestReclaim): TestReclaim => {
    const [from, end] = rangeOf(bytes)
    for (let at = from; at < end; at++) run.disk.corrupt(path, at, 1)
    return run.after('kill')
  }
  return { bodies, flip, path, run: flip(first) }
}

describe('a damaged segment without a replica', () => {
  it('stays if it has lost its tables, so that an intact copy restores its messages', async () => {
    const { bodies, flip, run } = await damaged({}, (bytes) => [300, bytes])
    const { all, damage } = run.store.segments
    // the rewrite is the first to notice the loss
    for (const segment of all) damage.markTablesDamaged(segment)
    await cleanLog(run.test)
    assert.equal(damage.lost.length, 1)
    assert.deepEqual(await flip(run).test.bodies('orders'), bodies)
  })

  it('is written again if no message is lost', async () => {
    const { bodies, path, run } = await damaged({}, (bytes) => [bytes - 1, bytes])
    for (const segment of run.store.segments.all) run.store.segments.damage.markTablesDamaged(segment)
    await cleanLog(run.test)
    assert.deepEqual([run.disk.statSync(path), await run.test.bodies('orders')], [undefined, bodies])
  })

  it('is still reported after a compaction has replaced it', async () => {
    const { run } = await damaged({ 'cleanup.policy': 'compact' }, () => [90, 91])
    await run.send('orders', 5)
    await sortEarly(run.test)
    const { lost, lostTopics } = run.store.segments.damage
    assert.deepEqual([lost, lostTopics], [[], ['orders']])
  })
})
