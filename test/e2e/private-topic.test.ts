import assert from 'node:assert/strict'
import { it } from 'node:test'
import kafkajs from 'kafkajs'
import { publishTo } from '#ternmq/broker/test-kit/test-backlog.ts'
import { topicOf } from '#ternmq/modules/rocketmq/grpc/names.ts'
import { QUEUES_TOPIC as topic } from '#ternmq/protocol/model/names.ts'
import { freePorts } from '../harness/free-ports.ts'
import { TestSystem } from '../harness/test-system.ts'
import { amqpSite } from './amqp-site.ts'

it('Kafka clients lose the topic of a stream with the first AMQP user', async (t) => {
  const { kafka: port } = await freePorts()
  const { api, channel } = await amqpSite(t, { kafkaListenPort: String(port) })
  await (await channel()).assertQueue('old', { arguments: { 'x-queue-type': 'stream' } })
  const admin = new kafkajs.Kafka({
    brokers: [`127.0.0.1:${port}`],
    logLevel: kafkajs.logLevel.NOTHING,
  }).admin()
  try {
    assert.equal((await admin.fetchTopicOffsets('amq.stream.old')).length, 1)
    await api.expect(201, 'guest PUT users/ann {"password":"ann","tags":""}')
    await assert.rejects(admin.fetchTopicOffsets('amq.stream.old'), /authoriz/i)
    await assert.rejects(admin.deleteTopics({ topics: ['amq.stream.old'] }), /authoriz/i)
  } finally {
    await admin.disconnect()
  }
})

it('Kafka and gRPC clients cannot name the topic of the queue engine', async (t) => {
  const { kafka: port } = await freePorts()
  const { broker } = await TestSystem.start(t, { settings: { kafkaListenPort: String(port) } })
  publishTo(broker ?? assert.fail(), ['work'], 'private')
  const admin = new kafkajs.Kafka({
    brokers: [`127.0.0.1:${port}`],
    logLevel: kafkajs.logLevel.NOTHING,
  }).admin()
  const configEntries = [{ name: 'retention.ms', value: '1' }]
  const resources = [{ type: kafkajs.ConfigResourceTypes.TOPIC, name: topic, configEntries }]
  try {
    assert.ok(!(await admin.listTopics()).includes(topic))
    await assert.rejects(admin.createTopics({ topics: [{ topic }] }), /creation errors/)
    await assert.rejects(admin.alterConfigs({ resources, validateOnly: false }), /invalid topic/)
    await assert.rejects(admin.deleteTopics({ topics: [topic] }), /invalid topic/)
    await assert.rejects(admin.fetchTopicMetadata({ topics: [topic] }), /invalid topic/)
  } finally {
    await admin.disconnect()
  }
  assert.throws(() => topicOf({ name: topic, resourceNamespace: '' }), /invalid topic name/)
})
