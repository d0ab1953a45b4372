import assert from 'node:assert/strict'
import { connect, type IClientOptions, type MqttClient } from 'mqtt'
import { eventually } from '../../harness/eventually.ts'
import { clientAt, PATIENT, type Site } from '../group.ts'
import { amqpUrl, consumed, withChannel } from './amqp.ts'
import { createQueue, readQueue, textsOf } from './rocketmq.ts'
import { type Check, END, expectReceived, type Sample } from './sample.ts'

export const mqttSamples: readonly Sample[] = [
  { about: 'an MQTT session with a backlog', level: 6, protocols: ['mqtt'], write: writeSession },
  { about: 'retained MQTT messages', level: 6, protocols: ['mqtt'], write: writeRetained },
  {
    about: 'messages between MQTT, a topic and AMQP',
    level: 6,
    protocols: ['mqtt', 'amqp'],
    write: writeCrossing,
  },
]

export interface Device extends AsyncDisposable {
  readonly client: MqttClient
  /** The payloads. */
  readonly received: readonly string[]
  readonly hasSession: boolean
}

/** Options of a session that outlives its connection. */
export function sessionOf(clientId: string): IClientOptions {
  return { clientId, clean: false, properties: { sessionExpiryInterval: 86_400 } }
}

/** Connects with MQTT 5, and never reconnects. */
export function deviceAt({ ports, user }: Site, options: IClientOptions = {}): Promise<Device> {
  const login = user && { username: user.accessKey, password: user.secretKey }
  const client = connect(`mqtt://127.0.0.1:${ports.mqtt}`, {
    protocolVersion: 5,
    reconnectPeriod: 0,
    ...login,
    ...options,
  })
  const received: string[] = []
  client.on('message', (_, payload) => received.push(String(payload)))
  return new Promise((resolve, reject) => {
    client.on('error', reject).on('close', () => reject(new Error('the MQTT connection has closed')))
    client.on('connect', ({ sessionPresent: hasSession }) =>
      resolve({
        client,
        received,
        hasSession,
        [Symbol.asyncDispose]: () => client.endAsync(!client.connected),
      }),
    )
  })
}

async function writeSession(site: Site, name: string): Promise<Check> {
  await using sender = await deviceAt(site)
  {
    await using device = await deviceAt(site, sessionOf(name))
    await device.client.subscribeAsync(`${name}/+/alarm`, { qos: 1 })
    await sender.client.publishAsync(`${name}/a/alarm`, 'acknowledged', { qos: 1 })
    await expectReceived(site, device.received, ['acknowledged'])
    // its response follows the acknowledgement
    await device.client.subscribeAsync(`${name}/orders/#`, { qos: 1 })
  }
  await sender.client.publishAsync(`${name}/b/alarm`, 'QoS 1', { qos: 1 })
  await sender.client.publishAsync(`${name}/orders/7`, 'QoS 2', { qos: 2 })

  return async (later) => {
    await using device = await deviceAt(later, sessionOf(name))
    assert.ok(device.hasSession, 'the session is lost')
    await device.client.publishAsync(`${name}/c/other`, 'not subscribed', { qos: 1 })
    await device.client.publishAsync(`${name}/c/alarm`, END, { qos: 1 })
    await expectReceived(later, device.received, ['QoS 1', 'QoS 2', END])
  }
}

async function writeRetained(site: Site, name: string): Promise<Check> {
  await using sender = await deviceAt(site)
  for (const [topic, payload] of [
    ['door', 'open'],
    ['door', 'closed'],
    ['lamp', 'on'],
    ['lamp', ''],
  ] as const)
    await sender.client.publishAsync(`${name}/${topic}`, payload, { qos: 1, retain: true })

  return async (later) => {
    await using device = await deviceAt(later)
    await device.client.subscribeAsync(`${name}/#`, { qos: 1 })
    await expectReceived(later, device.received, ['closed'])
    await device.client.publishAsync(`${name}/last`, END, { qos: 1 })
    await expectReceived(later, device.received, ['closed', END])
  }
}

/** From level 11, the message of QoS 2 is a held record. */
async function writeCrossing(site: Site, topic: string): Promise<Check> {
  await using client = await clientAt(site)
  const queue = await createQueue(site, client, topic)
  await withChannel(amqpUrl(site, '/'), async (channel) => {
    await channel.assertQueue(topic)
    await channel.bindQueue(topic, 'amq.topic', `${topic}.#`)
    await using device = await deviceAt(site)
    await device.client.publishAsync(`${topic}/kitchen`, 'by MQTT', { qos: 2 })
    await eventually(async () => (await client.admin.maxOffset(queue)) === 1)
    await client.producer(PATIENT).send({ topic, body: 'by RocketMQ' })
    await eventually(async () => (await channel.checkQueue(topic)).messageCount === 2)
  })

  return async (later) => {
    const expected = ['by MQTT', 'by RocketMQ', END]
    await using sender = await clientAt(later)
    await eventually(() => sender.admin.maxOffset(queue))
    await sender.producer(PATIENT).send({ topic, body: END })
    assert.deepEqual(textsOf(await readQueue(later, queue, { count: 3 })), expected)
    await withChannel(amqpUrl(later, '/'), async (channel) =>
      expectReceived(later, await consumed(channel, topic), expected),
    )
  }
}
