import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createTestBroker } from '#ternmq/testing/index.ts'
import { until } from '../../harness/eventually.ts'

const topic = 'orders'
const news = Array.from({ length: 16 }, (_, i) => `new-${i}`)

describe('a new group that starts at the end', () => {
  for (const from of ['latest', 'a time'] as const) {
    it(`receives all messages sent after its start, and no earlier ones: ${from}`, async () => {
      await using broker = await createTestBroker({ topics: [topic] })
      const client = await broker.connect()
      const producer = client.producer()
      for (let i = 0; i < 16; i++) await producer.send({ topic, body: `old-${i}` })
      await broker.advance('1s')
      const start = from === 'latest' ? from : broker.nowMs
      const seen: string[] = []
      void client.consumer({ group: 'g', topic, from: start }).run(({ text }) => void seen.push(text))
      for (const body of news) await producer.send({ topic, body })
      await until(() => seen.length >= news.length)
      await broker.advance('1m')
      assert.deepEqual(seen.sort(), [...news].sort())
    })
  }

  it('receives the same messages by pop', async () => {
    await using broker = await createTestBroker({ topics: [topic] })
    const client = await broker.connect()
    const producer = client.producer()
    for (let i = 0; i < 16; i++) await producer.send({ topic, body: `old-${i}` })
    const consumer = client.pop({ group: 'g', topic, from: 'latest' })
    assert.deepEqual(await consumer.pull({ waitMs: 0 }), [])
    for (const body of news) await producer.send({ topic, body })
    const seen: string[] = []
    while (seen.length < news.length)
      for (const { text } of await consumer.pull({ waitMs: 1000 })) seen.push(text)
    assert.deepEqual(seen.sort(), [...news].sort())
  })
})
