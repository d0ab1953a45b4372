import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { ReceivedMessage } from '#ternmq/client/index.ts'
import { until } from '../../harness/eventually.ts'
import { TestSystem } from '../../harness/test-system.ts'

/** Without delays, so that the tests do not have to wait. */
const NO_DELAY = { messageDelayLevel: '0s 0s 0s 0s 0s 0s 0s 0s' }

describe('a message whose handler fails', () => {
  it('is retried up to the maximum of the consumer, and is a dead letter then', async (t) => {
    const system = await TestSystem.start(t, { settings: NO_DELAY })
    const client = await system.client()
    const { messageId } = await client.producer().send({ topic: 'orders', body: 'bad', tag: 'A', keys: 'k' })
    const deliveries: ReceivedMessage[] = []
    const consumer = client.consumer({ group: 'billing', topic: 'orders', from: 'earliest', retriesMax: 3 })
    void consumer.run((message) => {
      deliveries.push(message)
      throw new Error('it cannot be handled')
    })
    const deadLetters: ReceivedMessage[] = []
    await until(() => system.broker?.topics.get('%DLQ%billing') !== undefined)
    const reader = client.consumer({ group: 'dlq-reader', topic: '%DLQ%billing', from: 'earliest' })
    void reader.run((message) => {
      deadLetters.push(message)
    })
    await until(() => deadLetters.length > 0)
    assert.deepEqual(
      deliveries.map(({ reconsumeTimes }) => reconsumeTimes),
      [0, 1, 2, 3],
    )
    for (const { body, keys, tag, topic, messageId: id } of deliveries) {
      assert.deepEqual([topic, id, body.toString(), tag, keys], ['orders', messageId, 'bad', 'A', ['k']])
    }
    assert.equal(deadLetters.length, 1)
    const properties = deadLetters[0]?.properties
    assert.deepEqual(
      ['RETRY_TOPIC', 'DLQ_ORIGIN_TOPIC', 'DLQ_ORIGIN_MESSAGE_ID'].map((name) => properties?.get(name)),
      ['orders', 'orders', messageId],
    )
    assert.equal(properties?.get('ORIGIN_MESSAGE_ID'), deliveries[0]?.offsetMessageId)
    assert.equal(properties?.get('TERN_DLQ_CAUSE'), 'exhausted')
    assert.equal(properties?.get('TERN_DLQ_REASON'), 'it cannot be handled')
  })

  it('is processed when its handler works again, also after a restart of the broker', async (t) => {
    const system = await TestSystem.start(t, { settings: { messageDelayLevel: '0s 0s 1s 1s 1s' } })
    const client = await system.client()
    const producer = client.producer()
    const handled = new Map<string, number>()
    let isBroken = true
    const consumer = client.consumer({ group: 'billing', topic: 'orders', from: 'earliest' })
    void consumer.run((message) => {
      const body = message.body.toString()
      if (isBroken) throw new Error('the database is down')
      handled.set(body, (handled.get(body) ?? 0) + 1)
    })
    const bodies = Array.from({ length: 50 }, (_, i) => `m${i}`)
    await Promise.all(bodies.map((body) => producer.send({ topic: 'orders', body })))
    const backs = (): number =>
      system.broker?.stats.find('SNDBCK_PUT_NUMS', 'orders@billing')?.statsMinute.sum ?? 0
    await until(() => backs() >= 50)
    await system.stopBroker()
    await system.startBroker()
    isBroken = false
    await until(() => handled.size === 50)
    assert.equal(system.broker?.topics.get('%DLQ%billing'), undefined)
  })
})
