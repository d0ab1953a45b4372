import kafkajs, { type Admin, type Kafka, type Producer } from 'kafkajs'

export const TOPIC = 'web.clicks'
export const GROUP = 'warehouse.loader:v2'

/** What Spring's retry topics put into a header. It does not fit into the properties of a message. */
export const STACK_TRACE = '\tat shop.Listener.on(x.java)\n'.repeat(950)

export interface KafkaUser {
  readonly kafka: Kafka
  readonly admin: Admin
  readonly producer: Producer
  close(): Promise<void>
}

/** Creates a compacted topic with KafkaJS, and fills it with records that RocketMQ's messages cannot express. */
export async function kafkaUser(address: string): Promise<KafkaUser> {
  const kafka = new kafkajs.Kafka({
    brokers: [address],
    clientId: 'shop',
    logLevel: kafkajs.logLevel.NOTHING,
    connectionTimeout: 30_000,
  })
  const [admin, producer] = [
    kafka.admin(),
    kafka.producer({ createPartitioner: kafkajs.Partitioners.DefaultPartitioner }),
  ]
  await Promise.all([admin.connect(), producer.connect()])
  const configEntries = [{ name: 'cleanup.policy', value: 'compact' }]
  await admin.createTopics({ topics: [{ topic: TOPIC, numPartitions: 3, configEntries }] })
  const messages = [
    { key: 'c-2', value: 'plain web%clicks' },
    { key: '{"id": 5}', value: 'json key', headers: { source: 'web', attempt: Buffer.from([0, 0, 0, 3]) } },
    { key: Buffer.from([0, 0, 0, 42]), value: 'binary key' },
    { key: 'gone', value: null },
    { key: 'failed', value: 'dead letter', headers: { trace: STACK_TRACE } },
  ]
  await producer.send({ topic: TOPIC, messages })
  return {
    kafka,
    admin,
    producer,
    close: async () => void (await Promise.all([admin.disconnect(), producer.disconnect()])),
  }
}
