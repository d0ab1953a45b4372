import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type Client, ClientError, type Handler, topic as typed, utf8 } from '#ternmq/client/index.ts'
import { MessageSysFlag } from '#ternmq/protocol/message/sys-flag.ts'
import { createTestBroker } from '#ternmq/testing/index.ts'
import { until } from '../harness/eventually.ts'

const topic = 'orders'

const read: Handler = ({ text }) => text
const wrapped: Handler = (message) => {
  try {
    return message.text
  } catch (cause) {
    throw new Error('the order cannot be read', { cause })
  }
}

const consumers: Readonly<Record<string, (client: Client) => Promise<void>>> = {
  'a consumer': (client) => client.consumer({ group: 'g', topic, from: 'earliest' }).run(read),
  'a handler that wraps the error': (client) =>
    client.consumer({ group: 'g', topic, from: 'earliest' }).run(wrapped),
  'an ordered consumer': (client) =>
    client.consumer({ group: 'g', topic, from: 'earliest', ordered: true }).run(read),
  'a pop consumer': (client) => client.pop({ group: 'g', topic }).run(read),
  'a typed topic': (client) =>
    client.consumer({ group: 'g', topic, from: 'earliest' }).run(typed(topic, utf8).handler((text) => text)),
}

describe('a message that cannot be decompressed', () => {
  for (const [who, run] of Object.entries(consumers)) {
    it(`immediately becomes a dead letter: ${who}`, async () => {
      await using broker = await createTestBroker({ topics: [topic] })
      const client = await broker.connect()
      const producer = client.producer()
      const extra = { properties: '', sysFlag: MessageSysFlag.COMPRESSED }
      await producer.sendWith({ topic, body: 'no stream' }, {}, { kind: 'message', extra })
      const settled: string[] = []
      client.on('failed', (event) => settled.push(event.settled))
      void run(client)
      const [deadLetter] = await broker.waitFor('%DLQ%g')
      await until(() => settled.length > 0)
      assert.deepEqual(settled, ['rejected'])
      assert.throws(
        () => deadLetter?.body,
        (error) => error instanceof ClientError && error.code === 'badRecord' && !error.retriable,
      )
    })
  }
})
