import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createConnection } from 'node:net'
import { it, type TestContext } from 'node:test'
import { connect } from 'amqplib'
import { connectAsync } from 'mqtt'
import { callOf } from '#ternmq/admin/calls/call.ts'
import { callVerb } from '#ternmq/admin/calls/call-verb.ts'
import { RealClock } from '#ternmq/base/host/real/real-clock.ts'
import type { Client } from '#ternmq/client/index.ts'
import type { Fields, Schema } from '#ternmq/dashboard/api/fields.ts'
import { openApiDocument } from '#ternmq/dashboard/api/openapi.ts'
import { MACHINES } from '#ternmq/protocol/catalogue/machines.ts'
import { OPERATIONS } from '#ternmq/protocol/catalogue/operations.ts'
import { DIALECTS } from '#ternmq/server/dialects.ts'
import { api, apiVerbs, loadModuleTools } from '#ternmq/server/offers.ts'
import { offerNamed } from '#ternmq/server/test-kit/test-requests.ts'
import { type GroupBroker, groupOf } from '../harness/broker-group.ts'
import { until } from '../harness/eventually.ts'
import { JoinedCluster } from '../harness/joined-cluster.ts'
import { TestSystem, untilTopic } from '../harness/test-system.ts'
import { GUARDED, ROOT } from './guarded.ts'

type Json = Readonly<Record<string, unknown>>

interface Answer {
  readonly rows?: readonly Json[]
  readonly record?: Json
  readonly text?: string
  readonly present?: { readonly about: string; readonly rows: readonly Json[] }
}

const document = JSON.parse(JSON.stringify(openApiDocument(api, '1')))

/** A schema with the fields of those that it refers to. */
function resolved(schema: Schema): Schema {
  if (schema.$ref) return resolved(document.components.schemas[schema.$ref.replace(/.*\//, '')])
  if (!schema.allOf) return schema
  const properties: Fields = Object.assign({}, ...schema.allOf.map((part) => resolved(part).properties))
  return { type: 'object', properties }
}

function typesOf(value: unknown): string[] {
  if (value === null) return ['null']
  if (Array.isArray(value)) return ['array']
  return Number.isInteger(value) ? ['integer', 'number'] : [typeof value]
}

/** Stricter than JSON Schema: a field that is not described is a problem too. */
function problemsOf(value: unknown, schema: Schema | undefined, path: string): string[] {
  if (!schema) return [`${path} is not described`]
  const { additionalProperties, items, properties, type } = resolved(schema)
  if (!typesOf(value).some((each) => [type].flat().includes(each)))
    return [`${path} is ${JSON.stringify(value)}, not ${type}`]
  if (Array.isArray(value)) return value.flatMap((item) => problemsOf(item, items, `${path}[]`))
  if (typeof value !== 'object' || value === null) return []
  return Object.entries(value).flatMap(([name, field]) =>
    problemsOf(field, properties?.[name] ?? additionalProperties, `${path}.${name}`),
  )
}

/** The described parts that results have had, such as `tail rows`. */
const seen = new Set<string>()
const problems = new Set<string>()

/** Calls verbs, and compares their results with the OpenAPI document. */
function callerOf(client: Client): (words: string, options?: Json) => Promise<Answer> {
  const context = {
    client,
    user: undefined,
    dialects: DIALECTS,
    modules: loadModuleTools,
    clock: new RealClock(),
    reach: async () => undefined,
  }
  return async (words, options = {}) => {
    const offer = offerNamed(words)
    assert(offer, words)
    const result = await callVerb(callOf(offer, options), {
      ...context,
      signal: new AbortController().signal,
    })
    const answer: Answer = JSON.parse(JSON.stringify(result))
    const { content } = document.paths[`/api/v1/${words.replace(' ', '/')}`].post.responses[200]
    for (const each of problemsOf(answer, content['application/json'].schema, words)) problems.add(each)
    if (answer.rows?.length) seen.add(`${words} rows`)
    if (answer.record) seen.add(`${words} record`)
    return answer
  }
}

async function leaveTransaction(client: Client): Promise<void> {
  const producer = client.transactionProducer({ group: 'shop', check: () => 'unknown' })
  await producer.send({ topic: 'payments', body: 'm' }, () => 'unknown')
}

async function callOperations(t: TestContext): Promise<void> {
  const cluster = await JoinedCluster.start(t, { a: 1, b: 1 })
  const call = callerOf(await cluster.client())
  await call('cluster balance')
  await call('cluster drain-group', { name: 'b', preview: true })
  await cluster.broker('a').catalogue.change((draft) => {
    const endless = {
      type: 'unknown',
      title: '',
      changes: [],
      needs: [],
      plan: '{}',
      startedMs: 1,
      endedMs: 0,
    }
    draft.set(OPERATIONS, '1', { ...endless, state: 'running' })
    draft.set(MACHINES, 'm', {
      zone: '',
      host: '127.0.0.1',
      peerPort: 0,
      state: 'draining',
      lastSerial: 0,
      members: [],
    })
  })
  await call('cluster activate-machine', { machine: 'm' })
  await call('cluster operations')
  for (const list of ['groups', 'machines', 'members']) await call(`cluster ${list}`)
  await call('cluster cancel', { id: 1 })
  await call('cluster drain-machine', { machine: 'm', preview: true })
  await call('cluster forget-machine', { machine: 'm', preview: true })
}

const SETTINGS = {
  ...GUARDED,
  messageDelayLevel: '0s 0s 0s 0s 1h',
  amqpListenPort: '0',
  mqttListenPort: '0',
  traceTopicEnable: 'true',
  transactionCheckMax: '1',
  transactionCheckInterval: '100',
  transactionTimeOut: '1',
  alertAfterMs: '0',
  alertCheckIntervalMs: '200',
}

it('the OpenAPI document describes the result of each offered verb', async (t) => {
  const system = await TestSystem.start(t, { settings: SETTINGS, isWatched: true })
  const client = await system.client(ROOT)
  const call = callerOf(client)
  const [topic, group, broker] = ['orders', 'billing', 'broker-a']
  const first = async (words: string, options?: Json): Promise<Json> => {
    let row: Json | undefined
    await until(async () => {
      row = (await call(words, options)).rows?.[0]
      return row !== undefined
    })
    return row ?? {}
  }
  const change = async (words: string, options: Json): Promise<Answer> => {
    const offer = offerNamed(words)
    assert(offer, words)
    await call(words, { ...options, preview: true })
    const confirm = offer.verb.destroys?.(options)
    return call(words, { ...options, ...(confirm && { confirm }) })
  }

  await change('topic create', { topic, queues: 1 })
  await untilTopic(client, topic)
  const traced = await system.client({ ...ROOT, trace: true })
  const { messageId: id } = await traced.producer().send({ topic, body: Buffer.alloc(5000, 0xff), keys: 'k' })
  await traced.close()
  await leaveTransaction(client)
  await change('message send', { topic, body: 'm', tag: 'A' })
  await change('message send', { topic, body: 'm', delayLevel: 5 })
  const consumer = client.consumer({ group, topic, from: 'earliest', retriesMax: 0 })
  void consumer.run(() => {
    throw new Error('it cannot be handled')
  })
  await until(() => system.broker?.topics.get('%DLQ%billing')?.queues.queues[0]?.maxOffset === 2)
  await untilTopic(client, '%DLQ%billing')

  const [queue, exchange] = ['jobs', 'shop']
  const binding = { exchange, destination: queue }
  await change('vhost create', { vhost: 'other' })
  await change('queue create', { queue, arguments: 'x-max-length=9' })
  await change('exchange create', { exchange })
  await change('binding create', binding)
  await change('exchange send', { exchange, body: 'm' })
  await change('queue send', { queue, body: 'm'.repeat(5000), headers: '{"path":[{"hop":1}]}' })
  await call('cluster problems')
  const channel = await (
    await connect(`amqp://root:${ROOT.secretKey}@${system.addressOf('amqp')}`)
  ).createChannel()
  await channel.prefetch(1)
  await channel.consume(queue, () => undefined)

  const [session, topicName] = ['lamp', 'home']
  const login = {
    clientId: session,
    username: 'root',
    password: ROOT.secretKey,
    clean: false,
    reconnectPeriod: 0,
  }
  const device = await connectAsync(`mqtt://${system.addressOf('mqtt')}`, login)
  await device.subscribeAsync('$share/workers/jobs')
  await change('mqtt send', { topicName, body: 'm', retain: true })
  const sensor = setInterval(() => device.publish(topicName, Buffer.alloc(5000, 0xff)), 20)
  await call('mqtt tail', { topicFilter: '#', max: 1 }).finally(() => clearInterval(sensor))

  await t.test('of those that read', async () => {
    const user = { username: 'shop', password: 'shop-secret' }
    await change('acl create-user', user)
    await change('acl update-user', { ...user, status: 'enable' })
    for (const words of ['acl grant', 'acl change'])
      await change(words, { subject: 'User:shop', resources: 'Topic:orders', actions: 'Pub' })
    const place = { topic, broker, queue: 0, offset: 0 }
    const samples: Readonly<Record<string, readonly Json[]>> = {
      'topic list': [{ groups: true }],
      'message get': [{ topic, id }],
      'message at': [place],
      'message explain': [place],
      'message browse': [{ topic, max: 1, oldestFirst: true }],
      'broker list': [{}, { more: true }],
      'broker alerts': [{ past: true }],
      'trace show': [{ id }],
      'mqtt tail': [],
      tail: [{ topic, from: 'now-1h', max: 1 }],
    }
    const values: Json = {
      queue,
      session,
      exchange,
      topic,
      group,
      key: 'k',
      contains: 'o',
      user: 'shop',
      resource: 'Topic:orders',
      action: 'Pub',
    }
    await first('trace show', { id })
    await first('broker alerts')
    await first('queue history', { queue })
    await first('transaction parked')
    for (const { options, words } of apiVerbs.filter(({ changes }) => !changes)) {
      const required = Object.keys(options).filter((name) => options[name]?.isRequired)
      const usual = Object.fromEntries(required.map((name) => [name, values[name]]))
      for (const sample of samples[words] ?? [usual]) await call(words, sample)
    }
    await consumer.close()
  })

  await t.test('of previews, which show what is there and what would be lost', async () => {
    await change('offset reset', { group, topic, to: 'earliest' })
    await call('group progress', { group, clients: true })
    await call('group queues', { group })
    const ofTopic = await call('topic delete', { topic, preview: true })
    assert.match(
      ofTopic.text ?? '',
      / Lost: 2 messages\. Pending: 1 delayed message\. Unread: 2 by billing\.$/,
    )
    assert.deepEqual(JSON.parse(JSON.stringify(ofTopic.record)), {
      pending: { delayed: 1, half: 0, held: 0, retries: 0, isPartial: false },
    })
    assert.equal(ofTopic.present?.rows[0]?.messages, 2)
    assert.match(
      (await call('group delete', { group, preview: true })).text ?? '',
      / Lost: 2 dead letters \(2 not redriven\) and 0 messages in its retry topic\. Left in its topics: 2 unread messages\.$/,
    )
    const shop = await system.client({ accessKey: 'shop', secretKey: 'shop-secret' })
    const { present, text } = await callerOf(shop)('group delete', { group, preview: true })
    assert.match(text ?? '', /^This deletes group billing.* could not be counted: /)
    assert.deepEqual(present?.rows, [])
  })

  await t.test('of changes', async () => {
    await change('group create', { group: 'audit' })
    await change('offset clone', { from: group, to: 'audit', topic })
    const [next] = (await call('group queues', { group: 'audit' })).rows?.filter(({ lag }) => lag) ?? []
    const place = { topic, queue: next?.queue, offset: next?.committed }
    await change('message resend', place)
    await change('message skip', { group: 'audit', ...place })
    await change('offset skip', { group: 'audit', topic })
    await change('offset undo', { id: (await first('offset changes')).id })
    await change('group rescue', { group: 'audit', topic, queues: 1 })
    await change('dlq redrive', { group })
    await change('dlq delete', { group })
    await change('transaction resume', { id: (await first('transaction parked')).offsetId })
    await change('group readable', { group, topic, readable: false })
    await change('topic perm', { topic, perm: 'R' })
    await change('broker set', { name: 'fileReservedTime', value: 24 })
    await change('acl revoke', { subject: 'User:shop' })
    await change('acl delete-user', { username: 'shop' })
    const socket = createConnection(system.brokerAddress.port, '127.0.0.1').resume()
    await once(socket, 'connect')
    await change('client close', { address: `127.0.0.1:${socket.localPort}` })
    await change('session disconnect', { session })
    await change('session delete', { session })
    await change('retained delete', { topicFilter: topicName })
    const rule = { access: 'read', filter: 'home/#', username: 'meter' }
    await change('device add-rule', { ...rule, enforce: true })
    await first('device rules')
    await change('device delete-rule', rule)
    await change('binding delete', binding)
    await change('exchange delete', { exchange })
    await change('queue create', { queue: 'spare' })
    await change('queue move', { queue, toQueue: 'spare' })
    await change('queue purge', { queue })
    await change('queue delete', { queue })
    await change('vhost delete', { vhost: 'other' })
    await change('group delete', { group })
    await change('topic purge', { topic })
    await change('topic delete', { topic })
  })

  await t.test('of a master and its slave, and of a transaction that is not parked yet', async (t) => {
    const open = await TestSystem.start(t)
    const [master, slave] = (await groupOf(t, open, 2)) as [GroupBroker, GroupBroker]
    await master.start()
    await slave.start()
    await until(() => master.status?.slaves[0]?.isInSync === true)
    const client = await open.client()
    const call = callerOf(client)
    await leaveTransaction(client)
    await call('transaction pending')
    await call('broker replication')
    await call('broker promote', { slave: slave.address, preview: true })
    await call('broker promote', { slave: slave.address, force: true })
    await call('broker leaders')
  })

  await call('cluster add-group', { preview: true })
  await t.test('in a catalogue', callOperations)

  assert.deepEqual([...problems], [])
  assert.deepEqual(
    apiVerbs.filter(({ record, rows }) => !record && !rows),
    [],
  )
  const described = apiVerbs.flatMap((offer) =>
    (['rows', 'record'] as const).flatMap((part) => (offer[part] ? `${offer.words} ${part}` : [])),
  )
  assert.deepEqual(
    described.filter((part) => !seen.has(part)),
    [],
  )
})
