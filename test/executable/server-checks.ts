import assert from 'node:assert/strict'
import kafkajs from 'kafkajs'
import { optionalCodec } from '#ternmq/base/host/real/optional-codecs.ts'
import { drivers } from '../gateways/drivers/drivers.ts'
import { eventually } from '../harness/eventually.ts'

/** The line of `ternmq start --temporary`. */
type Addresses = Readonly<Record<string, string>>

type Row = Readonly<Record<string, unknown>>

const { CompressionCodecs, CompressionTypes, Kafka, Partitioners, logLevel } = kafkajs

const COMPRESSIONS = {
  none: CompressionTypes.None,
  gzip: CompressionTypes.GZIP,
  snappy: CompressionTypes.Snappy,
  lz4: CompressionTypes.LZ4,
  zstd: CompressionTypes.ZSTD,
} as const

for (const name of ['snappy', 'lz4', 'zstd'] as const) {
  const codec = optionalCodec(name) ?? assert.fail(`no codec for ${name}`)
  CompressionCodecs[COMPRESSIONS[name]] = () => ({
    compress: async ({ buffer }: { buffer: Buffer }) => codec.compress(buffer),
    decompress: async (bytes: Buffer) => codec.decompress(bytes, 2 ** 20),
  })
}

/** Sends and receives a message with each protocol but Kafka's, whose driver does not look for leaders. */
export async function checkProtocols(addresses: Addresses): Promise<string> {
  const brokers = await api(addresses, 'broker/list')
  const { address, broker } = brokers.find(({ isActive }) => isActive) ?? assert.fail('no leader')
  const firstOf = (name: string): string => addresses[name]?.split(/[,;]/)[0] ?? assert.fail(`no ${name}`)
  const used = drivers.filter(({ protocol }) => !['line', 'kafka'].includes(protocol))
  for (const { connect, port, protocol } of used) {
    const topic = `of-${protocol}`
    await api(addresses, 'topic/create', { topic, queues: 1, broker })
    const client = await connect(protocol === 'rocketmq' ? String(address) : firstOf(port ?? protocol))
    await client.send(topic, protocol)
    const { ack, text } = await client.receive(`by-${protocol}`, topic)
    assert.equal(text, protocol)
    await ack()
    await client.close()
  }
  const headers = { authorization: `Basic ${btoa('guest:guest')}` }
  assert.match(await textAt(`http://${firstOf('amqpManagement')}/api/queues`, { headers }), /of-amqp/)
  return used.map(({ protocol }) => protocol).join(', ')
}

/** Sends a batch with each compression to the topic `batches`. A Kafka consumer and the API read them. */
export async function checkCodecs(addresses: Addresses): Promise<void> {
  const kafka = new Kafka({ brokers: addresses.kafka?.split(',') ?? [], logLevel: logLevel.NOTHING })
  const topic = 'batches'
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  await producer.connect()
  for (const [name, compression] of Object.entries(COMPRESSIONS))
    await producer.send({ topic, compression, messages: [{ value: `by ${name}`, partition: 0 }] })
  await producer.disconnect()
  const sent = Object.keys(COMPRESSIONS).map((name) => `by ${name}`)
  const received: string[] = []
  const consumer = kafka.consumer({ groupId: 'readers', maxWaitTimeInMs: 100 })
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => void received.push(String(message.value)) })
  await eventually(() => assert.deepEqual(received, sent)).finally(() => consumer.disconnect())
  // for other protocols, the broker decompresses them
  const bodies = async () =>
    (await api(addresses, 'message/browse', { topic, oldestFirst: true })).map(({ body }) => body)
  await eventually(async () => assert.deepEqual(await bodies(), sent), { withinMs: 10_000 })
}

export async function checkDashboard(addresses: Addresses): Promise<void> {
  const page = await textAt(`${addresses.dashboard}/`)
  const [, script] = /<script[^>]* src="([^"]+)"/.exec(page) ?? assert.fail(page)
  assert.match(await textAt(new URL(script ?? '', addresses.dashboard)), /api\/v1/)
  assert.ok((await api(addresses, 'topic/list')).some(({ topic }) => topic === 'batches'))
}

async function api({ dashboard }: Addresses, route: string, fields: object = {}): Promise<readonly Row[]> {
  const request = {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(fields),
  }
  return JSON.parse(await textAt(`${dashboard}/api/v1/${route}`, request)).rows
}

async function textAt(url: string | URL, request: RequestInit = {}): Promise<string> {
  const response = await fetch(url, request)
  const text = await response.text()
  assert.equal(response.status, 200, `${url}: ${text}`)
  return text
}
