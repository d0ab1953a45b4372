import { Kafka, logLevel, Partitioners } from 'kafkajs'

const CELSIUS_MAX = 90

/** A Kafka program: reads the temperatures of all pumps, and writes an alarm for each one that is too high. */
export async function startMonitor(address) {
  const sasl = { mechanism: 'scram-sha-512', username: 'monitor', password: 'monitor-password' }
  const kafka = new Kafka({ brokers: [address], sasl, logLevel: logLevel.ERROR })
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  const consumer = kafka.consumer({ groupId: 'monitor', maxWaitTimeInMs: 100 })
  await producer.connect()
  await consumer.connect()
  await consumer.subscribe({ topic: 'readings', fromBeginning: true })
  await consumer.run({
    async eachMessage({ message }) {
      // The key is the MQTT topic, which the broker has checked against the permissions of the pump.
      const [, pump] = String(message.key).split('/')
      const celsius = Number(String(message.value))
      console.log(`monitor (Kafka): ${pump} has ${celsius} °C`)
      if (celsius <= CELSIUS_MAX) return
      const value = JSON.stringify({ pump, celsius })
      await producer.send({ topic: 'alarms', messages: [{ key: pump, value }] })
    },
  })
  return async () => {
    await consumer.disconnect()
    await producer.disconnect()
  }
}
