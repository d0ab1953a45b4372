// Names and reply addresses between the client libraries of all protocols.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { describe, it, type TestContext } from 'node:test'
import { Client as StompClient } from '@stomp/stompjs'
import { connect } from 'amqplib'
import kafkajs from 'kafkajs'
import { connectAsync, type IPublishPacket } from 'mqtt'
import rhea from 'rhea'
import { WebSocket } from 'ws'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { endpointOf } from '#ternmq/base/written/address.ts'
import { until } from '../../harness/eventually.ts'
import { TestCli } from '../../harness/test-cli.ts'
import { type AmqpSite, amqpSite } from '../amqp-site.ts'

const SETTINGS = { mqttListenPort: '0', kafkaListenPort: '0', stompListenPort: '0' }
const TOPICS = ['devices', 'shop.orders']
const PIECES = ['a', 'pump', '2', '.', '.', '/', '/', '+', '#', '%', '%2B', '%23', '%25', '2B', '$', 'é', '-']

/** A name in a protocol's own terms: the Kafka name of the topic, and the text that follows it. */
type Name = readonly [topic: string, rest: string]

/** Called with each message. `reply` answers in the way of the protocol's frameworks. */
type Got = (body: string, name: Name, reply?: (body: string) => void) => void

interface Peer {
  send(name: Name, body: string): unknown
  close(): unknown
}

const keyOf = ([topic, rest]: Name): string => `${topic.replaceAll('.', '/')}.${rest}`

function nameOfKey(key: string): Name {
  const [word = ''] = key.split('.')
  return [word.replaceAll('/', '.'), key.slice(word.length + 1)]
}

const connectDevice = ({ system }: AmqpSite) =>
  connectAsync(`mqtt://${system.addressOf('mqtt')}`, { protocolVersion: 5, reconnectPeriod: 0 })

const kafkaOf = ({ system }: AmqpSite) =>
  new kafkajs.Kafka({ brokers: [system.addressOf('kafka')], logLevel: kafkajs.logLevel.NOTHING })

const PEERS: Record<string, (site: AmqpSite, got: Got) => Promise<Peer>> = {
  async mqtt(site, got) {
    const client = await connectDevice(site)
    client.on('message', (name, body) => {
      const [topic = ''] = name.split('/')
      got(String(body), [topic, name.slice(topic.length + 1)])
    })
    await client.subscribeAsync(TOPICS.map((topic) => `${topic}/#`))
    return {
      send: (name, body) => client.publishAsync(name.join('/'), body, { qos: 1 }),
      close: () => client.endAsync(true),
    }
  },
  async amqp(site, got) {
    const channel = await site.channel()
    const { queue } = await channel.assertQueue('')
    for (const topic of TOPICS) await channel.bindQueue(queue, 'amq.topic', keyOf([topic, '#']))
    await channel.consume(queue, (message) => {
      const { content, fields, properties } = message ?? assert.fail()
      got(String(content), nameOfKey(fields.routingKey), (body) =>
        channel.sendToQueue(properties.replyTo, Buffer.from(body), {
          correlationId: properties.correlationId,
        }),
      )
    })
    return {
      send: (name, body) => channel.publish('amq.topic', keyOf(name), Buffer.from(body)),
      close: () => channel.close(),
    }
  },
  async amqp10({ system }, got) {
    const connection = rhea
      .create_container()
      .connect({ ...endpointOf(system.addressOf('amqp')), reconnect: false })
    const sender = connection.on('disconnected', () => undefined).open_sender({ target: { address: '' } })
    await once(sender, 'sendable')
    for (const topic of TOPICS) {
      const receiver = connection.open_receiver(`topic://${keyOf([topic, '>'])}`)
      receiver.on('message', ({ message: { body, correlation_id, reply_to, to } }) =>
        got(String(body.content ?? body), nameOfKey(to.replace('topic://', '')), (text) =>
          sender.send({ to: reply_to, correlation_id, body: text }),
        ),
      )
      await once(receiver, 'receiver_open')
    }
    return {
      send: (name, body) => sender.send({ to: `topic://${keyOf(name)}`, body }),
      close: () => connection.close(),
    }
  },
  async stomp({ system }, got) {
    const webSocketFactory = () => new WebSocket(`ws://${system.addressOf('stomp')}`, ['v12.stomp'])
    const client = new StompClient({ webSocketFactory, reconnectDelay: 0 })
    await new Promise((resolve) => Object.assign(client, { onConnect: resolve }).activate())
    for (const receipt of TOPICS) {
      const subscribed = new Promise((resolve) => client.watchForReceipt(receipt, resolve))
      client.subscribe(
        `/topic/${keyOf([receipt, '>'])}`,
        ({ body, headers: { destination = '', 'reply-to': to = '', 'correlation-id': id = '' } }) =>
          got(body, nameOfKey(destination.slice('/topic/'.length)), (text) =>
            client.publish({ destination: to, headers: { 'correlation-id': id }, body: text }),
          ),
        { receipt },
      )
      await subscribed
    }
    return {
      send: (name, body) => client.publish({ destination: `/topic/${keyOf(name)}`, body }),
      close: () => client.deactivate(),
    }
  },
  async kafka(site, got) {
    const kafka = kafkaOf(site)
    const producer = kafka.producer({ createPartitioner: kafkajs.Partitioners.DefaultPartitioner })
    const consumer = kafka.consumer({ groupId: 'k', maxWaitTimeInMs: 50 })
    await producer.connect()
    await consumer.subscribe({ topics: TOPICS, fromBeginning: true })
    await consumer.run({
      eachMessage: async ({ message, topic }) =>
        got(String(message.value), [topic, String(message.headers?.TAGS)]),
    })
    return {
      send: ([topic, TAGS], value) => producer.send({ topic, messages: [{ value, headers: { TAGS } }] }),
      close: () => Promise.all([producer.disconnect(), consumer.disconnect()]),
    }
  },
  async rocketmq({ system }, got) {
    const client = await system.client()
    const producer = client.producer()
    for (const [group, topic] of TOPICS.entries())
      void client
        .consumer({ group: `r${group}`, topic: topic.replace('.', '%'), from: 'earliest' })
        .run(({ tag = '', text }) => got(text, [topic, tag]))
    return {
      send: ([topic, tag], body) => producer.send({ topic: topic.replace('.', '%'), tag, body }),
      close: () => client.close(),
    }
  },
}

async function start(t: TestContext, flags = ''): Promise<AmqpSite> {
  const site = await amqpSite(t, SETTINGS)
  for (const topic of TOPICS)
    await new TestCli(site.system).json(...`topic create ${topic} --queues 1${flags}`.split(' '))
  return site
}

describe('names between protocols', () => {
  it('lead back to their origin, for each pair of protocols [sweep]', async (t) => {
    const [site, random] = [await start(t), new SeededRandom(80)]
    const any = (texts: string[]): string => texts[random.u32() % texts.length] ?? ''
    const peers: (Peer & { protocol: string; seen: Map<string, Name[]> })[] = []
    try {
      for (const [protocol, connect] of Object.entries(PEERS)) {
        const seen = new Map<string, Name[]>()
        const peer = await connect(site, (body, name) => seen.set(body, [...(seen.get(body) ?? []), name]))
        peers.push({ ...peer, protocol, seen })
      }
      const sent = peers.flatMap((origin) =>
        Array.from({ length: 20 }, (_, index) => {
          const pieces = origin.protocol === 'mqtt' ? PIECES.filter((each) => !/[+#]/.test(each)) : PIECES
          const rest = Array.from({ length: 1 + (random.u32() % 6) }, () => any(pieces)).join('')
          return { origin, name: [any(TOPICS), rest] as const, body: `${origin.protocol} ${index}` }
        }),
      )
      for (const { body, name, origin } of sent) await origin.send(name, body)
      await until(() => peers.every(({ seen }) => seen.size === sent.length))
      const pairs = sent.flatMap((first) =>
        peers.map((peer) => ({ ...first, peer, echo: `${first.body} by ${peer.protocol}` })),
      )
      for (const { body, echo, peer } of pairs)
        await peer.send(peer.seen.get(body)?.[0] ?? assert.fail(), echo)
      await until(() => peers.every(({ seen }) => seen.size === sent.length + pairs.length))
      for (const { echo, name, origin } of pairs) assert.deepEqual(origin.seen.get(echo), [name], echo)
    } finally {
      await Promise.all(peers.map((peer) => peer.close()))
    }
  })

  it('let a service answer a device by the reply address', async (t) => {
    const site = await start(t)
    const [device, channel] = [await connectDevice(site), await site.channel()]
    const peers: Peer[] = []
    const answers: string[] = []
    device.on('message', (name, body, { properties }) =>
      answers.push(`${name} ${body} ${properties?.correlationData}`),
    )
    try {
      for (const protocol of ['amqp', 'amqp10', 'stomp'])
        peers.push(await (PEERS[protocol] ?? assert.fail())(site, (_body, _name, reply) => reply?.(protocol)))
      // 0.12.0 has told services to publish to amq.topic with the reply address as the key
      await channel.bindQueue((await channel.assertQueue('old')).queue, 'amq.topic', 'devices.#')
      await channel.consume('old', (request) => {
        const { correlationId, replyTo } = request?.properties ?? {}
        channel.publish('amq.topic', replyTo, Buffer.from('older'), { correlationId })
      })
      await device.subscribeAsync('door/#')
      for (const responseTopic of ['door/v1.2/answer', 'door/a,victim', 'door/x ', 'door/a?consumer.b=c']) {
        const properties = { responseTopic, correlationData: Buffer.from('7') }
        await device.publishAsync('devices/door/ask', 'open?', { properties })
        await until(() => answers.length === 4)
        assert.deepEqual(
          answers.splice(0).sort(),
          ['amqp', 'amqp10', 'older', 'stomp'].map((by) => `${responseTopic} ${by} 7`),
        )
      }
    } finally {
      await Promise.all([device.endAsync(true), ...peers.map((peer) => peer.close())])
    }
  })

  it('let a Kafka record address a device by its key, and set its retained message', async (t) => {
    const site = await start(t, ' --config ternmq.mqtt.name=key --config ternmq.mqtt.retain=header')
    const producer = kafkaOf(site).producer({ createPartitioner: kafkajs.Partitioners.DefaultPartitioner })
    const key = 'shop.orders/pump.2/config'
    await producer.connect()
    const gone = 'shop.orders/gone'
    const messages = [
      { key: gone, value: 'x' },
      { key: gone, value: null },
      { key, value: 'on' },
    ]
    await producer.send({
      topic: 'shop.orders',
      messages: messages.map((each) => ({ ...each, headers: { 'x-retain': 'true' } })),
    })
    await producer.disconnect()
    const cli = new TestCli(site.system)
    await until(async () => (await cli.run('retained', 'list', '#', '--json')).out.includes(key))
    const device = await connectDevice(site)
    const packets: IPublishPacket[] = []
    await device.on('message', (_name, _body, packet) => packets.push(packet)).subscribeAsync([gone, key])
    await until(() => packets.length > 0).finally(() => device.endAsync(true))
    assert.deepEqual(
      packets.map(({ payload, retain, topic }) => [topic, String(payload), retain]),
      [[key, 'on', true]],
    )
  })
})

describe('a reply with CC or BCC', () => {
  for (const isTransaction of [false, true])
    it(`reaches the device, and each queue once; in a transaction: ${isTransaction}`, async (t) => {
      const site = await amqpSite(t, SETTINGS)
      const [channel, device] = [await site.channel(), await connectDevice(site)]
      t.after(() => device.end(true))
      const [got, returned]: [string[], string[]] = [[], []]
      await device
        .on('message', (name, body) => got.push(`${name} ${body}`))
        .subscribeAsync('door/#', { qos: 1 })
      for (const queue of ['audit', 'bound']) await channel.assertQueue(queue)
      await channel.bindQueue('audit', 'amq.topic', 'door.#')
      await channel.bindQueue('bound', 'amq.topic', 'door.#')
      const [one, two] = ['amq.topic/door.one', 'amq.topic/door.two']
      const connection = await connect(`amqp://${site.system.addressOf('amqp')}`)
      const publisher = await connection.on('error', () => undefined).createChannel()
      // amqplib has no calls for the methods of the class tx.
      const tx = (method: number): unknown =>
        isTransaction &&
        Reflect.get(publisher, 'rpc').call(publisher, (90 << 16) + method, {}, (90 << 16) + method + 1)
      publisher.on('return', ({ content }) => returned.push(String(content)))
      await tx(10)
      for (const [body, key, keys] of [
        ['a', one, { CC: 'audit' }],
        ['b', 'audit', { BCC: [one, two, one] }],
        ['c', one, { CC: 'missing' }],
        ['d', 'amq.topic/nobody', { CC: 'missing' }],
      ] as const)
        publisher.sendToQueue(key, Buffer.from(body), { ...structuredClone<object>(keys), mandatory: true })
      await tx(20)
      await until(() => returned.length > 0 && got.length === 4)
      assert.deepEqual([got, returned], [['door/one a', 'door/one b', 'door/two b', 'door/one c'], ['d']])
      const routesIn = async (queue: string): Promise<string[]> => {
        const message = await channel.get(queue, { noAck: true })
        if (!message) return []
        const { content, fields, properties } = message
        assert.equal(properties.headers?.BCC, undefined)
        return [`${content} ${fields.exchange}:${fields.routingKey}`, ...(await routesIn(queue))]
      }
      assert.deepEqual(await routesIn('audit'), [`a :${one}`, 'b :audit', 'c amq.topic:door.one'])
      assert.deepEqual(
        await routesIn('bound'),
        ['a', 'b', 'c'].map((body) => `${body} amq.topic:door.one`),
      )
      const CC = Array.from({ length: 17 }, (_, at) => `${one}${at}`)
      publisher.sendToQueue('audit', Buffer.from('e'), { CC })
      assert.match(String(await once(publisher, 'error')), /more than 16 reply addresses/)
    })
})
