import { on, once } from 'node:events'
import rhea from 'rhea'

/** The connections of one check. Its destinations have its name. */
export class RheaScene {
  #connections = []

  constructor(name, broker) {
    this.name = name
    this.broker = broker
  }

  async open() {
    this.connection = await this.connect()
  }

  async connect(options) {
    const connection = rhea
      .create_container()
      .connect({ host: 'localhost', port: this.broker.ports.amqp, reconnect: false, ...options })
    this.#connections.push(connection.on('disconnected', () => undefined))
    await once(connection, 'connection_open')
    return connection
  }

  /** Waits until each message is accepted. */
  async send(address, ...messages) {
    const sender = this.connection.open_sender({ target: { address } })
    const accepted = on(sender, 'accepted')
    for (const message of messages) {
      if (!sender.sendable()) await once(sender, 'sendable')
      sender.send(message)
    }
    for (const _ of messages) await accepted.next()
  }

  /** Returns a receiver whose `take` waits for the next `message` and `delivery`. */
  async receiver(source, options, connection = this.connection) {
    const receiver = connection.open_receiver({ source, ...options })
    const messages = on(receiver, 'message')
    await once(receiver, 'receiver_open')
    return Object.assign(receiver, { take: async () => (await messages.next()).value[0] })
  }

  close() {
    for (const connection of this.#connections) connection.close()
  }
}
