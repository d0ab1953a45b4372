import assert from 'node:assert/strict'
import { Client as StompClient } from '@stomp/stompjs'
import { connect } from 'amqplib'
import { connectAsync } from 'mqtt'
import rhea, { type EventContext } from 'rhea'
import { WebSocket } from 'ws'
import { endpointOf } from '#ternmq/base/written/address.ts'
import { openwire as openwireDriver } from '../../gateways/drivers/openwire.ts'
import { netTrusting } from '../traffic.ts'
import type { Exchange } from './exchange.ts'

/** What RabbitMQ's clients send if they are given no user. */
const GUEST = { accessKey: 'guest', secretKey: 'guest' }

/** Node.js trusts the certificates of the plan by NODE_EXTRA_CA_CERTS. */
const scheme = (plain: string, ca: string | undefined): string => `${plain}${ca ? 's' : ''}://`

export const amqp: Exchange = async ({ addresses, ca, user = GUEST }, name) => {
  const connection = await connect(
    `${scheme('amqp', ca)}${user.accessKey}:${user.secretKey}@${addresses.amqp}`,
  )
  const received = new Promise<Buffer | undefined>((resolve, reject) => {
    connection.on('error', reject)
    const work = async (): Promise<void> => {
      const channel = await connection.createChannel()
      channel.on('error', reject)
      await channel.assertQueue(name)
      await channel.consume(name, (message) => resolve(message?.content), { noAck: true })
      channel.sendToQueue(name, Buffer.from(name))
    }
    work().catch(reject)
  })
  assert.equal(String(await received), name)
  await connection.close()
}

export const amqp10: Exchange = async ({ addresses, ca, user }, name) => {
  const connection = rhea.create_container().connect({
    ...{ ...endpointOf(addresses.amqp), reconnect: false },
    ...(ca ? { transport: 'tls' } : { transport: 'tcp' }),
    ...(user ? { username: user.accessKey, password: user.secretKey } : { username: 'anonymous' }),
  })
  const received = new Promise<unknown>((resolve, reject) => {
    for (const event of ['connection_error', 'disconnected', 'sender_error', 'receiver_error'])
      connection.on(event, ({ error }: EventContext) => reject(error ?? new Error(event)))
    connection.on('error', reject)
    connection.open_receiver(name).on('message', ({ message }: EventContext) => resolve(message?.body))
    connection.open_sender(name).once('sendable', ({ sender }: EventContext) => sender?.send({ body: name }))
  })
  assert.equal(await received.finally(() => connection.close()), name)
}

export const management: Exchange = async ({ addresses, ca, user = GUEST }, name) => {
  const call = async (method: string, path: string, body: object): Promise<string> => {
    const authorization = `Basic ${btoa(`${user.accessKey}:${user.secretKey}`)}`
    const response = await fetch(`${scheme('http', ca)}${addresses.amqpManagement}/api/${path}`, {
      ...{ method, body: JSON.stringify(body) },
      headers: { authorization, 'content-type': 'application/json' },
    })
    const text = await response.text()
    assert.ok(response.ok, `${response.status} ${text}`)
    return text
  }
  await call('PUT', `queues/%2F/${name}`, { durable: true })
  const message = { routing_key: name, payload: name, payload_encoding: 'string', properties: {} }
  await call('POST', 'exchanges/%2F/amq.default/publish', message)
  const got = await call('POST', `queues/%2F/${name}/get`, {
    count: 1,
    ackmode: 'ack_requeue_false',
    encoding: 'auto',
  })
  assert.equal(JSON.parse(got)[0]?.payload, name)
}

export const mqtt: Exchange = async ({ addresses, ca, user }, name) => {
  const login = user && { username: user.accessKey, password: user.secretKey }
  const client = await connectAsync(
    `${scheme('mqtt', ca)}${addresses.mqtt}`,
    { ...login, reconnectPeriod: 0 },
    false,
  )
  try {
    const received = new Promise<Buffer>((resolve) => client.on('message', (_, body) => resolve(body)))
    await client.subscribeAsync(name, { qos: 1 })
    await client.publishAsync(name, name, { qos: 1 })
    assert.equal(String(await received), name)
  } finally {
    await client.endAsync()
  }
}

export const stomp: Exchange = async ({ addresses, ca, user }, name) => {
  const client = new StompClient({
    webSocketFactory: () => new WebSocket(`${scheme('ws', ca)}${addresses.stomp}`, ['v12.stomp']),
    connectHeaders: user ? { login: user.accessKey, passcode: user.secretKey } : {},
    reconnectDelay: 0,
  })
  const received = new Promise<string>((resolve, reject) => {
    client.onStompError = ({ headers }) => reject(new Error(headers.message))
    client.onWebSocketClose = () => reject(new Error('the WebSocket has closed'))
    client.onConnect = () => {
      client.subscribe(`/queue/${name}`, ({ body }) => resolve(body))
      client.publish({ destination: `/queue/${name}`, body: name })
    }
  })
  client.activate()
  assert.equal(await received.finally(() => client.deactivate()), name)
}

export const openwire: Exchange = async ({ addresses, ca, user }, name) => {
  const client = await openwireDriver.connect(addresses.openwire, user, netTrusting(ca))
  try {
    await client.send(name, name)
    const { ack, text } = await client.receive(name, name)
    assert.equal(text, name)
    await ack()
  } finally {
    await client.close()
  }
}
