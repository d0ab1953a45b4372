import { EventEmitter, once } from 'node:events'
import { connect } from 'amqplib'
import rhea, { type EventContext } from 'rhea'
import { endpointOf } from '#ternmq/base/written/address.ts'
import { TestOpenWireClient } from '#ternmq/modules/amqp/openwire/test-kit/test-client.ts'
import { type Client, type Driver, dial } from '../../test/gateways/drivers/driver.ts'

/** The connection of a quiet client to its topic or queue. After its first message, it asks for no new state. */
export interface QuietConnection {
  send(text: string): Promise<void>
  receive(): ReturnType<Client['receive']>
}

type Received = Awaited<ReturnType<Client['receive']>>

/** The drivers of these protocols create a consumer for each message, which a full broker may refuse. */
const OWN: Readonly<Record<string, (address: string, name: string) => Promise<QuietConnection>>> = {
  amqp,
  amqp10,
  openwire,
}

/** @param isFirst whether the topic must be created */
export async function quietConnection(
  driver: Driver,
  address: string,
  isFirst: boolean,
): Promise<QuietConnection> {
  // a topic and a queue of the same name would be one destination for some protocols
  const name = `quiet-${driver.protocol}`
  const own = OWN[driver.protocol]
  if (own) return own(address, name)
  const client = await driver.connect(address)
  if (isFirst && !driver.usesQueues) await client.createTopic?.(name)
  return { send: (text) => client.send(name, text), receive: () => client.receive(name, name) }
}

/** Keeps what the broker has pushed until it is taken. */
class Inbox<Item> {
  readonly #items: Item[] = []
  readonly #events = new EventEmitter()
  #failure: Error | undefined

  put(item: Item): void {
    this.#items.push(item)
    this.#events.emit('change')
  }

  fail(reason: unknown): void {
    this.#failure ??= new Error(String(reason))
    this.#events.emit('change')
  }

  async take(): Promise<Item> {
    for (;;) {
      const item = this.#items.shift()
      if (item !== undefined) return item
      if (this.#failure) throw this.#failure
      await once(this.#events, 'change')
    }
  }
}

async function amqp(address: string, queue: string): Promise<QuietConnection> {
  const inbox = new Inbox<Received>()
  const fail = (error: unknown): void => inbox.fail(error ?? 'the connection is closed')
  const connection = await connect(`amqp://${address}`, { noDelay: true })
  const channel = await connection.on('error', fail).on('close', fail).createConfirmChannel()
  await channel.on('error', fail).assertQueue(queue)
  await channel.prefetch(10)
  await channel.consume(queue, (message) => {
    if (message) inbox.put({ text: String(message.content), ack: async () => channel.ack(message) })
    else fail('the broker has cancelled the consumer')
  })
  return {
    send(text) {
      channel.sendToQueue(queue, Buffer.from(text), { persistent: true })
      return channel.waitForConfirms()
    },
    receive: () => inbox.take(),
  }
}

async function amqp10(address: string, queue: string): Promise<QuietConnection> {
  const [inbox, replies] = [new Inbox<Received>(), new Inbox<true>()]
  const options = { ...endpointOf(address), reconnect: false, tcp_no_delay: true }
  const connection = rhea.create_container().connect(options)
  for (const event of [
    'connection_error',
    'session_error',
    'sender_error',
    'receiver_error',
    'rejected',
    'disconnected',
  ])
    connection.on(event, ({ delivery, receiver, sender }: EventContext) => {
      const { error } = delivery?.remote_state ?? receiver ?? sender ?? connection
      for (const each of [inbox, replies]) each.fail(`${event} ${error?.description ?? ''}`)
    })
  connection
    .open_receiver({ source: `queue://${queue}`, credit_window: 10, autoaccept: false })
    .on('message', ({ delivery, message }: EventContext) =>
      inbox.put({ text: String(message?.body), ack: async () => delivery?.accept() }),
    )
  const sender = connection.open_sender(`queue://${queue}`)
  sender.once('sendable', () => replies.put(true)).on('accepted', () => replies.put(true))
  await replies.take()
  return {
    async send(body) {
      sender.send({ body, durable: true })
      await replies.take()
    },
    receive: () => inbox.take(),
  }
}

async function openwire(address: string, queue: string): Promise<QuietConnection> {
  const [inbox, replies] = [new Inbox<Received>(), new Inbox<true>()]
  const client = new TestOpenWireClient(await dial(address), `${queue}-${Date.now()}`)
  client.onEvent = () => {
    for (const message of client.messages.splice(0))
      inbox.put({ text: String(message.content), ack: async () => client.ack([message]) })
    for (const event of client.take()) {
      if (event === 'ok') replies.put(true)
      else if (/^(refused|error|closed)/.test(event)) for (const each of [inbox, replies]) each.fail(event)
    }
  }
  client.greet()
  client.logIn()
  await replies.take()
  client.consume(queue, { needsResponse: true })
  await replies.take()
  return {
    async send(text) {
      client.send(queue, text, { needsResponse: true })
      await replies.take()
    },
    receive: () => inbox.take(),
  }
}
