import { once } from 'node:events'
import { connect } from 'amqplib'
import { ClientError } from '#ternmq/client/index.ts'
import { clientAt, type Site } from './group.ts'
import { amqpUrl, createHost } from './samples/amqp.ts'
import { kafkaAt, withAdmin } from './samples/kafka.ts'
import { deviceAt, sessionOf } from './samples/mqtt.ts'
import type { Needs } from './samples/sample.ts'

/** How one protocol takes part in the load. */
export interface LoadClient extends Needs {
  readonly about: string
  /** Whether consumed messages stay, so that another group can read them. */
  readonly keepsMessages: boolean
  create(site: Site, name: string): Promise<unknown>
  /** Starts a consumer, and returns a producer. */
  connect(site: Site, reader: Reader): Promise<Link>
}

export interface Reader {
  readonly name: string
  readonly group: string
  /** @param place as the send has returned it */
  onMessage(body: string, place: string): void
}

export interface Link {
  /**
   * @returns the place of the message, which is empty if it has none; false if the message was not acknowledged
   * @throws if the link must be replaced
   */
  send(body: string): Promise<string | false>
  close(): Promise<unknown>
}

/** Each tenth message is a timer message. */
const rocketmq: LoadClient = {
  ...{ about: 'RocketMQ', level: 1, protocols: [], keepsMessages: true },
  async create(site, topic) {
    await using client = await clientAt(site)
    await client.admin.createTopic({ topic, queueCount: 2 })
  },
  async connect(site, { group, name: topic, onMessage }) {
    const client = await clientAt(site)
    const isTimer = (body: string): boolean => body.endsWith('0')
    const placeOf = (
      body: string,
      at: { queue: { brokerName: string; queueId: number }; queueOffset: number },
    ): string => (isTimer(body) ? '' : `${at.queue.brokerName}:${at.queue.queueId}:${at.queueOffset}`)
    const consumer = client.consumer({ group, topic, from: 'earliest' })
    void consumer.run((message) => onMessage(message.text, placeOf(message.text, message)))
    const producer = client.producer()
    return {
      async send(body) {
        try {
          const sent = await producer.send({ topic, body, ...(isTimer(body) && { delayMs: 1500 }) })
          return sent.status === 'SEND_OK' && placeOf(body, sent)
        } catch (error) {
          // the client reconnects by itself
          if (error instanceof ClientError) return false
          throw error
        }
      },
      close: () => client.close({ drainMs: 1000 }),
    }
  },
}

const kafka: LoadClient = {
  ...{ about: 'Kafka', level: 1, protocols: ['kafka'], keepsMessages: true },
  create: (site, topic) =>
    withAdmin(site, (admin) => admin.createTopics({ topics: [{ topic, numPartitions: 2 }] })),
  async connect(site, { group, name: topic, onMessage }) {
    // KafkaJS would keep asking a member that no longer leads
    const retry = { initialRetryTime: 50, retries: 3, restartOnFailure: async () => false }
    const client = kafkaAt(site, { retry })
    const producer = client.producer({ retry })
    const consumer = client.consumer({
      groupId: group,
      retry,
      maxWaitTimeInMs: 200,
      sessionTimeout: 6000,
      heartbeatInterval: 1000,
    })
    let crash: Error | undefined
    consumer.on(consumer.events.CRASH, ({ payload }) => {
      crash = payload.error
    })
    const close = () => Promise.all([producer.disconnect(), consumer.disconnect()])
    try {
      await producer.connect()
      await consumer.subscribe({ topic, fromBeginning: true })
      await consumer.run({
        eachMessage: async ({ message, partition }) =>
          onMessage(String(message.value), `${partition}:${message.offset}`),
      })
    } catch (error) {
      await close()
      throw error
    }
    return {
      async send(value) {
        if (crash) throw crash
        const [sent] = await producer.send({ topic, messages: [{ value }] })
        return `${sent?.partition}:${sent?.baseOffset}`
      },
      close,
    }
  },
}

const amqp: LoadClient = {
  ...{ about: 'AMQP', level: 6, protocols: ['amqp'], keepsMessages: false },
  create: createHost,
  async connect(site, { name, onMessage }) {
    const connection = await connect(amqpUrl(site, name))
    const ended = once(connection, 'close').then(() =>
      Promise.reject(new Error('the AMQP connection has closed')),
    )
    const unlessEnded = <Result>(work: Promise<Result>): Promise<Result> => Promise.race([work, ended])
    const channel = await unlessEnded(connection.createConfirmChannel())
    channel.on('error', (error) => connection.emit('error', error))
    await channel.assertQueue(name)
    await channel.consume(name, (message) => {
      if (!message) return
      onMessage(String(message.content), '')
      channel.ack(message)
    })
    return {
      async send(body) {
        channel.sendToQueue(name, Buffer.from(body), { persistent: true })
        await unlessEnded(channel.waitForConfirms())
        return ''
      },
      close: () => unlessEnded(connection.close()),
    }
  },
}

/** The session subscribes only once, so its subscription must survive. */
const mqtt: LoadClient = {
  ...{ about: 'MQTT', level: 6, protocols: ['mqtt'], keepsMessages: false },
  async create(site, name) {
    await using device = await deviceAt(site, sessionOf(name))
    await device.client.subscribeAsync(name, { qos: 1 })
  },
  async connect(site, { name, onMessage }) {
    const { client, received } = await deviceAt(site, sessionOf(name))
    for (const body of received) onMessage(body, '')
    client.on('message', (_, payload) => onMessage(String(payload), ''))
    const ended = new Promise<undefined>((resolve) => client.once('close', () => resolve(undefined)))
    return {
      async send(body) {
        if (await Promise.race([client.publishAsync(name, body, { qos: 1 }), ended])) return ''
        throw new Error('the MQTT connection has closed')
      },
      close: () => client.endAsync(true),
    }
  },
}

export const LOAD_CLIENTS = [rocketmq, kafka, amqp, mqtt]
