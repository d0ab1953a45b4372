import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import fc from 'fast-check'
import { decode, encode, encodeFramed } from './codec.ts'
import { Message, MessageQueue, Resource, SystemProperties } from './generated/definition.ts'
import { SendMessageRequest } from './generated/service.ts'

const hex = (text: string) => Buffer.from(text.replaceAll(' ', ''), 'hex')

describe('protobuf', () => {
  it('has the bytes of the specification for negative numbers, packed lists and optional zeros', () => {
    assert.deepEqual(
      encode(MessageQueue, { id: -1, acceptMessageTypes: [1, 300] }),
      hex('10 ffffffffffffffffff01 2a 03 01 ac02'),
    )
    assert.deepEqual(encode(SystemProperties, { queueId: 0, queueOffset: 0 }), hex('70 00'))
    assert.deepEqual(encodeFramed(Resource, { name: 'é' }), hex('00 00000004 12 02 c3a9'))
    assert.deepEqual(decode(MessageQueue, hex('28 01 2a 01 02 28 03')).acceptMessageTypes, [1, 2, 3])
  })

  it('reads what it has written', () => {
    const text = fc.string({ unit: 'grapheme', maxLength: 60 })
    const size = fc.constantFrom(0, 1, 127, 128, 16_383, 16_384, 300_000)
    const numbers = fc.record(
      { queueId: fc.integer(), queueOffset: fc.maxSafeInteger(), keys: fc.array(text) },
      { noNullPrototype: true },
    )
    fc.assert(
      fc.property(fc.array(fc.tuple(text, text)), numbers, size, (pairs, system, bytes) => {
        const given = {
          userProperties: new Map(pairs),
          systemProperties: system,
          body: Buffer.alloc(bytes, 7),
        }
        const [read] = decode(SendMessageRequest, encode(SendMessageRequest, { messages: [given] })).messages
        assert.deepEqual(read, {
          ...given,
          topic: undefined,
          systemProperties: { ...read?.systemProperties, ...system },
        })
      }),
    )
  })

  it('skips unknown fields of each type', () => {
    assert.equal(
      decode(Resource, hex('f801 ac02  f901 0102030405060708  fa01 02 0102  fd01 01020304  12 01 61')).name,
      'a',
    )
  })

  it('names what is wrong with invalid bytes', () => {
    const cases = {
      '0a 05 12 01': /longer than its message/,
      '0a 02 12 02 6161': /longer than its message/,
      '0a 03 12 01 ff': /not UTF-8/,
      '0a ffffffffffffffffffff01': /incomplete number/,
      '00': /field number/,
      '0b': /wire type 3/,
      '29 0102': /incomplete field/,
    }
    for (const [bytes, message] of Object.entries(cases))
      assert.throws(() => decode(Message, hex(bytes)), { kind: 'badBody', message })
  })

  it('stops reading a request with very many fields', () => {
    assert.throws(
      () => decode(SendMessageRequest, Buffer.alloc(4_000_000, hex('0a00'))),
      /more than 80000 nested messages/,
    )
    assert.throws(
      () => decode(SendMessageRequest, Buffer.alloc(4_000_000, hex('1000'))),
      /more than 300000 fields/,
    )
  })
})
