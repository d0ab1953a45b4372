import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { deflateSync, gzipSync } from 'node:zlib'
import { Permission } from '../../../../protocol/model/permission.ts'
import { topicConfig } from '../../../../protocol/model/topic-config.ts'
import type { Draft } from '../codec/codec.ts'
import {
  Code,
  Encoding,
  type Message,
  MessageType,
  TransactionResolution,
  TransactionSource,
} from '../codec/generated/definition.ts'
import { timeOf } from '../codec/times.ts'
import { assertStatus, bodiesOf, message, TestGrpc } from '../test-kit/test-grpc.ts'
import { chooseQueue } from './queue-choice.ts'

const topic = { name: 'orders' }
const TRANSACTIONAL = { messageType: MessageType.TRANSACTION }

async function opened(...given: Parameters<typeof TestGrpc.open>) {
  const grpc = await TestGrpc.open(...given)
  grpc.topic('orders')
  return grpc
}

describe('SendMessage', () => {
  it('stores the fields as the properties that remoting clients know', async (t) => {
    const grpc = await opened(t)
    const system = {
      messageId: 'M1',
      tag: 'paid',
      keys: ['a', 'b'],
      bornHost: 'shop-1',
      bornTimestamp: timeOf(1234),
      traceContext: 'trace',
    }
    const [entry] = await grpc.send({
      ...message('orders', 'größe', system),
      userProperties: new Map([['city', 'Köln']]),
    })
    assert.deepEqual([entry?.messageId, entry?.offset], ['M1', 0])
    const [stored] = await grpc.test.messages('orders', 0)
    assert.equal(stored?.body.toString(), 'größe')
    assert.equal(stored.bornTimestamp, 1234)
    const names = ['UNIQ_KEY', 'TAGS', 'KEYS', '__BORNHOST', 'TRACE_CONTEXT', 'city']
    assert.deepEqual(
      names.map((name) => stored.properties.get(name)),
      ['M1', 'paid', 'a b', 'shop-1', 'trace', 'Köln'],
    )
  })

  it('uses the queues in turn, whichever the client names', async (t) => {
    const grpc = await opened(t)
    for (const body of 'abcde') await grpc.send(message('orders', body, { queueId: 3 }))
    assert.deepEqual(await grpc.test.bodies('orders', 0), ['a', 'e'])
    assert.deepEqual(await grpc.test.bodies('orders', 3), ['d'])
  })

  for (const count of [3, 3000])
    it(`stores ${count} messages of a request in order, with a result for each [sweep]`, async (t) => {
      const grpc = await opened(t)
      const bodies = Array.from({ length: count }, (_, index) => String(index))
      const entries = await grpc.send(
        ...bodies.map((body) => message('orders', body, { messageId: `M${body}` })),
      )
      assert.deepEqual(
        entries.map(({ messageId, offset }) => [messageId, offset]),
        bodies.map((body) => [`M${body}`, Number(body)]),
      )
      assert.deepEqual(await grpc.test.bodies('orders', 0), bodies)
    })

  it('stores none of them if one is invalid', async (t) => {
    const grpc = await opened(t)
    const { status } = await grpc.ask('SendMessage', { messages: [message('orders'), message('orders', '')] })
    assertStatus(status, 'MESSAGE_BODY_EMPTY')
    assert.deepEqual(await grpc.test.bodies('orders', 0), [])
  })

  it('reports which messages are stored if the broker refuses a later one', async (t) => {
    const grpc = await opened(t, { settings: { rejectTransactionMessage: true } })
    const messages = [message('orders', 'a'), message('orders', 'b', TRANSACTIONAL), message('orders', 'c')]
    const { entries, status } = await grpc.ask('SendMessage', { messages })
    assertStatus(status, 'MULTIPLE_RESULTS', /2 of 3/)
    assert.deepEqual(
      entries.map((entry) => entry.status?.code),
      [Code.OK, Code.FORBIDDEN, Code.FORBIDDEN],
    )
    assert.deepEqual(await grpc.test.bodies('orders', 0), ['a'])
  })

  it('stores compressed bodies in their original form', async (t) => {
    const grpc = await opened(t)
    await grpc.send(
      ...[gzipSync('one'), deflateSync('two')].map((body) =>
        message('orders', body, { bodyEncoding: Encoding.GZIP }),
      ),
    )
    assert.deepEqual(await grpc.test.bodies('orders', 0), ['one', 'two'])
  })

  it('names the field and the limit in each refusal', async (t) => {
    const grpc = await opened(t, { settings: { maxMessageSize: 1000 } })
    const withProperties = (entries: [string, string][]) => ({
      ...message('orders'),
      userProperties: new Map(entries),
    })
    const tomorrow = timeOf(grpc.test.clock.nowMs() + 86_400_000 + 60_000)
    const cases: [Draft<Message>[], keyof typeof Code, RegExp][] = [
      [[], 'MESSAGE_CORRUPTED', /no message/],
      [[message('orders'), message('other')], 'MESSAGE_CORRUPTED', /one topic/],
      [[message('a b')], 'ILLEGAL_TOPIC', /a b/],
      [[message('SCHEDULE_TOPIC_XXXX')], 'ILLEGAL_TOPIC', /system topic/],
      [[message('missing')], 'TOPIC_NOT_FOUND', /ternmq topic create missing/],
      [[message('orders', 'x', { messageId: ' ' })], 'ILLEGAL_MESSAGE_ID', /message_id/],
      [
        [message('orders', 'x', { messageId: 'a\u0002TAGS\u0001b' })],
        'ILLEGAL_MESSAGE_ID',
        /control character/,
      ],
      [[message('orders', Buffer.alloc(1001))], 'MESSAGE_BODY_TOO_LARGE', /1001 bytes.*maxMessageSize 1000/],
      [[message('orders', Buffer.alloc(400_000))], 'MESSAGE_BODY_TOO_LARGE', /maxMessageSize 1000/],
      [
        [message('orders', Buffer.alloc(600)), message('orders', Buffer.alloc(600))],
        'MESSAGE_BODY_TOO_LARGE',
        /together/,
      ],
      [
        [message('orders', gzipSync(Buffer.alloc(1001)), { bodyEncoding: Encoding.GZIP })],
        'MESSAGE_BODY_TOO_LARGE',
        /decompressed/,
      ],
      [[message('orders', 'plain', { bodyEncoding: Encoding.GZIP })], 'MESSAGE_CORRUPTED', /body_encoding/],
      [[message('orders', 'x', { tag: 'a|b' })], 'ILLEGAL_MESSAGE_TAG', /tag/],
      [[message('orders', 'x', { tag: ' ' })], 'ILLEGAL_MESSAGE_TAG', /blank/],
      [[message('orders', 'x', { keys: ['a\nb'] })], 'ILLEGAL_MESSAGE_KEY', /key/],
      [
        [message('orders', 'x', { messageGroup: 'g'.repeat(65) })],
        'ILLEGAL_MESSAGE_GROUP',
        /64 bytes, got 65/,
      ],
      [
        [message('orders', 'x', { messageGroup: 'g' }), message('orders')],
        'ILLEGAL_MESSAGE_GROUP',
        /same message_group/,
      ],
      [[message('orders', 'x', { deliveryTimestamp: tomorrow })], 'ILLEGAL_DELIVERY_TIME', /86400000 ms/],
      [
        [
          message('orders', 'x', {
            ...TRANSACTIONAL,
            orphanedTransactionRecoveryDuration: { seconds: 3601 },
          }),
        ],
        'BAD_REQUEST',
        /3600 s/,
      ],
      [[message('orders', 'x', { liteTopic: 'a b' })], 'ILLEGAL_LITE_TOPIC', /lite/],
      [[withProperties([['REAL_TOPIC', 'x']])], 'ILLEGAL_MESSAGE_PROPERTY_KEY', /"REAL_TOPIC"/],
      [[withProperties([['a', 'b\u0002DELAY\u00013']])], 'ILLEGAL_MESSAGE_PROPERTY_KEY', /value/],
      [
        [withProperties(Array.from({ length: 129 }, (_, index) => [`p${index}`, 'x']))],
        'MESSAGE_PROPERTIES_TOO_LARGE',
        /128/,
      ],
      [[withProperties([['a', 'x'.repeat(16_384)]])], 'MESSAGE_PROPERTIES_TOO_LARGE', /16384 bytes/],
    ]
    for (const [messages, code, text] of cases)
      assertStatus((await grpc.ask('SendMessage', { messages })).status, code, text)
    assert.deepEqual(await grpc.test.bodies('orders', 0), [])
  })

  it('checks the type of the topic unless that is turned off', async (t) => {
    const grpc = await TestGrpc.open(t)
    grpc.test.topic('untyped')
    grpc.topic('fifo', 'FIFO')
    const wrong = [message('untyped', 'x', { messageGroup: 'g' }), message('fifo')]
    for (const each of wrong)
      assertStatus(
        (await grpc.ask('SendMessage', { messages: [each] })).status,
        'MESSAGE_PROPERTY_CONFLICT_WITH_TYPE',
        /ternmq topic create/,
      )
    await grpc.send(message('untyped'))
    grpc.settings.enableTopicMessageTypeCheck = false
    for (const each of wrong) await grpc.send(each)
  })

  it('applies quotas', async (t) => {
    const grpc = await opened(t)
    grpc.test.broker.quotas.setRules('send topic:orders 1/s')
    await grpc.send(message('orders'), message('orders'))
    assertStatus(
      (await grpc.ask('SendMessage', { messages: [message('orders')] })).status,
      'TOO_MANY_REQUESTS',
      /quota exceeded.*orders/,
    )
  })

  it('reports that a slave has not confirmed the message', async (t) => {
    const grpc = await opened(t)
    grpc.test.loseSlaves()
    assertStatus(
      (await grpc.ask('SendMessage', { messages: [message('orders')] })).status,
      'SLAVE_PERSISTENCE_TIMEOUT',
    )
  })
})

describe('a delayed message', () => {
  it('arrives when it is due, unless it is recalled', async (t) => {
    const grpc = await opened(t, { settings: { recallMessageEnable: true } })
    const deliveryTimestamp = timeOf(grpc.test.clock.nowMs() + 5000)
    const [, recalled] = await grpc.send(
      ...['kept', 'recalled'].map((body) => message('orders', body, { deliveryTimestamp })),
    )
    const { messageId, status } = await grpc.ask('RecallMessage', {
      topic,
      recallHandle: recalled?.recallHandle,
    })
    assertStatus(status, 'OK')
    assert.equal(messageId, recalled?.messageId)
    assertStatus((await grpc.ask('RecallMessage', { topic, recallHandle: 'bad' })).status, 'BAD_REQUEST')
    assert.deepEqual(await grpc.receive('g', 'orders'), [])
    await grpc.pass(6000)
    const messages = await grpc.receive('g', 'orders')
    assert.deepEqual(bodiesOf(messages), ['kept'])
    assert.deepEqual(messages[0]?.systemProperties?.deliveryTimestamp, deliveryTimestamp)
  })
})

describe('a transaction', () => {
  const end = (grpc: TestGrpc, transactionId: string | undefined, resolution: number, name = 'orders') =>
    grpc.ask('EndTransaction', {
      topic: { name },
      transactionId,
      resolution,
      source: TransactionSource.SOURCE_CLIENT,
    })

  it('is visible only after its commit, which may follow a restart [sweep]', async (t) => {
    const before = await opened(t)
    const [first, second] = await before.send(
      message('orders', 'yes', TRANSACTIONAL),
      message('orders', 'no', TRANSACTIONAL),
    )
    assert.deepEqual(await before.receive('g', 'orders'), [])
    const grpc = await before.restart(t)
    assertStatus(
      (await end(grpc, first?.transactionId, TransactionResolution.COMMIT, 'other')).status,
      'INVALID_TRANSACTION_ID',
    )
    assertStatus((await end(grpc, first?.transactionId, TransactionResolution.COMMIT)).status, 'OK')
    assertStatus((await end(grpc, second?.transactionId, TransactionResolution.ROLLBACK)).status, 'OK')
    assertStatus(
      (await end(grpc, second?.transactionId, TransactionResolution.COMMIT)).status,
      'INVALID_TRANSACTION_ID',
    )
    assertStatus(
      (await end(grpc, 'other', TransactionResolution.COMMIT)).status,
      'INVALID_TRANSACTION_ID',
      /"other"/,
    )
    assert.deepEqual(bodiesOf(await grpc.receive('g', 'orders')), ['yes'])
  })

  it('is checked on the Telemetry stream, even if the settings lack its topic', async (t) => {
    const grpc = await opened(t)
    const telemetry = await grpc.telemetry('other')
    await grpc.send(message('orders', 'orphan', TRANSACTIONAL))
    await grpc.pass(65_000)
    const check = telemetry.responses.at(-1)?.recoverOrphanedTransactionCommand
    assert.deepEqual([check?.message?.topic?.name, check?.message?.body.toString()], ['orders', 'orphan'])
    assert.deepEqual(check?.message?.userProperties, new Map())
    assertStatus((await end(grpc, check?.transactionId, 0)).status, 'OK')
    assert.deepEqual(await grpc.receive('g', 'orders'), [])
    assertStatus((await end(grpc, check?.transactionId, TransactionResolution.COMMIT)).status, 'OK')
    assert.deepEqual(bodiesOf(await grpc.receive('g', 'orders')), ['orphan'])
  })
})

describe('with two brokers', () => {
  async function pair(t: Parameters<typeof opened>[0]) {
    const a = await opened(t, { settings: { brokerName: 'a', recallMessageEnable: true } })
    const b = await opened(t, { settings: { brokerName: 'b', recallMessageEnable: true } })
    a.brokers = b.brokers = [a, b]
    return { a, b }
  }

  it('a message group has one queue, at whichever broker its messages arrive', async (t) => {
    const { a, b } = await pair(t)
    for (const [index, grpc] of [a, b, a].entries())
      for (const messageGroup of 'stuvwxyz')
        await grpc.send(message('orders', `${messageGroup}${index}`, { messageGroup }))
    const queues = []
    for (const { test } of [a, b]) for (const id of [0, 1, 2, 3]) queues.push(await test.bodies('orders', id))
    for (const group of 'stuvwxyz')
      assert.ok(
        queues.some(
          (bodies) => bodies.filter((body) => body[0] === group).join() === `${group}0,${group}1,${group}2`,
        ),
      )
    assert.ok(queues.slice(0, 4).flat().length > 0 && queues.slice(4).flat().length > 0)
  })

  it('commit, acknowledgement and recall reach the broker that has the message', async (t) => {
    const { a, b } = await pair(t)
    const deliveryTimestamp = timeOf(b.test.clock.nowMs() + 5000)
    const [half, delayed] = await b.send(
      message('orders', 'half', TRANSACTIONAL),
      message('orders', 'late', { deliveryTimestamp }),
    )
    assertStatus((await a.ask('RecallMessage', { topic, recallHandle: delayed?.recallHandle })).status, 'OK')
    const commit = { topic, transactionId: half?.transactionId, resolution: TransactionResolution.COMMIT }
    assertStatus((await a.ask('EndTransaction', commit)).status, 'OK')
    const messages = await b.receive('g', 'orders')
    assert.deepEqual(bodiesOf(messages), ['half'])
    assertStatus(await a.ack('g', ...messages), 'OK')
    await b.pass(40_000)
    assert.deepEqual(await b.receive('g', 'orders'), [])
  })

  it('a broker that is closed for writing passes sends on', async (t) => {
    const { a, b } = await pair(t)
    a.test.broker.topics.put(topicConfig('orders', { perm: Permission.READ }))
    await a.send(message('orders', 'moved'))
    assert.deepEqual(bodiesOf(await b.receive('g', 'orders')), ['moved'])
    b.test.broker.topics.put(topicConfig('orders', { perm: Permission.READ }))
    assertStatus(
      (await a.ask('SendMessage', { messages: [message('orders')] })).status,
      'FORBIDDEN',
      /no writable queue/,
    )
  })
})

describe('chooseQueue', () => {
  it("hashes as Guava's consistentHash of Java's hashCode", () => {
    const route = { brokerName: 'a', addresses: [], readQueueNums: 0, perm: 6, messageType: 'FIFO' }
    const ids = [8, 1000].flatMap((writeQueueNums) =>
      ['a', 'order-1', 'order-2', 'customer-4711', '订单'].map(
        (group) => chooseQueue([{ ...route, writeQueueNums }], group)?.queueId,
      ),
    )
    assert.deepEqual(ids, [0, 3, 2, 3, 7, 346, 489, 184, 123, 50])
  })
})
