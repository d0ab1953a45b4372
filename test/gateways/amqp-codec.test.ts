import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { describe, it } from 'node:test'
import { NEW_BUFFERS } from '#ternmq/base/buffers.ts'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { FrameReader, PAYLOAD_AT, readBodySize } from '#ternmq/modules/amqp/amqp091/codec/frames.ts'
import { contentFrames } from '#ternmq/modules/amqp/amqp091/codec/message-frames.ts'
import { idOf, methodFrame, readMethod } from '#ternmq/modules/amqp/amqp091/codec/methods.ts'
import { headWith, readProperties } from '#ternmq/modules/amqp/amqp091/codec/properties.ts'
import { WireReader } from '#ternmq/modules/amqp/amqp091/codec/wire-reader.ts'
import { Timestamp } from '#ternmq/modules/amqp/model/types/table.ts'
import { drawnFields, drawnProperties, METHOD_NAMES } from './drawn-frames.ts'

interface Oracle {
  encodeMethod(id: number, channel: number, fields: unknown): Buffer
  encodeProperties(classId: number, channel: number, bodyBytes: number, fields: unknown): Buffer
  decode(id: number, fields: Buffer): object
}

/** amqplib does not export its codec. */
const oracle: Oracle = createRequire(import.meta.resolve('amqplib'))('./lib/defs.js')

/** Writes timestamps as amqplib does, and leaves out what is undefined. */
function comparable(value: unknown): unknown {
  if (value instanceof Timestamp) return { '!': 'timestamp', value: value.seconds }
  if (Array.isArray(value)) return value.map(comparable)
  if (typeof value !== 'object' || value === null || Buffer.isBuffer(value)) return value
  const fields = Object.entries(value).filter(([, field]) => field !== undefined)
  return Object.fromEntries(fields.map(([name, field]) => [name, comparable(field)]))
}

function oracleHead(properties: object): Buffer {
  const payload = new WireReader(oracle.encodeProperties(60, 1, 2 ** 40, comparable(properties)), PAYLOAD_AT)
  assert.equal(readBodySize(payload), 2 ** 40)
  return payload.buffer.subarray(payload.at, -1)
}

function assertRefusesOtherLengths(bytes: Buffer, read: (reader: WireReader) => unknown): void {
  const longer = Buffer.concat([bytes, Buffer.of(0)])
  for (let end = 0; end <= longer.length; end++)
    if (end !== bytes.length) assert.throws(() => read(new WireReader(longer, 0, end)), { code: 501 })
}

describe('the AMQP codec', () => {
  it('agrees with amqplib on all methods, and refuses them if they are cut', () => {
    const random = new SeededRandom(1)
    for (const name of METHOD_NAMES)
      for (let round = 0; round < 20; round++) {
        const fields = drawnFields(random, name)
        const theirs = oracle.encodeMethod(idOf(name), 1, comparable(fields)).subarray(PAYLOAD_AT, -1)
        assert.deepEqual(readMethod(new WireReader(theirs)), { name, ...fields })
        const ours = methodFrame(1, name, fields).subarray(PAYLOAD_AT + 4, -1)
        assert.deepEqual(comparable(oracle.decode(idOf(name), ours)), comparable(fields))
        if (round === 0) assertRefusesOtherLengths(theirs, readMethod)
      }
  })

  it('agrees with amqplib on properties, and refuses them if they are cut', () => {
    const random = new SeededRandom(1)
    for (let round = 0; round < 200; round++) {
      const properties = drawnProperties(random)
      assert.deepEqual(readProperties(new WireReader(oracleHead(properties))), properties)
      assert.deepEqual(comparable(oracle.decode(60, headWith(properties))), comparable(properties))
      if (round < 10) assertRefusesOtherLengths(headWith(properties), readProperties)
    }
  })

  it('reads each field type, and keeps it when other headers change', () => {
    const numbers = {
      int8: -8,
      uint8: 200,
      int16: -16,
      uint16: 60_000,
      int32: -32,
      uint32: 2 ** 31,
      int64: -64,
      float: 0.5,
      double: 0.1,
    }
    const typed = Object.entries({ ...numbers, decimal: { places: 2, digits: 150 } })
    const headers = {
      ...Object.fromEntries(typed.map(([type, value]) => [type, { '!': type, value }])),
      bytes: Buffer.from('x'),
    }
    const read = readProperties(new WireReader(oracleHead({ headers })))
    assert.deepEqual(read.headers, { ...numbers, decimal: 1.5, bytes: 'x' })
    const before = new WireReader(
      oracleHead({ headers: { old: 1, ...headers }, expiration: '1', appId: 'a' }),
    )
    assert.deepEqual(
      headWith({ headers: { old: undefined, added: 'b' }, expiration: undefined, type: 'c' }, before),
      oracleHead({ headers: { ...headers, added: 'b' }, type: 'c', appId: 'a' }),
    )
  })

  it('finds the same frames wherever their bytes are cut', () => {
    const bytes = contentFrames(300, { head: headWith({}), body: Buffer.from('abcdefg') }, 11)
    for (let cut = 0; cut <= bytes.length; cut++) {
      const [frames, found]: [FrameReader, string[]] = [new FrameReader(NEW_BUFFERS), []]
      const { payload } = frames
      for (const chunk of [bytes.subarray(0, cut), bytes.subarray(cut)]) {
        frames.push(chunk)
        while (frames.next())
          found.push(`${frames.type} ${frames.channel} ${payload.buffer.subarray(payload.at, payload.end)}`)
      }
      assert.deepEqual(found.slice(1), ['3 300 abc', '3 300 def', '3 300 g'])
    }
  })
})
