import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createTestBroker } from '#ternmq/testing/index.ts'

describe('a batch with thousands of messages', () => {
  it('gets a response that the client can read [sweep]', async () => {
    await using broker = await createTestBroker({ topics: ['orders'] })
    const producer = (await broker.connect()).producer()
    for (const count of [8000, 20_000]) {
      const messages = Array.from({ length: count }, () => ({ topic: 'orders', body: 'x' }))
      const { status, offsetMessageIds } = await producer.sendBatch(messages, { timeoutMs: 60_000 })
      assert.deepEqual([status, new Set(offsetMessageIds).size], ['SEND_OK', count])
    }
    const tooMany = Array.from({ length: 32_769 }, () => ({ topic: 'orders', body: 'x' }))
    await assert.rejects(producer.sendBatch(tooMany), { code: 'messageIllegal', retriable: false })
    assert.equal(broker.messages('orders').length, 28_000)
  })
})
