import assert from 'node:assert/strict'
import kafkajs from 'kafkajs'
import { endpointOf, endpointText } from '#ternmq/base/written/address.ts'
import { connect } from '#ternmq/client/index.ts'
import { timeOf } from '#ternmq/modules/rocketmq/grpc/codec/times.ts'
import {
  assertStatus,
  message,
  messagesIn,
  receiveRequest,
} from '#ternmq/modules/rocketmq/grpc/test-kit/test-grpc.ts'
import { clientOptionsOf, withGrpc } from '../traffic.ts'
import { type Exchange, CLIENTS_TOPIC as topic } from './exchange.ts'

export const remoting: Exchange = async ({ addresses: { namesrv }, ca, user }, name) => {
  const client = await connect(clientOptionsOf({ ca, namesrv, user }))
  try {
    await client.producer().send({ topic, body: name })
    await new Promise<void>((resolve, reject) => {
      const consumer = client.consumer({ group: name, topic, from: 'earliest' })
      consumer.run(({ text }) => (text === name ? resolve() : undefined)).catch(reject)
    })
  } finally {
    await client.close({ drainMs: 200 })
  }
}

export const grpc: Exchange = async ({ addresses, ca, user }, name) => {
  const first = endpointOf(addresses.grpc)
  // as the official clients do, it names the address with which it is configured
  const route = await withGrpc(
    first,
    user,
    (client) => client.ask('QueryRoute', { topic: { name: topic }, endpoints: { addresses: [first] } }),
    ca,
  )
  assertStatus(route.status, 'OK')
  const broker = route.messageQueues[0]?.broker?.endpoints?.addresses[0] ?? assert.fail('no route')
  await withGrpc(
    broker,
    user,
    async (client) => {
      // a group begins where the queue ends at its first call
      for (let bodies: string[] = []; !bodies.includes(name); ) {
        assertStatus((await client.ask('SendMessage', { messages: [message(topic, name)] })).status, 'OK')
        const request = receiveRequest(name, topic, { longPollingTimeout: timeOf(200) })
        bodies = messagesIn(await client.post('ReceiveMessage', request).ended).map(({ body }) =>
          String(body),
        )
      }
    },
    ca,
  )
}

export const kafka: Exchange = async ({ addresses, ca, kafkaBrokers, user }, name) => {
  const client = new kafkajs.Kafka({
    brokers: [addresses.kafka],
    ssl: ca !== undefined,
    ...{ logLevel: kafkajs.logLevel.NOTHING, connectionTimeout: 10_000, retry: { retries: 1 } },
    ...(user && { sasl: { mechanism: 'plain', username: user.accessKey, password: user.secretKey } }),
  })
  const admin = client.admin()
  const producer = client.producer({ createPartitioner: kafkajs.Partitioners.DefaultPartitioner })
  const consumer = client.consumer({ groupId: name, maxWaitTimeInMs: 200 })
  try {
    await producer.connect()
    await producer.send({ topic, messages: [{ value: name }] })
    const { brokers } = await admin.describeCluster()
    assert.deepEqual(brokers.map(endpointText).sort(), kafkaBrokers.toSorted())
    await consumer.subscribe({ topic, fromBeginning: true })
    await new Promise<void>((resolve, reject) => {
      consumer.on(consumer.events.CRASH, ({ payload }) => reject(payload.error))
      consumer
        .run({ eachMessage: async ({ message }) => (String(message.value) === name ? resolve() : undefined) })
        .catch(reject)
    })
  } finally {
    await Promise.all([admin, producer, consumer].map((each) => each.disconnect()))
  }
}
