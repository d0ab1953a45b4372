import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { RealNet } from '#ternmq/base/host/real/real-net.ts'
import type { ReceivedMessage } from '#ternmq/client/index.ts'
import { Fetch } from '#ternmq/modules/kafka/gateway/fetch/fetch-api.ts'
import { OffsetCommit } from '#ternmq/modules/kafka/gateway/groups/offset-commit.ts'
import { PRODUCE } from '#ternmq/modules/kafka/gateway/produce/produce-api.ts'
import { batchOf, produceOf } from '#ternmq/modules/kafka/test-kit/test-batches.ts'
import { TestKafkaClient } from '#ternmq/modules/kafka/test-kit/test-client.ts'
import { fetchedRecords, fetchOf, partitionsOf } from '#ternmq/modules/kafka/test-kit/test-fetches.ts'
import { TestProducer } from '#ternmq/modules/kafka/test-kit/test-transactions.ts'
import { until } from '../../harness/eventually.ts'
import { TestCli } from '../../harness/test-cli.ts'
import { FaultLog, TestSystem, untilTopic } from '../../harness/test-system.ts'

describe('a record of a Kafka producer', () => {
  it('keeps its id, key and null value through a retry, a dead letter and a redrive', async (t) => {
    const settings = { messageDelayLevel: '0s 0s 0s 0s', kafkaListenPort: '0' }
    const system = await TestSystem.start(t, { settings })
    const [client, cli] = [await system.client(), new TestCli(system)]
    await client.admin.createTopic({ topic: 'orders', queueCount: 1 })
    const kafka = new TestKafkaClient(
      await new RealNet(new FaultLog()).connect(system.kafkaAddress ?? assert.fail(), 30_000),
    )
    t.after(() => kafka.close())
    const key = Buffer.of(0, 255)
    await kafka.ask(PRODUCE, produceOf('orders', [batchOf([{ key, value: null }], { producerId: 7 })]))

    const seen: ReceivedMessage[] = []
    const consumer = client.consumer({ group: 'billing', topic: 'orders', from: 'earliest', retriesMax: 1 })
    void consumer.run((message) => {
      seen.push(message)
      assert.fail('it cannot be handled')
    })
    await untilTopic(client, '%DLQ%billing')
    await consumer.close()
    const id = seen[0]?.offsetMessageId ?? assert.fail()
    assert.deepEqual(
      seen.map(({ body, messageId }) => [messageId, body.length]),
      [
        [id, 0],
        [id, 0],
      ],
    )

    const stateOf = async (): Promise<string | undefined> =>
      (
        await cli.json<{ state: string }[]>('message', 'explain', 'orders', '--queue', '0', '--offset', '0')
      )[0]?.state
    await until(async () => (await stateOf()) === 'deadLetter')
    assert.equal((await cli.json<{ id: string }[]>('dlq', 'list', 'billing'))[0]?.id, id)
    assert.equal((await cli.json<{ id: string }>('message', 'get', 'orders', id)).id, id)
    await cli.json('dlq', 'redrive', 'billing', '--id', id, '--target', 'origin')
    const records = fetchedRecords(partitionsOf(await kafka.ask(Fetch, fetchOf('orders', [0])))[0])
    assert.deepEqual(
      records.map((record) => [record.key, record.value, record.headers]),
      [
        [key, null, []],
        [key, null, []],
      ],
    )
  })

  it('is rescued from a backlog that ends with the marker of its transaction', async (t) => {
    const system = await TestSystem.start(t, { settings: { kafkaListenPort: '0' } })
    const [client, cli] = [await system.client(), new TestCli(system)]
    await client.admin.createTopic({ topic: 'orders', queueCount: 1 })
    const kafka = new TestKafkaClient(
      await new RealNet(new FaultLog()).connect(system.kafkaAddress ?? assert.fail(), 30_000),
    )
    t.after(() => kafka.close())
    const producer = new TestProducer(
      async (api, request, codeOf) => codeOf(await kafka.ask(api, request)),
      'tx',
    )
    await producer.init()
    await producer.add('orders', [0])
    await producer.send('orders', 0, ['one'])
    assert.equal(await producer.end(true), 0)
    await kafka.ask(OffsetCommit, {
      groupId: 'billing',
      topics: [{ name: 'orders', partitions: [{ offset: 0 }] }],
    })
    const rows = await cli.json<{ moved: number }[]>(
      'group',
      'rescue',
      'billing',
      'orders',
      '--queues',
      '2',
      '--force',
    )
    assert.equal(rows[0]?.moved, 1)
  })
})
