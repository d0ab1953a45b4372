// Prints the records that a topic has, and ends: `node examples/kafka-read.mjs TOPIC`. It uses only KafkaJS.
import { randomUUID } from 'node:crypto'
import { Kafka, logLevel } from 'kafkajs'

// On Node.js 24, KafkaJS causes a harmless TimeoutNegativeWarning.
process.removeAllListeners('warning')

const [topic = 'sensors'] = process.argv.slice(2)
const brokers = (process.env.KAFKA_BOOTSTRAP_SERVERS ?? '127.0.0.1:9092').split(',')
const kafka = new Kafka({ brokers, logLevel: logLevel.ERROR })

const admin = kafka.admin()
await admin.connect()
if (!(await admin.listTopics()).includes(topic)) {
  console.error(`There is no topic ${topic}. Create it first: npx ternmq topic create ${topic}`)
  process.exit(1)
}
const partitions = (await admin.fetchTopicOffsets(topic)).filter(({ low, high }) => low !== high)
const lastOffsets = new Map(partitions.map(({ partition, high }) => [partition, Number(high) - 1]))

if (lastOffsets.size === 0) console.log(`${topic} has no records`)
else {
  const groupId = `kafka-read-${randomUUID()}`
  const consumer = kafka.consumer({ groupId, maxWaitTimeInMs: 100 })
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  await new Promise((resolve, reject) => {
    const eachMessage = async ({ message }) => console.log(`key=${message.key} value=${message.value}`)
    consumer.on(consumer.events.END_BATCH_PROCESS, ({ payload: { partition, lastOffset } }) => {
      if (Number(lastOffset) >= lastOffsets.get(partition)) lastOffsets.delete(partition)
      if (lastOffsets.size === 0) resolve()
    })
    consumer.run({ eachMessage, autoCommit: false }).catch(reject)
  })
  await consumer.disconnect()
  await admin.deleteGroups([groupId])
}
await admin.disconnect()
