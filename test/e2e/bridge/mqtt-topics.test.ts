import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Message } from 'amqplib'
import kafkajs, { type KafkaMessage } from 'kafkajs'
import { connectAsync, type IPublishPacket } from 'mqtt'
import type { ReceivedMessage } from '#ternmq/client/index.ts'
import { until } from '../../harness/eventually.ts'
import { kafkaUser } from '../../harness/kafka-user.ts'
import { amqpSite } from '../amqp-site.ts'

const SETTINGS = { mqttListenPort: '0', kafkaListenPort: '0', mqttTopicMappings: '+/up=plant' }
const SENDERS = ['mqtt', 'amqp', 'kafka', 'rocketmq']
const PROPERTIES = {
  contentType: 'text/plain',
  responseTopic: 'replies/7',
  correlationData: Buffer.of(0, 255, 7),
  userProperties: { by: 'mqtt', CC: 'a' },
}

const bodyOf = (sender: string): Buffer => Buffer.from(`\0\xff sent by ${sender}`, 'latin1')

describe('MQTT clients', () => {
  it('exchange messages with AMQP, Kafka and RocketMQ clients in each direction', async (t) => {
    const { api, channel: open, system } = await amqpSite(t, SETTINGS)
    const [channel, client] = [await open(), await system.client()]
    const { admin, close, kafka, producer } = await kafkaUser(system.addressOf('kafka'))
    const consumer = kafka.consumer({ groupId: 'k', maxWaitTimeInMs: 50 })
    const device = await connectAsync(`mqtt://${system.addressOf('mqtt')}`, {
      protocolVersion: 5,
      reconnectPeriod: 0,
    })
    const packets: IPublishPacket[] = []
    const queued: Message[] = []
    const streamed: Message[] = []
    const records: KafkaMessage[] = []
    const received: ReceivedMessage[] = []
    try {
      await admin.createTopics({
        topics: [
          { topic: 'plant', numPartitions: 1, configEntries: [{ name: 'flush.messages', value: '1' }] },
        ],
      })
      await device
        .on('message', (_name, _body, packet) => packets.push(packet))
        .subscribeAsync('plant/#', { qos: 2 })
      await channel.prefetch(10)
      for (const [type, got] of [['classic', queued], ['stream', streamed], ['quorum']] as const) {
        await channel.assertQueue(type, { arguments: { 'x-queue-type': type } })
        await channel.bindQueue(type, 'amq.topic', 'plant.#')
        if (got) await channel.consume(type, (message) => message && got.push(message))
      }
      await device.publishAsync('plant/mqtt', bodyOf('mqtt'), { qos: 2, properties: PROPERTIES })
      await until(() => packets.length > 0 && queued.length > 0)
      channel.publish('amq.topic', 'plant.amqp', bodyOf('amqp'), {
        ...queued[0]?.properties,
        headers: { by: 'amqp' },
      })
      await channel.waitForConfirms()
      const messages = [{ value: bodyOf('kafka'), headers: { TAGS: 'kafka', by: 'kafka' } }]
      await producer.send({ topic: 'plant', messages, compression: kafkajs.CompressionTypes.GZIP })
      await client
        .producer()
        .send({ topic: 'plant', tag: 'rocketmq', body: bodyOf('rocketmq'), properties: { by: 'rocketmq' } })
      await device.publishAsync('d7/up', 'mapped')
      await consumer.subscribe({ topic: 'plant', fromBeginning: true })
      await consumer.run({ eachMessage: async ({ message }) => void records.push(message) })
      void client
        .consumer({ group: 'r', topic: 'plant', from: 'earliest' })
        .run((each) => void received.push(each))
      await until(() =>
        [packets, queued, streamed, records.slice(1), received.slice(1)].every(({ length }) => length >= 4),
      )
    } finally {
      await Promise.all([device.endAsync(true), consumer.disconnect(), close()])
    }
    const all = (prefix: string) => SENDERS.map((sender) => [prefix + sender, bodyOf(sender), sender])
    assert.deepEqual([String(records.pop()?.key), received.pop()?.tag], ['d7/up', 'd7.up'])
    assert.deepEqual(
      packets.map((each) => [each.topic, each.payload, each.properties?.userProperties?.by]),
      all('plant/'),
    )
    for (const got of [queued, streamed])
      assert.deepEqual(
        got.map((each) => [each.fields.routingKey, each.content, each.properties.headers?.by]),
        all('plant.'),
      )
    assert.deepEqual(
      records.map(({ headers, value }) => [String(headers?.TAGS), value, String(headers?.by)]),
      all(''),
    )
    assert.deepEqual(
      received.map(({ body, properties, tag }) => [tag, body, properties.get('by')]),
      all(''),
    )
    assert.deepEqual({ ...packets[1]?.properties, userProperties: 0 }, { ...PROPERTIES, userProperties: 0 })
    const shown = await api.expect(200, 'guest POST queues/%2F/quorum/get', {
      count: 1,
      ackmode: 'ack_requeue_true',
      encoding: 'auto',
    })
    assert.match(JSON.stringify(shown), /"reply_to":"amq.topic\/replies.7"/)
  })
})
