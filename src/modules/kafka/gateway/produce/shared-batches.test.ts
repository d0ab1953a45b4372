import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { RecordSender } from '../../../../broker/send/record-sender.ts'
import { cleanLog, deleteRecords, sortEarly } from '../../../../broker/test-kit/test-reclaim.ts'
import { TestBridge } from '../../../bridge/test-kit/test-bridge.ts'
import { batchOf } from '../../test-kit/test-batches.ts'

const BATCHES = Array.from({ length: 250 }, (_, batch) => [`body ${batch} first`, `body ${batch} second`])
const HEADER = { producerId: -1, epoch: 0, firstSequence: 0, count: 2, isTransactional: false }

const ENDS: Record<string, (test: TestBridge) => void> = {
  'the deletion of their records': ({ fixture }) => deleteRecords(fixture, 'orders'),
  compaction: ({ run }) => run.topic('orders', { 'cleanup.policy': 'compact', 'max.compaction.lag.ms': '1' }),
  'a new topic of that name': ({ broker, run }) => {
    broker.deletions.deleteTopic('orders')
    run.topic('orders')
  },
}

describe('bodies that a queue shares with compressed batches', () => {
  for (const [name, end] of Object.entries(ENDS))
    it(`outlive ${name}`, async (t) => {
      const test = new TestBridge(t)
      const [topic, sender] = [test.fixture.topic('orders', 1), new RecordSender(test.broker)]
      test.subscribe('q', 'orders')
      for (const values of BATCHES) {
        const batch = batchOf(
          values.map((value) => ({ key: 'k', value })),
          { compression: 'gzip' },
        )
        sender.begin(topic, 0, test.broker.sender.storeHost)
        sender.sendWhole(batch, HEADER, test.run.clock.nowMs(), { appended: () => undefined })
      }
      await test.pass(11_000)
      assert.equal(test.copiesOf('body 7 second'), 0)
      end(test)
      for (const step of [
        () => test.pass(61_000),
        () => cleanLog(test.fixture),
        () => test.crash(),
        () => sortEarly(test.fixture),
      ]) {
        await step()
        assert.deepEqual(await test.bodies('q'), BATCHES.flat(), String(step))
      }
    })
})
