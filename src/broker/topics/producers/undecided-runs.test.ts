import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CommittedRecords } from '../../../modules/rocketmq/model/import/committed-records.ts'
import { decodeMessages } from '../../../protocol/message/message-codec.ts'
import { UNDECIDED_RUNS } from '../../../store/segments/segment-files.ts'
import { TEST_TOPIC, TestProducers } from '../../test-kit/test-producers.ts'
import { cleanLog, sortEarly, TestReclaim } from '../../test-kit/test-reclaim.ts'

const ALL = ['first', 'open 1', 'behind', 'open 2']

/** Producer 1 has an open transaction over two sorted files. Others have ended theirs before it and behind it. */
async function withOpen(configs: Readonly<Record<string, string>> = {}): Promise<TestReclaim> {
  const run = new TestReclaim()
  const producers = new TestProducers(run.test)
  run.topic(TEST_TOPIC, configs)
  await producers.sendOpen(2, 'first')
  await producers.end(2, 'commit')
  await producers.sendOpen(3, 'aborted around')
  await producers.sendOpen(1, 'open 1')
  await producers.sendOpen(2, 'behind')
  await sortEarly(run.test)
  await producers.end(2, 'commit')
  await producers.end(3, 'abort')
  await producers.sendOpen(2, 'aborted behind')
  await producers.end(2, 'abort')
  await producers.sendOpen(1, 'open 2')
  await sortEarly(run.test)
  return run
}

async function bodiesOf({ clock, test }: TestReclaim): Promise<string[]> {
  await clock.advanceUntilSettled(test.broker.producers.whenKnown(), 10_000)
  return clock.advanceUntilSettled(new TestProducers(test).bodies(), 10_000)
}

/** All records in segments, markers too. */
function sortedCountOf({ store, test }: TestReclaim): number {
  const queue = new TestProducers(test).queue()
  const blocks = [
    ...store.segments.reads.recordsSync({ topic: TEST_TOPIC, queueId: 0, from: 0, end: queue.sealedEnd }),
  ]
  return decodeMessages(Buffer.concat(blocks)).length
}

describe('An open transaction in segments', () => {
  for (const result of ['commit', 'abort'] as const) {
    const expected = result === 'commit' ? ALL : ['first', 'behind']

    it(`holds no log file, and has the right records after its ${result} and each crash`, async () => {
      const run = await withOpen()
      assert.ok(run.store.features.state.used.includes(UNDECIDED_RUNS.name))
      for (const each of [run.after('kill'), run]) assert.deepEqual(await bodiesOf(each), ['first'])
      await new TestProducers(run.test).end(1, result)
      for (const each of [run.after('kill'), run]) assert.deepEqual(await bodiesOf(each), expected)
      await sortEarly(run.test)
      assert.deepEqual(run.store.segments.firstUndecided(), [])
      assert.equal(sortedCountOf(run), expected.length)
      await run.clock.advance(2000)
      for (const each of [run.after('kill'), run]) assert.deepEqual(await bodiesOf(each), expected)
      assert.deepEqual(run.problems, [])
    })

    it(`is found without the table of producers, and can ${result}`, async () => {
      const before = await withOpen()
      before.test.broker.producers.table.delete({ topic: TEST_TOPIC, queueId: 0 })
      await before.clock.settle()
      const run = before.after('kill')
      assert.deepEqual(await bodiesOf(run), ['first'])
      await new TestProducers(run.test).end(1, result)
      assert.deepEqual(await bodiesOf(run), expected)
    })

    it(`is compacted and imported only after its ${result}`, async () => {
      const run = await withOpen({ 'cleanup.policy': 'compact' })
      await new TestProducers(run.test).end(1, result)
      const imported: string[] = []
      const source = new CommittedRecords(run.test.broker)
      for (let offset = 0; offset < new TestProducers(run.test).queue().maxOffset; ) {
        const reading = source.read({ topic: TEST_TOPIC, queueId: 0 }, offset, 100)
        const { first, next, records } = await run.clock.advanceUntilSettled(reading, 10_000)
        assert.equal(first, offset)
        for (const { body } of decodeMessages(records)) imported.push(body.toString())
        offset = next
      }
      assert.deepEqual(imported, expected)
      await cleanLog(run.test)
      assert.equal(sortedCountOf(run), expected.length)
      assert.deepEqual(await bodiesOf(run.after('kill')), expected)
    })
  }

  it('is not written below its feature level', async (t) => {
    const run = new TestReclaim()
    t.mock.method(
      run.store.features,
      'allows',
      ({ level }: { level: number }) => level < UNDECIDED_RUNS.level,
    )
    run.topic(TEST_TOPIC)
    await new TestProducers(run.test).sendOpen(1, 'open')
    await assert.rejects(sortEarly(run.test), /the log begins at 0/)
    assert.deepEqual(run.store.segments.firstUndecided(), [])
  })
})
