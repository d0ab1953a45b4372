// A Kafka producer and a RocketMQ consumer on one topic. It requires `npm install kafkajs`, and a
// broker with a port for Kafka clients: `ternmq start --kafka-listen-port 9092`.
import assert from 'node:assert/strict'
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import { connect } from 'ternmq/client'

const brokers = (process.env.KAFKA_BOOTSTRAP_SERVERS ?? '127.0.0.1:9092').split(',')
const kafka = new Kafka({ brokers, logLevel: logLevel.ERROR })
const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
await producer.connect()
await producer.send({
  topic: 'orders.created',
  messages: [
    { key: 'order-1', value: 'a book', headers: { TAGS: 'paid', country: 'NZ' } },
    { key: 'order-2', value: 'a lamp', headers: { TAGS: 'unpaid', country: 'FR' } },
    { key: 'order-3', value: 'a kite', headers: { TAGS: 'paid', country: 'JP' } },
  ],
})
await producer.disconnect()

// RocketMQ's names have % in place of a dot. The header TAGS is the tag, and the others are properties.
const client = await connect({ namesrv: process.env.NAMESRV_ADDR ?? '127.0.0.1:9876' })
const consumer = client.consumer({
  group: 'kafka-shipping',
  topic: 'orders%created',
  filter: 'paid',
  from: 'earliest',
})
const received = []
await consumer.run(({ keys, properties, text }) => {
  const line = `${keys[0]}: ${text} to ${properties.get('country')}`
  console.log(`received ${line}`)
  if (received.push(line) === 2) void consumer.close()
})
await client.close()
assert.deepEqual(received.sort(), ['order-1: a book to NZ', 'order-3: a kite to JP'])
