// Prepares and reads topics for the checks of tools, Streams and Connect, with kafkajs.
import { randomUUID } from 'node:crypto'
import kafkajs from 'kafkajs'

export class Topics {
  #kafka
  #clients = []

  constructor(address, sasl) {
    this.#kafka = new kafkajs.Kafka({
      brokers: [address],
      sasl,
      logLevel: kafkajs.logLevel.NOTHING,
      retry: { retries: 10 },
    })
    this.admin = this.#own(this.#kafka.admin())
  }

  async create(topic, numPartitions = 1) {
    await this.admin.connect()
    await this.admin.createTopics({ topics: [{ topic, numPartitions, replicationFactor: 1 }] })
  }

  async producer(options = {}) {
    const producer = this.#own(
      this.#kafka.producer({ createPartitioner: kafkajs.Partitioners.DefaultPartitioner, ...options }),
    )
    await producer.connect()
    return producer
  }

  async send(topic, values) {
    const producer = await this.producer()
    await producer.send({ topic, messages: values.map((value) => ({ value })) })
    await producer.disconnect()
  }

  /** @returns a list that grows with the committed records of a topic, each as `[key, value]` in text */
  async follow(topic, groupId = randomUUID()) {
    const records = []
    const consumer = this.#own(this.#kafka.consumer({ groupId, maxWaitTimeInMs: 200 }))
    await consumer.connect()
    await consumer.subscribe({ topic, fromBeginning: true })
    await consumer.run({
      eachMessage: async ({ message }) => records.push([message.key?.toString(), message.value?.toString()]),
    })
    return records
  }

  async close() {
    await Promise.all(this.#clients.splice(0).map((client) => client.disconnect()))
  }

  #own(client) {
    this.#clients.push(client)
    return client
  }
}
