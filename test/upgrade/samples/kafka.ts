import assert from 'node:assert/strict'
import kafkajs, {
  type Admin,
  type Kafka,
  type KafkaJSProtocolError,
  type KafkaMessage,
  type Message,
  type Producer,
} from 'kafkajs'
import { eventually, untilOrTimeout } from '../../harness/eventually.ts'
import { clientAt, type Site } from '../group.ts'
import { createQueue, readQueue, textsOf } from './rocketmq.ts'
import { type Check, END, type Sample } from './sample.ts'

type KafkaSite = Partial<Pick<Site, 'user'>> & { readonly ports: { readonly kafka: number } }

const COMPACT = { name: 'cleanup.policy', value: 'compact' }
/** Without it, a new topic of a Kafka client uses `topic-rules` at level 12. */
export const BY_STORE_TIME = { name: 'ternmq.retention.by.record.time', value: 'false' }
const GZIP = kafkajs.CompressionTypes.GZIP

export const kafkaSamples: readonly Sample[] = [
  {
    about: 'Kafka records',
    level: 1,
    protocols: ['kafka'],
    write: (site, name) => writeRecords(site, name, Date.now()),
  },
  {
    about: 'Kafka transactions, offsets and settings',
    level: 1,
    protocols: ['kafka'],
    write: (site, name) => writeTransactions(site, name, false),
  },
  {
    about: 'an open Kafka transaction',
    level: 1,
    protocols: ['kafka'],
    holdsLog: true,
    write: writeTransactions,
  },
  {
    about: 'Kafka records from before 1970',
    level: 4,
    protocols: ['kafka'],
    write: (site, name) => writeRecords(site, name, Date.UTC(1969, 6, 20)),
  },
  { about: 'a compacted topic', level: 5, protocols: ['kafka'], write: writeCompacted },
]

export function kafkaAt({ ports, user }: KafkaSite, options: Partial<kafkajs.KafkaConfig> = {}): Kafka {
  return new kafkajs.Kafka({
    brokers: [`127.0.0.1:${ports.kafka}`],
    logLevel: kafkajs.logLevel.NOTHING,
    connectionTimeout: 10_000,
    retry: { initialRetryTime: 50, maxRetryTime: 1000, retries: 30 },
    ...(user && { sasl: { mechanism: 'plain', username: user.accessKey, password: user.secretKey } }),
    ...options,
  })
}

export async function withAdmin<Result>(
  site: KafkaSite,
  use: (admin: Admin) => Promise<Result>,
): Promise<Result> {
  const admin = kafkaAt(site).admin()
  return use(admin).finally(() => admin.disconnect())
}

/** The ports of the brokers that a Kafka client learns from this one. */
export async function listedPorts(site: KafkaSite): Promise<number[]> {
  const { brokers } = await withAdmin(site, (admin) => admin.describeCluster())
  return brokers.map(({ port }) => port)
}

export async function produce(site: KafkaSite, topic: string, messages: Message[]): Promise<void> {
  const producer = kafkaAt(site).producer({ allowAutoTopicCreation: false })
  await producer.connect()
  await producer.send({ topic, messages, compression: GZIP }).finally(() => producer.disconnect())
}

/** Reads the committed records before `END`. */
async function readToEnd(site: Site, topic: string): Promise<KafkaMessage[]> {
  const consumer = kafkaAt(site).consumer({ groupId: `${topic}.reader`, maxWaitTimeInMs: 100 })
  const messages: KafkaMessage[] = []
  const hasEnded = (): boolean => String(messages.at(-1)?.value) === END
  try {
    await consumer.subscribe({ topic, fromBeginning: true })
    await consumer.run({ autoCommit: false, eachMessage: async ({ message }) => void messages.push(message) })
    await untilOrTimeout(hasEnded, { withinMs: 60_000, everyMs: 10, signal: site.t.signal })
  } finally {
    await consumer.disconnect()
  }
  assert.ok(hasEnded(), `${topic} has only [${messages.map(({ value }) => value)}]`)
  return messages.slice(0, -1)
}

async function writeRecords(site: Site, name: string, timeMs: number): Promise<Check> {
  const topic = `${name}.clicks`
  const topics = [{ topic, numPartitions: 1, configEntries: site.kafkaConfigs ?? [] }]
  await withAdmin(site, (admin) => admin.createTopics({ topics }))
  const records = [
    { key: Buffer.from('a'), value: Buffer.from('plain'), headers: { source: Buffer.from('web') } },
    { key: Buffer.of(0, 255), value: Buffer.of(1, 0, 2), headers: { attempt: Buffer.of(0, 3) } },
    { key: null, value: null, headers: {} },
  ].map((record, at) => ({ ...record, timestamp: String(timeMs + at), offset: String(at) }))
  await produce(site, topic, records)

  return async (later) => {
    await produce(later, topic, [{ value: END }])
    const read = await readToEnd(later, topic)
    assert.deepEqual(
      read.map(({ headers, key, offset, timestamp, value }) => ({ key, value, headers, timestamp, offset })),
      records,
    )
  }
}

/** Aborts a transaction, commits one with an offset, and can leave one open. */
export async function writeTransactions(site: Site, name: string, leavesOpen = true): Promise<Check> {
  const [topic, groupId] = [`${name}.payments`, `${name}.loader`]
  const producerAt = (at: Site): Producer =>
    kafkaAt(at).producer({ transactionalId: name, transactionTimeout: 900_000 })
  const begin = async (producer: Producer, value: string) => {
    const transaction = await producer.transaction()
    const [sent] = await transaction.send({ topic, messages: [{ key: value, value }] })
    return { transaction, offset: sent?.baseOffset ?? '' }
  }
  const { clusterId } = await withAdmin(site, async (admin) => {
    const configEntries = [COMPACT, ...(site.kafkaConfigs ?? [])]
    await admin.createTopics({ topics: [{ topic, numPartitions: 1, configEntries }] })
    return admin.describeCluster()
  })
  const producer = producerAt(site)
  await producer.connect()
  site.t.after(() => producer.disconnect())
  await (await begin(producer, 'aborted')).transaction.abort()
  const { offset, transaction } = await begin(producer, 'committed')
  await transaction.sendOffsets({
    consumerGroupId: groupId,
    topics: [{ topic, partitions: [{ partition: 0, offset }] }],
  })
  await transaction.commit()
  if (leavesOpen) await begin(producer, 'open')
  await producer.disconnect()

  return async (later) => {
    await withAdmin(later, async (admin) => {
      assert.equal((await admin.describeCluster()).clusterId, clusterId)
      const [offsets] = await eventually(() => admin.fetchOffsets({ groupId, topics: [topic] }), {
        isFinal: (error) => (error as KafkaJSProtocolError).type !== 'NOT_COORDINATOR_FOR_GROUP',
      })
      assert.equal(offsets?.partitions[0]?.offset, offset)
      const resource = { type: kafkajs.ConfigResourceTypes.TOPIC, name: topic, configNames: [COMPACT.name] }
      const { resources } = await admin.describeConfigs({ resources: [resource], includeSynonyms: false })
      assert.equal(resources[0]?.configEntries[0]?.configValue, COMPACT.value)
    })
    // this producer aborts the open transaction, so the reader must get past that one
    const successor = producerAt(later)
    await successor.connect()
    later.t.after(() => successor.disconnect())
    await (await begin(successor, END)).transaction.commit()
    await successor.disconnect()
    const read = await readToEnd(later, topic)
    assert.deepEqual(
      read.map((record) => `${record.offset} ${record.value}`),
      [`${offset} committed`],
    )
  }
}

async function writeCompacted(site: Site, topic: string): Promise<Check> {
  await using client = await clientAt(site)
  const queue = await createQueue(site, client, topic)
  await site.cli.json(
    'topic',
    'create',
    topic,
    '--broker',
    site.brokerName,
    '--config',
    'cleanup.policy=compact',
  )
  await produce(
    site,
    topic,
    ['a1', 'b1', 'a2', 'c1', 'c2'].map((value) => ({ key: value.slice(0, 1), value })),
  )
  await eventually(async () => {
    await site.cli.json('broker', 'clean-log', '--broker', site.address)
    assert.deepEqual(textsOf(await readQueue(site, queue, { count: 3 })), ['b1', 'a2', 'c2'])
  })

  return async (later) => {
    await produce(later, topic, [{ key: END, value: END }])
    // each replica compacts by itself, so another one may still have replaced values
    const read = await readToEnd(later, topic)
    const last = Object.fromEntries(read.map(({ key, offset, value }) => [key, `${offset} ${value}`]))
    assert.deepEqual(last, { a: '2 a2', b: '1 b1', c: '4 c2' })
  }
}
