import { connect } from 'amqplib'
import { recorded } from '../vectors/confluent/recorded.ts'
import { kafkaUser } from './kafka-user.ts'
import { REDIRECTED_ID } from './schema-registry.ts'

export const SCHEMA_TOPIC = 'shop.orders'

/**
 * Sends Avro with a key, Protobuf, and a body whose schema cannot be had to a topic, and plain Protobuf to the
 * queue `invoices`.
 * @param ready the line that the server has logged
 */
export async function sendEncoded({ amqpAddresses, kafkaServers }: Record<string, unknown>): Promise<void> {
  const user = await kafkaUser(String(kafkaServers))
  try {
    await user.admin.createTopics({ topics: [{ topic: SCHEMA_TOPIC, numPartitions: 1 }] })
    const messages = [
      { key: recorded('key'), value: recorded('order') },
      { value: recorded('payment') },
      { value: Buffer.of(0, 0, 0, 0, REDIRECTED_ID, 0xff) },
    ]
    await user.producer.send({ topic: SCHEMA_TOPIC, messages })
  } finally {
    await user.close()
  }
  const connection = await connect(`amqp://${amqpAddresses}`)
  try {
    const channel = await connection.createConfirmChannel()
    await channel.assertQueue('invoices')
    channel.sendToQueue('invoices', recorded('payment').subarray(6))
    await channel.waitForConfirms()
  } finally {
    await connection.close()
  }
}
