import { connect } from 'amqplib'

/** A RabbitMQ program: takes alarms from a queue, which several workers can share, and stops the pump. */
export async function startWorker(address) {
  const connection = await connect(`amqp://worker:worker-password@${address}`)
  const channel = await connection.createConfirmChannel()
  await channel.prefetch(1)
  await channel.consume('repairs', (message) => {
    const { pump, celsius } = JSON.parse(message.content)
    console.log(`worker (AMQP): stopping ${pump}`)
    // This routing key is the MQTT topic commands/pump-1. The alarm is done when the broker has the command.
    const command = Buffer.from(`stop at ${celsius} °C`)
    channel.publish('amq.topic', `commands.${pump}`, command, { persistent: true }, (error) => {
      if (!error) channel.ack(message)
    })
  })
  return async () => {
    await channel.waitForConfirms()
    await connection.close()
  }
}
