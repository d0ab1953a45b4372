import assert from 'node:assert/strict'
import { test } from 'node:test'
import { deflateSync } from 'node:zlib'
import { SeededRandom } from '../../../base/host/simulated/seeded-random.ts'
import type { Random } from '../../../base/host.ts'
import type { JmsBody } from '../model/jms-message/content.ts'
import { JavaNumber, type JmsValue } from '../model/jms-message/jms-value.ts'
import {
  DESTINATION_INFO,
  MESSAGE_PULL,
  PRODUCER_INFO,
  REMOVE_INFO,
  REMOVE_SUBSCRIPTION,
} from './codec/commands.ts'
import { toModified } from './codec/modified-utf8.ts'
import { encodeMap, encodeStream } from './codec/primitives.ts'
import { MESSAGE_TYPES } from './codec/type-codes.ts'
import { decodeBody, encodeBody } from './format/bodies.ts'
import { IN_TRANSACTION, type TestOpenWireClient } from './test-kit/test-client.ts'
import { TestOpenWire } from './test-kit/test-openwire.ts'

const ROUNDS = 150

function pick<T>(random: Random, items: readonly T[]): T {
  return items[random.u32() % items.length] as T
}

function drawText(random: Random): string {
  return Array.from({ length: random.u32() % 6 }, () =>
    pick(random, [...'a\0é中\ud7ff\ufffd😀\u{10ffff}']),
  ).join('')
}

function drawValue(random: Random): JmsValue {
  const bits = random.u32()
  return pick<() => JmsValue>(random, [
    () => pick(random, [null, true, bits / 7, random.bytes(8).readBigInt64BE(), random.bytes(bits % 9)]),
    () =>
      pick(random, [
        new JavaNumber('byte', bits >> 24),
        new JavaNumber('short', bits >> 16),
        new JavaNumber('char', bits >>> 16),
      ]),
    () => pick(random, [new JavaNumber('int', bits | 0), new JavaNumber('float', Math.fround(bits / 7))]),
    () => drawText(random),
    () => [drawValue(random), drawValue(random)],
    () => new Map([[drawText(random), drawValue(random)]]),
  ])()
}

/** Changes a byte, or cuts the frame and corrects its size. */
function damaged(random: Random, frame: Buffer): Buffer {
  const at = random.u32() % frame.length
  if (at < 4 || random.u32() % 4 > 0) return frame.fill(pick(random, [0, 1, 0xff, random.u32()]), at, at + 1)
  frame.writeInt32BE(at - 4)
  return frame.subarray(0, at)
}

function act(random: Random, client: TestOpenWireClient): void {
  const { id, messages } = client
  const destinations = [{ kind: pick(random, ['queue', 'queue', 'topic', 'tempQueue'] as const), name: 'q' }]
  const more = {
    destinations,
    needsResponse: random.u32() % 2 === 0,
    ...pick(random, [{}, {}, IN_TRANSACTION]),
  }
  const properties = encodeMap(
    new Map([[pick(random, ['n', 'n', 'AMQ_SCHEDULED_DELAY']), drawValue(random)]]),
  )
  const send = (): void => client.send('', 'a', { ...more, properties, replyTo: destinations })
  pick(random, [
    send,
    send,
    () =>
      client.consume('', {
        ...more,
        prefetch: random.u32() % 4,
        ...pick(random, [{ selector: 'm IS NULL' }, { isBrowser: true }, { subscription: 's' }]),
      }),
    () => client.ack(messages.slice(-2), { ...more, kind: random.u32() % 7 }),
    () => client.transact(pick(random, ['begin', 'commit', 'rollBack'] as const)),
    () => client.command(MESSAGE_PULL, { consumerId: id, timeoutMs: pick(random, [-1, 0, 5]) }),
    () => client.command(PRODUCER_INFO, { ...more, producerId: id, windowBytes: 1 }),
    () => client.command(DESTINATION_INFO, { ...more, isRemoval: random.u32() % 4 === 0 }),
    () => client.command(REMOVE_SUBSCRIPTION, { name: 's' }),
    () => client.command(REMOVE_INFO, { id: { [pick(random, ['consumer', 'producer', 'session'])]: id } }),
  ])()
}

test('OpenWire bodies survive their encoding, and cut ones count as bytes', () => {
  const random = new SeededRandom(1)
  assert.equal(toModified('\0😀').toString('hex'), 'c080eda0bdedb880')
  for (let round = 0; round < ROUNDS; round++) {
    const body = pick<JmsBody>(random, [
      { kind: 'text', bytes: Buffer.from(drawText(random)) },
      { kind: 'map', entries: new Map([[drawText(random), drawValue(random)]]) },
      { kind: 'stream', items: [drawValue(random)] },
    ])
    const [type, content] = [MESSAGE_TYPES[body.kind], encodeBody(body) ?? assert.fail()]
    assert.deepEqual(decodeBody(type, false, content), body)
    assert.deepEqual(decodeBody(type, true, deflateSync(content)), body)
    for (let end = 1; end < content.length; end++)
      assert.equal(decodeBody(type, false, content.subarray(0, end)).kind, 'bytes')
  }
})

test('OpenWire bodies that would take much memory are not decoded', () => {
  const deep = Array.from({ length: 40 }).reduce<JmsValue>((inner) => [inner], null)
  assert.equal(decodeBody(MESSAGE_TYPES.stream, false, encodeStream([deep])).kind, 'bytes')
  assert.equal(decodeBody(MESSAGE_TYPES.stream, false, Buffer.alloc(300_000)).kind, 'bytes')
  assert.equal(
    decodeBody(MESSAGE_TYPES.object, true, deflateSync(Buffer.alloc(17 << 20), { level: 1 })).kind,
    'bytes',
  )
})

test('random and damaged OpenWire commands affect only their connection', async (t) => {
  const site = await TestOpenWire.open(t)
  const random = new SeededRandom(2)
  const bystander = await site.connect('bystander')
  for (let round = 0; round < ROUNDS; round++) {
    const client = await site.dial(`c${round}`, 1 + (round % 12))
    client.greet()
    client.write = (frame) => {
      const bytes = random.u32() % 8 === 0 ? damaged(random, frame) : frame
      const at = random.u32() % bytes.length
      for (const part of [bytes.subarray(0, at), bytes.subarray(at)]) client.connection.write(part)
    }
    client.logIn({ hasFailover: round % 5 < 2 })
    for (let step = 0; step < 30 && !client.isClosed; step++) {
      act(random, client)
      if (step % 3 === 0) await site.clock.advance(3)
    }
    client.connection.destroy()
  }
  bystander.send('own', 'a')
  bystander.consume('own')
  await site.expect(bystander, 'got a')
  assert.deepEqual(site.errors, [])
  assert.equal(site.gateway.connectionCount, 1)
})
