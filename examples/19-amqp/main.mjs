// A RabbitMQ program, unchanged. It requires `npm install amqplib`, and a broker with a port for
// AMQP clients: `ternmq start --amqp-listen-port 5672`.
import assert from 'node:assert/strict'
import { connect } from 'amqplib'

const connection = await connect(process.env.AMQP_URL ?? 'amqp://127.0.0.1:5672')
const channel = await connection.createConfirmChannel()
await channel.assertExchange('shop', 'topic')
await channel.assertQueue('shipping.failed')
await channel.assertQueue('shipping', { deadLetterExchange: '', deadLetterRoutingKey: 'shipping.failed' })
await channel.bindQueue('shipping', 'shop', 'order.paid.*')

channel.publish('shop', 'order.paid.nz', Buffer.from('a book'), { persistent: true })
channel.publish('shop', 'order.unpaid.fr', Buffer.from('a lamp'), { persistent: true })
channel.publish('shop', 'order.paid.jp', Buffer.from('a piano'), { persistent: true })
await channel.waitForConfirms()

const received = []
await channel.prefetch(10)
await new Promise((resolve, reject) => {
  const ship = (message) => {
    const item = String(message.content)
    console.log(`received ${message.fields.routingKey}: ${item}`)
    if (item === 'a piano') channel.reject(message, false)
    else channel.ack(message)
    if (received.push(item) === 2) resolve()
  }
  channel.consume('shipping', ship).catch(reject)
})
await channel.close()
await connection.close()
assert.deepEqual(received, ['a book', 'a piano'])
console.log('the piano is a dead letter: ternmq queue browse shipping.failed')
