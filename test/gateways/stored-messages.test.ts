import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import type { Broker } from '#ternmq/broker/broker.ts'
import { PRODUCE } from '#ternmq/modules/kafka/gateway/produce/produce-api.ts'
import { batchOf, produceOf } from '#ternmq/modules/kafka/test-kit/test-batches.ts'
import { TestKafka } from '#ternmq/modules/kafka/test-kit/test-kafka.ts'
import { lagOf, storedMessages } from '#ternmq/testing/stored-messages.ts'

async function withBatch(t: TestContext): Promise<Broker> {
  const kafka = await TestKafka.open(t)
  const { broker } = kafka.test
  kafka.test.topic('T', 1)
  broker.policies.set('T', new Map([['ternmq.whole.batches', 'true']]))
  await kafka.ask(PRODUCE, produceOf('T', [batchOf(['a', 'b', 'c'])]))
  return broker
}

describe('a test broker with a Kafka batch', () => {
  it('returns each of its messages', async (t) => {
    const texts = storedMessages(await withBatch(t), 'T').map(({ text }) => text)
    assert.deepEqual(texts, ['a', 'b', 'c'])
  })

  it('counts no deleted record as lag', async (t) => {
    const broker = await withBatch(t)
    broker.offsets.of('g', 'T').set(0, 1)
    broker.topicRetention.deleteRecords('T', new Map([[0, 2]]))
    assert.equal(lagOf(broker, 'g', 'T'), 1)
  })
})
