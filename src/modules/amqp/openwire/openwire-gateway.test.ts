import assert from 'node:assert/strict'
import { test } from 'node:test'
import { QueueMessage } from '../../../broker/queues/model/queue-message.ts'
import { amqpModel } from '../model/amqp-model.ts'
import { OPERATOR } from '../model/types/clients.ts'
import { ORIGINAL_ADDRESS, ORIGINAL_QUEUE } from '../model/types/jms-format.ts'
import {
  ACK_TYPES,
  CONSUMER_CONTROL,
  DESTINATION_INFO,
  KEEP_ALIVE,
  MESSAGE_PULL,
  PRODUCER_INFO,
  REMOVE_INFO,
  RESPONSE,
} from './codec/commands.ts'
import { encodeMap } from './codec/primitives.ts'
import { Dispatcher } from './connection/dispatcher.ts'
import { IN_TRANSACTION } from './test-kit/test-client.ts'
import { TestOpenWire } from './test-kit/test-openwire.ts'

const FAILOVER = { hasFailover: true }
const SYNC = { needsResponse: true }
const ERROR = 'error javax.jms.JMSException'
const ROLLED_BACK = 'refused javax.jms.TransactionRolledBackException'

test('a message keeps its fields between OpenWire versions', async (t) => {
  const site = await TestOpenWire.open(t)
  const fields = {
    ...{
      groupId: 'g',
      groupSequence: 3,
      correlationId: '\0😀',
      priority: 7,
      timestampMs: 5,
      type: 't',
      isCompressed: true,
    },
    replyTo: [{ kind: 'topic', name: 'r' }] as const,
    properties: encodeMap(new Map([['n', 1n]])),
    expiresMs: site.clock.nowMs() + 1e6,
  }
  for (let version = 1; version <= 12; version++) {
    const [from, to] = [
      await site.connect(`f${version}`, {}, version),
      await site.connect(`t${version}`, {}, 13 - version),
    ]
    from.send(`q${version}`, 'a', fields)
    to.consume(`q${version}`)
    await site.expect(to, 'got a')
    assert.deepEqual(to.messages[0], { ...to.messages[0], ...fields })
    assert.deepEqual(to.messages[0]?.messageId?.producerId, from.id)
  }
})

test('keep-alives hold a connection without a login, and silence ends it', async (t) => {
  const site = await TestOpenWire.open(t)
  const client = await site.dial('a')
  client.greet(12_000n)
  await site.expect(client, 'format', 'broker')
  for (let round = 0; round < 3; round++) {
    await site.pass(8)
    client.command(KEEP_ALIVE, {})
    await site.expect(client, 'alive', 'alive')
  }
  await site.pass(13)
  await site.expect(client, 'alive', 'alive', 'alive', 'closed')
})

test('acks free the prefetch window, and a close counts only seen messages as delivered', async (t) => {
  const site = await TestOpenWire.open(t)
  const client = await site.connect('a')
  const { id, messages } = client
  for (const body of 'abcd') client.send('q', body)
  client.consume('q', { prefetch: 0 })
  await site.expect(client)
  client.command(CONSUMER_CONTROL, { consumerId: id, prefetch: 2 })
  await site.expect(client, 'got a', 'got b')
  client.ack(messages.slice(0, 1), { kind: ACK_TYPES.delivered })
  client.ack(messages.slice(0, 1))
  await site.expect(client, 'got c')
  client.ack(messages.slice(1), { count: 1 })
  await site.expect(client, ERROR, 'got d')
  client.command(REMOVE_INFO, { id: { session: id }, lastDelivered: messages[1]?.messageId?.brokerSequence })
  client.consume('q')
  await site.expect(client, 'got b', 'got c', 'got d')
  assert.deepEqual(
    messages.slice(4).map(({ redeliveries }) => redeliveries),
    [1, 0, 0],
  )
})

test('closing a session fails no message that another of its consumers has only prefetched', async (t) => {
  const site = await TestOpenWire.open(t)
  const client = await site.connect('a')
  const { id, messages } = client
  client.send('work', 'w')
  for (let round = 0; round < 12; round++) {
    client.consume('work')
    await site.expect(client, 'got w')
    client.send('stop', 's')
    client.consume('stop', { consumerId: { ...id, value: 99 } })
    await site.expect(client, 'got s')
    client.ack(messages.slice(-1), { consumerId: { ...id, value: 99 } })
    const lastDelivered = messages.at(-1)?.messageId?.brokerSequence
    client.command(REMOVE_INFO, { id: { session: id }, lastDelivered })
  }
  assert.equal(messages.at(-2)?.redeliveries, 1)
})

test('a dead letter of another protocol has its original destination', async (t) => {
  const site = await TestOpenWire.open(t)
  const client = await site.connect('a')
  const { vhosts } = site.test.broker.feature(amqpModel)
  const properties = new Map([ORIGINAL_ADDRESS, ORIGINAL_QUEUE].map((name) => [name, 'q'.repeat(99)]))
  vhosts.formats.addJms({
    id: 99,
    headOf: () => ({ isPersistent: true, priority: 4, timestampMs: 0, properties }),
    bodyOf: () => ({ kind: 'bytes', bytes: Buffer.from('a') }),
    groupOf: () => undefined,
    headWith: () => assert.fail(),
  })
  client.consume('dead')
  await site.expect(client)
  vhosts.get('/').publisher.publish(Object.assign(new QueueMessage(), { format: 99, key: 'dead' }), OPERATOR)
  await site.expect(client, 'got a')
  assert.deepEqual(client.messages[0]?.originalDestinations, [{ kind: 'queue', name: 'q'.repeat(99) }])
})

test('the copy of a dead letter keeps its original destination', async (t) => {
  const site = await TestOpenWire.open(t)
  const client = await site.connect('a')
  client.consume('dead')
  const originals = [[{ kind: 'queue', name: 'q' }], [{ kind: 'topic', name: 't' }], []] as const
  for (const originalDestinations of originals) client.send('dead', 'a', { originalDestinations })
  // the properties cannot express a temporary one
  client.send('dead', 'a', { originalDestinations: [{ kind: 'tempQueue', name: 'ID:a:1' }] })
  await site.expect(client, 'got a', 'got a', 'got a', 'got a')
  assert.deepEqual(
    client.messages.map(({ originalDestinations }) => originalDestinations),
    [...originals, []],
  )
})

test('an error in a delivery ends its connection, and keeps the message', async (t) => {
  const site = await TestOpenWire.open(t)
  const [client, reader] = [await site.connect('a'), await site.connect('r')]
  const { mock } = t.mock.method(Dispatcher.prototype, 'send', () => assert.fail('a bug'))
  client.send('q', 'a')
  client.consume('q')
  await site.expect(client, 'closed')
  mock.restore()
  assert.match(site.errors.splice(0).join(), /could not deliver/)
  reader.consume('q')
  await site.expect(reader, 'got a')
})

test('a response that a failover replays is ignored', async (t) => {
  const site = await TestOpenWire.open(t)
  const client = await site.connect('a', FAILOVER)
  client.command(RESPONSE, { correlationId: 0 })
  client.send('q', 'a', SYNC)
  await site.expect(client, 'ok')
})

test('a pull has exactly one result', async (t) => {
  const site = await TestOpenWire.open(t)
  const client = await site.connect('a')
  const pull = (timeoutMs: number): void => client.command(MESSAGE_PULL, { consumerId: client.id, timeoutMs })
  client.consume('q', { prefetch: 0 })
  pull(150)
  await site.expect(client)
  await site.expect(client, 'nothing')
  for (const body of 'ab') client.send('q', body)
  await site.expect(client)
  for (const [timeoutMs, result] of [
    [-1, 'got a'],
    [20, 'got b'],
    [-1, 'nothing'],
  ] as const) {
    pull(timeoutMs)
    await site.expect(client, result)
  }
})

test('acks of an earlier connection settle nothing, and fail their transaction', async (t) => {
  const site = await TestOpenWire.open(t)
  const before = await site.connect('a', FAILOVER)
  before.send('q', 'a')
  before.consume('q')
  await site.expect(before, 'got a')
  const after = await site.connect('a', FAILOVER)
  await site.expect(before, 'closed')
  after.consume('q')
  await site.expect(after, 'got a')
  assert.equal(after.messages[0]?.messageId?.textView, 'ID:a:1:2:1')
  assert.notDeepEqual(after.messages[0]?.messageId?.producerId, before.messages[0]?.messageId?.producerId)
  after.ack(before.messages)
  for (const [messages, result] of [
    [before.messages, ROLLED_BACK],
    [[...before.messages, ...after.messages], ROLLED_BACK],
    [after.messages, 'ok'],
  ] as const) {
    after.transact('begin')
    after.ack(messages, IN_TRANSACTION)
    after.transact('commit')
    await site.expect(after, result)
  }
})

test('a repeated send is stored once, until its producer is closed', async (t) => {
  const site = await TestOpenWire.open(t)
  const reader = await site.connect('r')
  reader.consume('q')
  for (const body of ['first', 'repeated', 'new']) {
    const client = await site.connect('a', FAILOVER)
    client.command(PRODUCER_INFO, { producerId: client.id })
    client.send('q', body, SYNC)
    if (body === 'repeated') client.command(REMOVE_INFO, { id: { connection: client.id } })
    await site.expect(client, 'ok')
  }
  await site.expect(reader, 'got first', 'got new')
})

test('the repetition of a refused send is not confirmed because a later send is stored', async (t) => {
  const site = await TestOpenWire.open(t)
  const reader = await site.connect('r')
  const late = { ...SYNC, destinations: [{ kind: 'tempQueue', name: 'late' }] } as const
  const before = await site.connect('a', FAILOVER)
  before.send('', 'refused', late)
  before.send('q', 'stored', SYNC)
  await site.expect(before, 'refused javax.jms.InvalidDestinationException', 'ok')
  reader.command(DESTINATION_INFO, late)
  await site.expect(reader, 'ok')
  const after = await site.connect('a', FAILOVER)
  after.send('', 'refused', late)
  for (const body of ['stored', 'next']) after.send('q', body, SYNC)
  await site.expect(after, 'refused javax.jms.ResourceAllocationException', 'ok', 'ok')
  reader.consume('q')
  await site.expect(reader, 'got stored', 'got next')
})

test('a stop answers a send after its sync, and closes without an error', async (t) => {
  const site = await TestOpenWire.open(t)
  const client = await site.connect('a', FAILOVER)
  const release = site.holdSyncs()
  client.send('q', 'a', SYNC)
  await site.expect(client)
  void site.gateway.drain()
  release()
  await site.expect(client, 'ok', 'closed')
})

test('a refused send frees its window, or fails its transaction', async (t) => {
  const site = await TestOpenWire.open(t)
  const client = await site.connect('a')
  client.transact('begin')
  client.send('q', 'partial', IN_TRANSACTION)
  client.send('q', 'x'.repeat(5 << 20), IN_TRANSACTION)
  client.transact('commit')
  await site.expect(client, ERROR, ROLLED_BACK)
  client.command(PRODUCER_INFO, { producerId: client.id, windowBytes: 1 })
  client.send('q', 'a')
  client.send('q.*', 'bc')
  await site.expect(client, 'freed 1025', 'freed 1026', 'error javax.jms.InvalidDestinationException')
  client.consume('q')
  await site.expect(client, 'got a')
})

test('advisories announce existing, new and deleted temporary destinations', async (t) => {
  const site = await TestOpenWire.open(t)
  const [owner, client] = [await site.connect('a'), await site.connect('b')]
  owner.command(DESTINATION_INFO, { ...SYNC, destinations: [{ kind: 'tempQueue', name: 'old' }] })
  await site.expect(owner, 'ok')
  client.consume('', {
    destinations: ['Queue', 'Topic'].map((each) => ({
      kind: 'topic',
      name: `ActiveMQ.Advisory.Temp${each}`,
    })),
  })
  await site.expect(client, 'added old')
  owner.command(DESTINATION_INFO, { destinations: [{ kind: 'tempTopic', name: 'new' }] })
  owner.connection.end()
  await site.expect(client, 'added new', 'removed old', 'removed new')
})

test('a large frame before the login ends the connection', async (t) => {
  const site = await TestOpenWire.open(t)
  const client = await site.dial('a')
  client.greet()
  client.logIn({ password: 'x'.repeat(20_000) })
  await site.expect(client, 'format', 'broker', ERROR, 'closed')
})
