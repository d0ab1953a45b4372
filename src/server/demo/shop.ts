import { setTimeout as sleep } from 'node:timers/promises'
import { connect as connectAmqp } from 'amqplib'
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import { connectAsync } from 'mqtt'

export type ShopAddresses = Readonly<Record<'kafka' | 'amqp' | 'mqtt', string>>

const ORDER_INTERVAL_MS = 250
const READING_INTERVAL_MS = 1000
const SLOW_CONSUMER_MS = 1000

/** The shop opens with this many orders, so that the dashboard has a backlog and dead letters at once. */
const FIRST_ORDERS = 200

/** One of this many orders has no city, so the worker rejects it. */
const BAD_ORDER_INTERVAL = 40

const CITIES = ['Bern', 'Lima', 'Osaka', 'Tunis', 'Xi’an']
const ITEMS = ['tea', 'bread', 'cheese', 'apples', 'rice', 'milk', 'olives']
const FRIDGES = ['fridge-1', 'fridge-2', 'fridge-3']
const OFFLINE_FRIDGE = 'fridge-4'

/** The clients of `ternmq demo`. They use the usual libraries of their protocols, and run until the process ends. */
export class Shop {
  /** Rejects when a client fails. */
  readonly failure: Promise<never>
  readonly #addresses: ShopAddresses
  #fail: (error: unknown) => void = () => undefined

  constructor(addresses: ShopAddresses) {
    this.#addresses = addresses
    this.failure = new Promise((_, reject) => {
      this.#fail = reject
    })
  }

  async open(): Promise<void> {
    const admin = this.#kafka('setup').admin()
    await admin.createTopics({ topics: ['orders', 'fridges'].map((topic) => ({ topic, numPartitions: 3 })) })
    await admin.disconnect()
    await this.#startWorker()
    await Promise.all([
      this.#startCheckout(),
      this.#startGroup('billing', 0),
      this.#startGroup('analytics', SLOW_CONSUMER_MS),
      this.#startFridges(),
    ])
  }

  #kafka(clientId: string): Kafka {
    return new Kafka({ clientId, brokers: [this.#addresses.kafka], logLevel: logLevel.NOTHING })
  }

  async #startCheckout(): Promise<void> {
    const producer = this.#kafka('checkout').producer({ createPartitioner: Partitioners.DefaultPartitioner })
    // One order per batch, because a fetch returns whole batches.
    const send = (id: number): Promise<unknown> => producer.send({ topic: 'orders', messages: [orderOf(id)] })
    await producer.connect()
    for (let id = 0; id < FIRST_ORDERS; id++) await send(id)
    this.#repeat(ORDER_INTERVAL_MS, (round) => send(FIRST_ORDERS + round))
  }

  async #startGroup(groupId: string, msPerOrder: number): Promise<void> {
    // KafkaJS finishes one partition's records first. With large fetches, the others would wait so long that they are stuck.
    const consumer = this.#kafka(groupId).consumer({
      groupId,
      ...(msPerOrder > 0 && { maxBytesPerPartition: 1 }),
    })
    await consumer.subscribe({ topic: 'orders', fromBeginning: true })
    await consumer.run({ autoCommitThreshold: 1, eachMessage: () => sleep(msPerOrder) })
  }

  async #startWorker(): Promise<void> {
    const clientProperties = { connection_name: 'shipping-worker' }
    const connection = await connectAmqp(`amqp://${this.#addresses.amqp}`, { clientProperties })
    const channel = await connection.on('error', this.#fail).createChannel()
    await channel.assertQueue('shipping.failed')
    await channel.assertQueue('shipping', { deadLetterExchange: '', deadLetterRoutingKey: 'shipping.failed' })
    await channel.bindQueue('shipping', 'amq.topic', 'orders.#')
    await channel.prefetch(10)
    await channel.consume('shipping', (message) => {
      if (!message) return
      // The user of the demo may send any text.
      if (message.content.includes('"city"')) channel.ack(message)
      else channel.reject(message, false)
    })
  }

  async #startFridges(): Promise<void> {
    const connect = async (clientId: string): ReturnType<typeof connectAsync> => {
      const client = await connectAsync(`mqtt://${this.#addresses.mqtt}`, { clientId, clean: false })
      await client.on('error', this.#fail).subscribeAsync('prices/#', { qos: 1 })
      return client
    }
    await (await connect(OFFLINE_FRIDGE)).endAsync()
    for (const [index, name] of FRIDGES.entries()) {
      const fridge = await connect(name)
      await fridge.publishAsync(`prices/${ITEMS[index]}`, `${index + 2}.50`, { qos: 1, retain: true })
      this.#repeat(READING_INTERVAL_MS, (round) => {
        const celsius = Number((4 + Math.sin(round / 20 + index)).toFixed(1))
        return fridge.publishAsync(`fridges/${name}/temperature`, JSON.stringify({ celsius }), { qos: 1 })
      })
    }
  }

  #repeat(intervalMs: number, work: (round: number) => Promise<unknown>): void {
    const loop = async (): Promise<never> => {
      for (let round = 0; ; round++) await Promise.all([work(round), sleep(intervalMs)])
    }
    loop().catch(this.#fail)
  }
}

function orderOf(id: number): { key: string; value: string } {
  const city = id % BAD_ORDER_INTERVAL === 0 ? undefined : CITIES[id % CITIES.length]
  return { key: `order-${id}`, value: JSON.stringify({ id, item: ITEMS[id % ITEMS.length], city }) }
}
