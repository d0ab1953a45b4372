import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { BatchStore } from '../store/test-kit/test-batches.ts'
import { testHost } from '../store/test-kit/test-store.ts'
import { Job } from './job.ts'
import { QueueStateReader } from './queue-state-reader.ts'

describe('QueueFacts', () => {
  it('finds the offset after the expired batches of a queue', async () => {
    const { disk, stored } = await BatchStore.stopped()
    const job = new Job({ clock: testHost().clock, yieldToEventLoop: () => Promise.resolve() })
    const facts = new QueueStateReader(disk, '/store')
    for (const { physicalOffset, queueOffset } of stored.slice(1))
      assert.deepEqual(await facts.findQueueStarts(job, physicalOffset, new Map()), [['T', 0, queueOffset]])
  })
})
