import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { TestSystem, untilTopic } from '../../harness/test-system.ts'

describe('a priority that a program sets as a property', () => {
  it('decides the queue', async (t) => {
    const client = await (await TestSystem.start(t)).client()
    await client.admin.createTopic({ topic: 'jobs', queueCount: 4 })
    await untilTopic(client, 'jobs')
    const producer = client.producer()
    for (const priority of [2, 2, 0]) {
      const { queue } = await producer.send({
        topic: 'jobs',
        body: 'job',
        properties: { _SYS_MSG_PRIORITY_: String(priority) },
      })
      assert.equal(queue.queueId, priority)
    }
  })
})
