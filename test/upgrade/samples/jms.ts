import assert from 'node:assert/strict'
import { once } from 'node:events'
import { Client as StompClient } from '@stomp/stompjs'
import rhea, { type Connection, type EventContext, type Source } from 'rhea'
import { WebSocket } from 'ws'
import { openwire } from '../../gateways/drivers/openwire.ts'
import type { Site } from '../group.ts'
import { createHost } from './amqp.ts'
import { type Check, END, expectReceived, type Sample } from './sample.ts'

export const jmsSamples: readonly Sample[] = [
  {
    about: 'a JMS queue and a durable subscription of AMQP 1.0',
    level: 10,
    protocols: ['amqp'],
    write: writeAmqp10,
  },
  { about: 'a STOMP queue', level: 10, protocols: ['stomp'], write: writeStomp },
  { about: 'a durable subscription of OpenWire', level: 10, protocols: ['openwire'], write: writeOpenWire },
]

/** Runs `use`, and closes the connection. Its links are not closed, so durable subscriptions stay. */
async function withConnection(
  { ports, user }: Site,
  vhost: string,
  use: (connection: Connection) => Promise<void>,
): Promise<void> {
  const connection = rhea.create_container({ id: vhost }).connect({
    ...{ host: '127.0.0.1', port: ports.amqp, hostname: `vhost:${vhost}`, reconnect: false },
    ...(user ? { username: user.accessKey, password: user.secretKey } : { username: 'anonymous' }),
  })
  const failed = new Promise((_, reject) => {
    for (const event of [
      'error',
      'connection_error',
      'disconnected',
      'sender_error',
      'receiver_error',
      'rejected',
    ])
      connection.on(event, ({ error, receiver, sender }: EventContext) =>
        reject(new Error(`${event}: ${JSON.stringify(error ?? (receiver ?? sender ?? connection).error)}`)),
      )
  })
  const work = async (): Promise<void> => {
    await use(connection)
    connection.close()
    await once(connection, 'connection_close')
  }
  await Promise.race([work(), failed]).finally(() => connection.close())
}

async function send(connection: Connection, address: string, prices: Record<string, number>): Promise<void> {
  const sender = connection.open_sender(address)
  await once(sender, 'sendable')
  for (const [body, price] of Object.entries(prices)) {
    sender.send({ body, durable: true, application_properties: { price } })
    await once(sender, 'accepted')
  }
}

async function writeAmqp10(site: Site, vhost: string): Promise<Check> {
  const filter = rhea.filter.selector('price > 5')
  const subscription: Source = {
    address: 'news',
    durable: 2,
    expiry_policy: 'never',
    capabilities: ['topic'],
    filter,
  }
  await createHost(site, vhost)
  await withConnection(site, vhost, async (connection) => {
    await once(
      connection.open_receiver({ name: 'costly', source: subscription, credit_window: 0 }),
      'receiver_open',
    )
    await send(connection, 'topic://news', { cheap: 1, costly: 9 })
    await send(connection, 'queue://work', { done: 1, waiting: 2 })
    const receiver = connection.open_receiver({
      source: 'queue://work',
      credit_window: 0,
      rcv_settle_mode: 1,
    })
    receiver.add_credit(1)
    await once(receiver, 'settled')
  })

  return (later) =>
    withConnection(later, vhost, async (connection) => {
      const receive = (name: string, source: Source | string): string[] => {
        const received: string[] = []
        connection
          .open_receiver({ name, source })
          .on('message', ({ message }: EventContext) =>
            received.push(`${message?.body} ${message?.application_properties?.price}`),
          )
        return received
      }
      // without its subscriber, so the stored selector decides
      await send(connection, 'topic://news', { cheap: 2, [END]: 8 })
      await send(connection, 'queue://work', { [END]: 3 })
      await expectReceived(later, receive('costly', subscription), ['costly 9', `${END} 8`])
      await expectReceived(later, receive('worker', 'queue://work'), ['waiting 2', `${END} 3`])
    })
}

async function withStomp({ ports, user }: Site, use: (client: StompClient) => Promise<void>): Promise<void> {
  const client = new StompClient({
    webSocketFactory: () => new WebSocket(`ws://127.0.0.1:${ports.stomp}`, ['v12.stomp']),
    connectHeaders: user ? { login: user.accessKey, passcode: user.secretKey } : {},
    reconnectDelay: 0,
  })
  const done = new Promise<void>((resolve, reject) => {
    client.onStompError = ({ headers }) => reject(new Error(headers.message))
    client.onWebSocketClose = () => reject(new Error('the WebSocket has closed'))
    client.onConnect = () => void use(client).then(resolve, reject)
  })
  client.activate()
  await done.finally(() => client.deactivate())
}

async function writeStomp(site: Site, name: string): Promise<Check> {
  const destination = `/queue/${name}`
  const publish = (client: StompClient, body: string): Promise<void> =>
    new Promise((resolve) => {
      client.watchForReceipt(body, () => resolve())
      client.publish({ destination, body, headers: { persistent: 'true', receipt: body, type: 'job' } })
    })
  await withStomp(site, (client) => publish(client, 'waiting'))

  return (later) =>
    withStomp(later, async (client) => {
      await publish(client, END)
      const received: string[] = []
      client.subscribe(destination, ({ body, headers }) => received.push(`${headers.type} ${body}`))
      await expectReceived(later, received, ['job waiting', `job ${END}`])
    })
}

/** OpenWire has no client for Node.js, so this is the one of the contract tests. Its send creates the subscription. */
async function writeOpenWire(site: Site, topic: string): Promise<Check> {
  const sender = await openwire.connect(`127.0.0.1:${site.ports.openwire}`, site.user)
  await sender.send(topic, 'waiting').finally(() => sender.close())

  return async (later) => {
    const receiver = await openwire.connect(`127.0.0.1:${later.ports.openwire}`, later.user)
    const { text } = await receiver.receive(topic, topic).finally(() => receiver.close())
    assert.equal(text, 'waiting')
  }
}
