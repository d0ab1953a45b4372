import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { QueueMessage } from '../../../broker/queues/model/queue-message.ts'
import { textOf } from '../../../broker/test-kit/test-queues.ts'
import { bridgeModel } from '../../bridge/model/topic-bridge.ts'
import { TestBridge } from '../../bridge/test-kit/test-bridge.ts'
import { amqpModel } from '../model/amqp-model.ts'
import type { JmsHead } from '../model/jms-message/content.ts'
import { JavaNumber, type JmsValue } from '../model/jms-message/jms-value.ts'
import { plainBodyOf } from '../model/jms-message/plain-body.ts'
import { OPERATOR } from '../model/types/clients.ts'
import { JMS_ARGUMENT, type JmsFormat, SELECTOR_ARGUMENT } from '../model/types/jms-format.ts'
import type { MessageProperties } from '../model/types/message-format.ts'
import { textOf as jsonOf } from '../model/types/table.ts'
import { AmqpFormat } from './format/amqp-format.ts'
import { JmsView } from './format/jms-view.ts'
import { TestAmqp } from './test-kit/test-amqp.ts'

const [amqpFormat, view] = [new AmqpFormat(), new JmsView()]
const heads: JmsHead[] = []
const stored = (head: JmsHead): Buffer => Buffer.from(String(heads.push(head) - 1))

/** A head is an index of `heads`. A body in brackets is encoded. */
const FORMAT: JmsFormat = {
  id: 9,
  headOf: ({ head, headAt, headEnd }) =>
    heads[Number(head.toString('utf8', headAt, headEnd))] ?? assert.fail(),
  bodyOf: (message) => ({ kind: 'text', bytes: Buffer.from(textOf(message).replace(/^\[|\]$/g, '')) }),
  groupOf: (message) => FORMAT.headOf(message),
  headWith(message, more) {
    const head = FORMAT.headOf(message)
    return stored({ ...head, properties: new Map([...head.properties, ...more]) })
  },
}

const mapOf = (fields: Record<string, JmsValue>) => new Map(Object.entries(fields))

function jmsMessage(exchange: string, key: string, body: string, head: Partial<JmsHead> = {}): QueueMessage {
  const message = Object.assign(new QueueMessage(), { exchange, key, format: FORMAT.id })
  message.setHead(
    stored({ isPersistent: true, priority: 4, timestampMs: 5000, properties: new Map(), ...head }),
  )
  message.setBody(Buffer.from(body))
  return message
}

function amqpMessage(key: string, properties: MessageProperties, body = Buffer.from('a')): QueueMessage {
  const message = Object.assign(new QueueMessage(), { key })
  amqpFormat.setProperties(message, properties)
  message.setBody(body)
  return message
}

function open(t: TestContext, options?: ConstructorParameters<typeof TestBridge>[1]) {
  const test = new TestBridge(t, options)
  const { formats } = test.hosts
  formats.add(amqpFormat)
  for (const format of [view, FORMAT]) formats.addJms(format)
  const send = (...given: Parameters<typeof jmsMessage>) =>
    test.host.publisher.publish(jmsMessage(...given), OPERATOR)
  return { formats, send, test }
}

describe('a JMS message in the default format', () => {
  it('keeps the types of its properties, its group and its reply destination', (t) => {
    const { formats } = open(t)
    const properties = mapOf({
      sized: (['byte', 'short', 'int', 'float'] as const).map((type) => new JavaNumber(type, -3)),
      nested: mapOf({ none: null, bytes: Buffer.of(255), yes: true }),
      long: 1n - 2n ** 63n,
      double: 2,
      CC: 'no key',
    })
    for (const kind of ['queue', 'topic', 'tempQueue', 'tempTopic'] as const) {
      const head = {
        properties,
        groupId: 'g',
        groupSequence: -1,
        priority: 0,
        timestampMs: 7000,
        replyTo: { kind, name: 'a/b.c' },
      }
      const seen = view.headOf(formats.toDefaultFormat(jmsMessage('', 'q', 'a', head)))
      assert.deepEqual(seen, { ...seen, ...head, contentType: 'text/plain' })
    }
  })

  it('loses what does not fit into a frame', (t) => {
    const long = 'é'.repeat(128)
    const deep = Array.from({ length: 70 }).reduce<JmsValue>((inner) => [inner], null)
    const many = Object.fromEntries(Array.from({ length: 999 }, (_, at) => [`n${at}`, 1n]))
    const properties = mapOf({
      [long]: 1,
      big: long.repeat(16),
      deep,
      'x-death': '1 expired 1 q  k\n'.repeat(99),
      ...many,
    })
    const plain = open(t).formats.toDefaultFormat(
      jmsMessage('', 'q', 'a', { correlationId: long, properties }),
      4096,
    )
    const seen = view.headOf(plain)
    assert.ok(plain.headEnd < 4000)
    assert.deepEqual([seen.correlationId, [...seen.properties.keys()][0]], [undefined, 'n0'])
  })

  it('counts with its inflated body in a transaction for a topic', async (t) => {
    const { test } = open(t)
    const { publisher } = test.host
    const bytes = Buffer.alloc(2 ** 15)
    test.fixture.topic('orders', 1)
    t.mock.method(FORMAT, 'bodyOf', () => ({ kind: 'text', bytes }))
    const routes = Array.from({ length: 514 }, () => publisher.route(jmsMessage('amq.topic', 'orders', 'a')))
    assert.throws(() => publisher.storeAll(routes, OPERATOR), /without compression/)
    publisher.storeAll(routes.slice(-1), OPERATOR)
    await test.pass(10)
    assert.equal((await test.fixture.bodies('orders')).length, 1)
  })

  it('has a map as JSON', () => {
    const entries = mapOf({
      a: [
        2n ** 62n,
        Number.NaN,
        Buffer.of(255),
        new JavaNumber('float', Math.fround(0.1)),
        new JavaNumber('char', 65),
      ],
    })
    assert.equal(
      String(plainBodyOf({ kind: 'map', entries }).bytes),
      '{"a":[4611686018427387904,"NaN","/w==",0.1,"A"]}',
    )
  })

  it('reaches gets, consumers and streams', async (t) => {
    const amqp = await TestAmqp.open(t)
    const [{ vhosts }, client] = [amqp.test.broker.feature(amqpModel), await amqp.connect()]
    vhosts.formats.addJms(FORMAT)
    amqp.queue('q')
    amqp.queue('s', { 'x-queue-type': 'stream' })
    for (const key of 'qqs') vhosts.get('/').publisher.publish(jmsMessage('', key, `[${key}]`), OPERATOR)
    client.send('basic.get', { queue: 'q' })
    client.send('basic.qos', { prefetchCount: 9 })
    client.send('basic.consume', { queue: 'q', nowait: true })
    await amqp.expect(client, 'basic.get-ok 1', 'basic.qos-ok', 'basic.deliver 2')
    client.send('basic.consume', { queue: 's', nowait: true, arguments: { 'x-stream-offset': 'first' } })
    await amqp.expect(client, 'basic.deliver 3')
    assert.equal(client.bodies.join(), 'q,q,s')
  })

  it('lists its deaths, which end a cycle', async (t) => {
    const { formats, send, test } = open(t)
    test.queue('a %20', { 'x-message-ttl': 0, 'x-dead-letter-exchange': 'amq.fanout' })
    test.queue('dead')
    for (const name of ['a %20', 'dead']) test.bind('amq.fanout', name)
    send('', 'a %20', 'a')
    await test.pass(2000)
    const headers = (await test.messages('dead')).map((each) =>
      amqpFormat.headersOf(formats.toDefaultFormat(each)),
    )
    assert.match(
      jsonOf(headers),
      /^\[\{"x-death":\[\{"count":1,"exchange":"","queue":"a %20","reason":"expired"[^{]*$/,
    )
  })
})

describe('a JMS message for a topic', () => {
  it('has its group as the key, and shares only an equal body', async (t) => {
    const { send, test } = open(t)
    const bodies = ['[an encoded body]', 'a body as it is']
    test.fixture.topic('orders', 8)
    test.subscribe('q', 'orders.#')
    for (const [at, body] of bodies.entries())
      send('amq.topic', `orders.${at}`, body, { groupId: 'a', properties: mapOf({ n: 2n ** 62n }) })
    assert.deepEqual(await test.bodies('q'), bodies)
    assert.equal(test.copiesOf('a body as it is'), 1)
    await test.fixture.clock.advanceUntilSettled(
      test.broker.feature(bridgeModel).mover.move(test.queue('q'), 'orders'),
      2000,
    )
    await test.pass(0)
    const expected = ['an encoded body a 0 4611686018427387904', 'a body as it is a 1 4611686018427387904']
    // the partition of Kafka's clients for this key
    const records = await test.fixture.messages('orders', 4)
    assert.deepEqual(
      records.map(({ body, properties }) =>
        [body, ...['KEYS', 'TAGS', 'n'].map((name) => properties.get(name))].join(' '),
      ),
      [...expected, ...expected],
    )
  })

  it('reaches the topic and its queues or neither when the store becomes busy', async (t) => {
    for (const bytes of [20_000, 21_000, 23_000]) {
      const { send, test } = open(t, { memoryBytes: 2_000_000 })
      test.fixture.topic('orders', 1)
      test.subscribe('q', '#')
      assert.throws(
        () => {
          for (let count = 0; count < 300; count++) send('amq.topic', 'orders', `[${'x'.repeat(bytes)}]`)
        },
        { kind: 'busy' },
      )
      await test.pass(100)
      assert.equal(test.run.store.queues.existing('orders', 0)?.nextOffset, test.queue('q').published)
    }
  })
})

describe('the default format for JMS', () => {
  it('is text only if that is declared, and UTF-8', () => {
    const kindOf = (properties: MessageProperties, byte = 65) =>
      view.bodyOf(amqpMessage('', properties, Buffer.of(byte))).kind
    const contentType = 'application/ld+json; charset="UTF-8"'
    assert.equal(kindOf({ contentType, contentEncoding: 'UTF-8' }), 'text')
    assert.equal(kindOf({ contentType }, 255), 'bytes')
    for (const properties of [
      {},
      { contentType, contentEncoding: 'gzip' },
      { contentType: 'text/plain;charset=utf-16' },
    ])
      assert.equal(kindOf(properties), 'bytes')
  })

  it('shows the message of a topic as bytes in the group of its key', async (t) => {
    const { test } = open(t)
    test.fixture.topic('orders', 1)
    test.bind('amq.topic', test.queue('q').name, 'orders', { [SELECTOR_ARGUMENT]: "JMSXGroupID = 'b'" })
    for (const KEYS of 'ab')
      await test.fixture.send({
        topic: 'orders',
        body: 'x',
        properties: { KEYS, 'content-type': 'text/plain' },
      })
    assert.deepEqual(
      (await test.messages('q')).map((each) => [view.bodyOf(each).kind, view.groupOf(each)?.groupId]),
      [['bytes', 'b']],
    )
  })

  it('ranks as 4 without a priority, but only in a JMS queue', async (t) => {
    const { test } = open(t)
    for (const { name } of [
      test.queue('jms', { [JMS_ARGUMENT]: 'queue', 'x-jms-priorities': true }),
      test.queue('q', { 'x-max-priority': 9 }),
    ])
      for (const properties of [{ priority: 0 }, { priority: 3 }, {}, { priority: 5 }])
        test.host.publisher.publish(
          amqpMessage(name, properties, Buffer.from(`${properties.priority ?? '-'}`)),
          OPERATOR,
        )
    assert.deepEqual([await test.bodies('jms'), await test.bodies('q')], [[...'5-30'], [...'530-']])
  })

  it('takes a reply to the subscribers of a temporary topic', async (t) => {
    const { test } = open(t)
    const { name } = test.queue('jms.temp-topic.t')
    test.bind('amq.direct', test.queue('q').name, name)
    test.host.publisher.publish(amqpMessage(name, {}), OPERATOR)
    assert.deepEqual([await test.bodies(name), await test.bodies('q')], [[], ['a']])
  })
})

describe('bindings with selectors', () => {
  it('decode a head once, and must be valid', async (t) => {
    const { send, test } = open(t)
    const bind = (selector: string | number) =>
      test.bind('amq.topic', test.queue('q').name, '#', { [SELECTOR_ARGUMENT]: selector })
    for (const selector of ['n = 1', 'n > 2', 'n = 3']) bind(selector)
    for (const selector of ['n =', 5]) assert.throws(() => bind(selector), /x-jms-selector/)
    const { mock } = t.mock.method(FORMAT, 'headOf')
    for (const n of [1n, 2n, 3n]) send('amq.topic', 'a', `${n}`, { properties: mapOf({ n }) })
    assert.deepEqual([await test.bodies('q'), mock.callCount()], [['1', '3'], 3])
  })
})
