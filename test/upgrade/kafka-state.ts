import assert from 'node:assert/strict'
import kafkajs, { type Kafka, type KafkaJSProtocolError } from 'kafkajs'
import type { BrokerProcess } from '../harness/broker-process.ts'
import { eventually, until } from '../harness/eventually.ts'

const TOPIC = 'web.clicks'
const GROUP = 'warehouse.loader'

/** Writes each kind of state that Kafka clients leave in a store, and checks it later. */
export class KafkaState {
  readonly #committed: string[] = []
  #groupOffset = ''
  #readerCount = 0
  #clusterId: string | undefined

  /** For a restored broker, which continues on its own. */
  copy(): KafkaState {
    const copy = new KafkaState()
    copy.#committed.push(...this.#committed)
    copy.#groupOffset = this.#groupOffset
    copy.#readerCount = this.#readerCount
    copy.#clusterId = this.#clusterId
    return copy
  }

  /** Commits a transaction with an offset, aborts one, and leaves one open. */
  async write(broker: BrokerProcess): Promise<void> {
    const kafka = clientOf(broker)
    const round = this.#committed.length
    const admin = kafka.admin()
    const producer = kafka.producer({ transactionalId: 'tills', transactionTimeout: 900_000 })
    try {
      const configEntries = [{ name: 'cleanup.policy', value: 'compact' }]
      if (round === 0)
        await admin.createTopics({ topics: [{ topic: TOPIC, numPartitions: 1, configEntries }] })
      const { clusterId } = await admin.describeCluster()
      this.#clusterId ??= clusterId
      assert.equal(clusterId, this.#clusterId)
      await producer.connect()
      const begin = async (value: string) => {
        const transaction = await producer.transaction()
        const [sent] = await transaction.send({ topic: TOPIC, messages: [{ key: value, value }] })
        return { transaction, offset: sent?.baseOffset ?? '' }
      }
      await (await begin(`aborted ${round}`)).transaction.abort()
      const { offset, transaction } = await begin(`committed ${round}`)
      const topics = [{ topic: TOPIC, partitions: [{ partition: 0, offset }] }]
      await transaction.sendOffsets({ consumerGroupId: GROUP, topics })
      await transaction.commit()
      this.#committed.push(`committed ${round}`)
      this.#groupOffset = offset
      await begin(`open ${round}`)
    } finally {
      await Promise.all([producer.disconnect(), admin.disconnect()])
    }
  }

  /** Also writes a new round. Its producer aborts the open transaction, so the reader must get past that one. */
  async check(broker: BrokerProcess): Promise<void> {
    const kafka = clientOf(broker)
    const admin = kafka.admin()
    const consumer = kafka.consumer({ groupId: `reader-${this.#readerCount++}`, maxWaitTimeInMs: 100 })
    try {
      const [offsets] = await eventually(() => admin.fetchOffsets({ groupId: GROUP, topics: [TOPIC] }), {
        isFinal: (error) => (error as KafkaJSProtocolError).type !== 'NOT_COORDINATOR_FOR_GROUP',
      })
      assert.equal(offsets?.partitions[0]?.offset, this.#groupOffset)
      const resource = {
        type: kafkajs.ConfigResourceTypes.TOPIC,
        name: TOPIC,
        configNames: ['cleanup.policy'],
      }
      const { resources } = await admin.describeConfigs({ resources: [resource], includeSynonyms: false })
      assert.equal(resources[0]?.configEntries[0]?.configValue, 'compact')
      await this.write(broker)
      const values: string[] = []
      await consumer.subscribe({ topic: TOPIC, fromBeginning: true })
      await consumer.run({ eachMessage: async ({ message }) => void values.push(String(message.value)) })
      await until(() => values.includes(this.#committed.at(-1) ?? ''))
      assert.deepEqual(values, this.#committed)
    } finally {
      await Promise.all([consumer.disconnect(), admin.disconnect()])
    }
  }
}

/** The ports of the brokers that a Kafka client learns from this one. */
export async function listedPorts(broker: BrokerProcess): Promise<number[]> {
  const admin = clientOf(broker).admin()
  const { brokers } = await admin.describeCluster().finally(() => admin.disconnect())
  return brokers.map(({ port }) => port)
}

export function clientOf({ host, ports }: BrokerProcess): Kafka {
  return new kafkajs.Kafka({
    brokers: [`${host}:${ports.kafka}`],
    logLevel: kafkajs.logLevel.NOTHING,
    connectionTimeout: 10_000,
  })
}
