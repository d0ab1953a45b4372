import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import fc from 'fast-check'
import rhea from 'rhea'
import { MqError } from '#ternmq/base/errors.ts'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import type { QueueMessage } from '#ternmq/broker/queues/model/queue-message.ts'
import { Reader } from '#ternmq/modules/amqp/amqp10/codec/reader.ts'
import { checkValue, readValue } from '#ternmq/modules/amqp/amqp10/codec/values.ts'
import { Writer } from '#ternmq/modules/amqp/amqp10/codec/writer.ts'
import { addressOf, destinationOf, kindCodeOf } from '#ternmq/modules/amqp/amqp10/message/addresses.ts'
import { amqp10Format as format } from '#ternmq/modules/amqp/amqp10/message/amqp10-format.ts'
import { readId, writeId } from '#ternmq/modules/amqp/amqp10/message/ids.ts'
import { IncomingMessage } from '#ternmq/modules/amqp/amqp10/message/incoming-message.ts'
import { writeConverted, writeNative } from '#ternmq/modules/amqp/amqp10/message/outgoing-message.ts'
import { damaged, oneOf } from './drawn-frames.ts'

const ROUNDS = Number(process.env.FUZZ_ROUNDS ?? 100)
const SEED = Number(process.env.FUZZ_SEED ?? 1)

const { message: codec, types } = rhea
const DISPATCH = {
  tag: 1,
  redeliveries: 2,
  expiresMs: 0,
  destination: { kind: 'queue', name: 'dead' },
} as const
const VALUES = [
  ...[
    null,
    true,
    false,
    0,
    200,
    -1,
    70_000,
    -70_000,
    2 ** 40,
    -(2 ** 40),
    1.5,
    '',
    'é中😀',
    'x'.repeat(300),
    Buffer.from([0, 255]),
  ],
  ...[
    types.wrap_byte(-2),
    types.wrap_ubyte(255),
    types.wrap_short(-300),
    types.wrap_ushort(65_535),
    types.wrap_float(0.5),
    types.wrap_symbol('s'),
  ],
]
const BODIES = [
  null,
  'text',
  codec.data_section(Buffer.alloc(300, 7)),
  codec.sequence_section(VALUES),
  {
    a: [{ b: [] }],
    symbols: types.wrap_symbolic_map({ c: 1 }),
    array: types.wrap_array([1, 2], 0x71, undefined),
  },
]
const KEPT = {
  ...{
    durable: true,
    priority: 7,
    message_id: 'm',
    correlation_id: 7,
    subject: 's',
    reply_to: '/exchanges/x/a%2Fb',
  },
  ...{
    content_type: 'a/b',
    content_encoding: 'e',
    creation_time: new Date(5),
    group_id: 'g',
    group_sequence: 3,
  },
  application_properties: Object.fromEntries(VALUES.map((value, at) => [`v${at}`, value])),
}
const CHANGED = {
  to: 'a',
  ttl: 9,
  absolute_expiry_time: new Date(14),
  delivery_annotations: { hop: 1 },
  message_annotations: { 'x-opt-jms-dest': 1 },
}
const MESSAGES = BODIES.map((body) => codec.encode({ ...KEPT, ...CHANGED, body }))

function stored(bytes: Buffer): QueueMessage {
  return new IncomingMessage(DISPATCH.destination, {
    checkedAddress: (address) => address,
    logIgnored: () => undefined,
    verifyUserId: () => true,
    admitBytelessItems: () => undefined,
  }).read(new Reader(bytes), 0).message
}

/** As it is, and through the types of JMS. */
function delivered(message: QueueMessage): Buffer[] {
  return [true, false].map((isOwn) => {
    const writer = new Writer()
    const { at, buffer, end } = isOwn
      ? writeNative(writer, { message }, DISPATCH, 0)
      : writeConverted(writer, { message, format }, DISPATCH, 0)
    return writer.raw(buffer, at, end).bytes
  })
}

/** An array32 without its own code. @param items their constructor and their bytes */
function arrayOf(count: number, items: string): string {
  return [4 + items.length / 2, count].map((each) => each.toString(16).padStart(8, '0')).join('') + items
}

function withProperties(...values: string[]): Buffer {
  const writer = new Writer().map(0x74)
  for (const [at, value] of values.entries()) writer.text(`p${at}`).encoded(Buffer.from(value, 'hex'))
  return writer.end().descriptor(0x77).null().bytes
}

describe('an array whose items take no bytes', () => {
  it('has the items that rhea reads, and is delivered and converted', () => {
    for (const items of ['40', '41', '42', '43', '44', '45']) {
      const bytes = withProperties(`e00205${items}`, `f0${arrayOf(4000, items)}`)
      const sent = codec.decode(bytes).application_properties
      assert.equal(sent?.p1.length, 4000)
      for (const got of delivered(stored(bytes)))
        assert.deepEqual(codec.decode(got).application_properties, sent)
    }
  })

  it('shares one limit with all others of a head, and is only bytes in a body above it', () => {
    const half = arrayOf(3000, '41')
    for (const values of [
      [`f0${arrayOf(2 ** 32 - 1, '40')}`],
      [`f0${half}`, `f0${half}`],
      [`f0${arrayOf(2, `f0${half}${half}`)}`],
    ]) {
      assert.throws(() => stored(withProperties(...values)), /more than 4096 items that take no bytes/)
      const body = Buffer.from(values.map((value) => `005376${value}`).join(''), 'hex')
      assert.deepEqual(format.bodyOf(stored(body)), { kind: 'bytes', bytes: body })
    }
    assert.deepEqual(format.bodyOf(stored(Buffer.from('005377e0020242', 'hex'))), {
      kind: 'stream',
      items: [false, false],
    })
    for (const value of ['e00105', 'e003055001', 'c0020541', 'e003054141'])
      assert.throws(() => stored(withProperties(value)), { kind: 'badFrame' }, value)
  })

  it('is refused, or has few more values than bytes at any depth', () => {
    const { array } = fc.letrec<{ array: [hex: string, values: number] }>((tie) => ({
      array: fc.oneof(
        { maxDepth: 4 },
        fc
          .tuple(fc.oneof(fc.nat(3000), fc.nat(9)), fc.constantFrom('40', '41', '45', '00530143'))
          .map(([count, items]): [string, number] => [arrayOf(count, items), 1 + count]),
        fc
          .array(tie('array'), { maxLength: 5 })
          .map((inner): [string, number] => [
            arrayOf(inner.length, `f0${inner.map(([hex]) => hex).join('')}`),
            inner.reduce((sum, [, values]) => sum + values, 1),
          ]),
      ),
    }))
    const countOf = (value: unknown): number =>
      Array.isArray(value) ? value.reduce((sum, each) => sum + countOf(each), 1) : 1
    const property = fc.property(array, ([hex, values]) => {
      const bytes = Buffer.from(`f0${hex}`, 'hex')
      for (const read of [() => checkValue(new Reader(bytes)), () => countOf(readValue(new Reader(bytes)))])
        if (values <= 4096) assert.equal(read(), values)
        else if (values > 4096 + bytes.length) assert.throws(read, /take no bytes/)
    })
    fc.assert(property, { seed: SEED, numRuns: 3 * ROUNDS })
  })
})

describe('the messages of AMQP 1.0', () => {
  it('are for rhea what it has encoded, with the destination and expiry of the broker', () => {
    for (const bytes of MESSAGES)
      for (const got of delivered(stored(bytes)).map(codec.decode)) {
        const sent = codec.decode(bytes)
        for (const key of [...Object.keys(KEPT), 'body']) assert.deepEqual(got[key], sent[key], key)
        assert.deepEqual(
          [got.to, got.delivery_count, got.message_annotations?.['x-opt-jms-dest']],
          ['dead', 2, 0],
        )
        assert.equal(got.ttl ?? got.absolute_expiry_time ?? got.delivery_annotations, undefined)
      }
  })

  it('have the ids of Qpid JMS, which keep their types', () => {
    for (const [hex, id] of [
      ['a10449443a61', 'ID:a'],
      ['a10161', 'ID:AMQP_NO_PREFIX:a'],
      [`a10f${Buffer.from('ID:AMQP_ULONG:1').toString('hex')}`, 'ID:AMQP_STRING:ID:AMQP_ULONG:1'],
      ['80ffffffffffffffff', 'ID:AMQP_ULONG:18446744073709551615'],
      ['a00200ab', 'ID:AMQP_BINARY:00AB'],
      ['9800112233445566778899aabbccddeeff', 'ID:AMQP_UUID:00112233-4455-6677-8899-aabbccddeeff'],
    ] as const) {
      assert.equal(readId(new Reader(Buffer.from(hex, 'hex')), 'message'), id)
      assert.equal(writeId(new Writer(), id).bytes.toString('hex'), hex)
    }
  })

  it('have an address for each destination', () => {
    for (const name of ['a', 'topic://a', '/queues/a', 'é %2F/'])
      for (const place of [
        { kind: 'queue' },
        { kind: 'topic' },
        { kind: 'tempTopic' },
        { kind: 'exchange', exchange: name },
      ] as const) {
        const destination = { ...place, name }
        const { isRabbitAddress: _, ...read } = destinationOf(addressOf(destination), kindCodeOf(destination))
        assert.deepEqual(read, destination)
      }
  })

  it('are limited in head size and nesting, and may have symbols as descriptors', () => {
    const deep = JSON.parse(`${'['.repeat(40)}${']'.repeat(40)}`)
    assert.throws(() => stored(codec.encode({ application_properties: { deep } })), /nested/)
    assert.throws(() => stored(codec.encode({ subject: 'x'.repeat(140_000) })), /limit/)
    assert.equal(format.bodyOf(stored(codec.encode({ body: deep }))).kind, 'bytes')
    assert.equal(
      format.bodyOf(stored(Buffer.from('\0\xa3\x11amqp:amqp-value:*\xa1\x01a', 'latin1'))).kind,
      'text',
    )
  })

  it('are refused if damaged, or can be read, changed and delivered [sweep]', () => {
    const random = new SeededRandom(SEED)
    let acceptedCount = 0
    for (let round = 0; round < 20 * ROUNDS; round++) {
      let message: QueueMessage
      try {
        message = stored(damaged(random, oneOf(random, MESSAGES)))
      } catch (error) {
        if (error instanceof MqError) continue
        throw error
      }
      acceptedCount++
      message.setHead(format.headWith(message, new Map([['v1', 'new']])))
      assert.equal(format.groupOf(message)?.groupId, format.headOf(message).groupId)
      for (const bytes of delivered(message))
        assert.equal(format.headOf(stored(bytes)).properties.get('v1'), 'new')
    }
    assert.ok(acceptedCount > ROUNDS)
  })
})
