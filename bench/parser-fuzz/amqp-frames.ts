import rhea from 'rhea'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import type { Random } from '#ternmq/base/host.ts'
import { AMQP_HEADER, SASL_HEADER } from '#ternmq/modules/amqp/amqp10/codec/protocol-headers.ts'
import {
  consuming,
  type Field,
  flow,
  frame,
  producing,
  transactionId,
  transfer,
  valued,
} from '#ternmq/modules/amqp/amqp10/test-kit/test-frames.ts'
import { contentFrames } from '#ternmq/modules/amqp/amqp091/codec/message-frames.ts'
import { methodFrame } from '#ternmq/modules/amqp/amqp091/codec/methods.ts'
import { headWith } from '#ternmq/modules/amqp/amqp091/codec/properties.ts'
import { openingFrames } from '#ternmq/modules/amqp/amqp091/test-kit/test-client.ts'
import { drawnFields, drawnProperties, METHOD_NAMES, oneOf } from '../../test/gateways/drawn-frames.ts'
import { type Change, type Corpus, SHARED_QUEUE, some } from './corpus.ts'

const HEAD_BYTES = 7
const AMQP10_HEAD_BYTES = 8

function amqpStep(random: Random, change: Change): Buffer[] {
  const queue = SHARED_QUEUE
  const kind = randomBelow(random, 8)
  if (kind < 3) {
    const content = { head: change(headWith(drawnProperties(random))), body: Buffer.from('body') }
    return [methodFrame(1, 'basic.publish', { routingKey: queue }), contentFrames(1, content)]
  }
  const name = oneOf(random, METHOD_NAMES)
  if (kind === 3) return [methodFrame(1, name, drawnFields(random, name))]
  const table = { 'x-message-ttl': 50, 'x-max-length': 5, 'x-dead-letter-exchange': 'amq.topic' }
  return oneOf(random, [
    [methodFrame(1, 'queue.declare', { exclusive: true, arguments: table })],
    [methodFrame(1, 'exchange.declare', { exchange: 'fuzzed', type: 'headers' })],
    [methodFrame(1, 'queue.bind', { queue, exchange: 'amq.headers', arguments: { 'x-match': 'any', a: 1 } })],
    [methodFrame(1, 'basic.qos', { prefetchCount: 5 }), methodFrame(1, 'basic.consume', { queue })],
    [methodFrame(1, 'basic.get', { queue, noAck: true })],
    [methodFrame(1, 'basic.nack', { multiple: true })],
    [methodFrame(1, 'tx.select'), methodFrame(1, 'tx.commit')],
  ])
}

export const amqp: Corpus = {
  port: 'amqp',
  frames: (random, change) => [
    ...openingFrames(),
    methodFrame(1, 'queue.declare', { queue: SHARED_QUEUE, durable: true }),
    ...some(random, 20, () => amqpStep(random, change)).flat(),
  ],
  reframed(frames, change) {
    const end = HEAD_BYTES + frames.readUInt32BE(3)
    if (end > frames.length) return change(frames)
    const payload = change(frames.subarray(HEAD_BYTES, end))
    const changed = Buffer.concat([frames.subarray(0, HEAD_BYTES), payload, frames.subarray(end)])
    changed.writeUInt32BE(payload.length, 3)
    return changed
  },
}

const MESSAGES = [
  'text',
  [1, 'a', { b: null }],
  { a: 1.5 },
  rhea.message.data_section(Buffer.from('bytes')),
].map(
  (body): Buffer =>
    rhea.message.encode({
      ...{ body, durable: true, priority: 5, ttl: 60_000, message_id: 'id', correlation_id: 7, subject: 's' },
      ...{ reply_to: 'replies', group_id: 'g', content_type: 'text/plain', creation_time: new Date(0) },
      message_annotations: { 'x-opt-jms-msg-type': 1, 'x-opt-delivery-delay': 1 },
      application_properties: { text: 'größe', number: -3, flag: true },
    }),
)

const OUTCOMES: readonly Field[] = [['accepted'], ['released'], ['rejected'], ['modified', true]]

function amqp10Step(random: Random, change: Change, nextId: () => number): Buffer[] {
  const message = change(oneOf(random, MESSAGES))
  const state: Field = oneOf<Field>(random, [null, null, ['transactionalState', transactionId(1)]])
  return oneOf<() => Buffer[]>(random, [
    () => [transfer(nextId(), message, { state })],
    () => {
      const id = nextId()
      return [transfer(id, message.subarray(0, 9), { hasMore: true }), transfer(id, message.subarray(9))]
    },
    () => [flow(2, randomBelow(random, 20))],
    () => [frame('disposition', [true, 0, randomBelow(random, 9), true, oneOf(random, OUTCOMES)])],
    () => [transfer(nextId(), change(valued(['discharge', transactionId(1), false])), { handle: 1 })],
    () => [
      frame('detach', [2, true]),
      consuming(2, ['source', oneOf(random, [SHARED_QUEUE, 'topic://fuzzed'])]),
    ],
  ])()
}

export const amqp10: Corpus = {
  port: 'amqp10',
  frames(random, change) {
    let id = 0
    return [
      ...oneOf(random, [[], [SASL_HEADER, frame('saslInit', ['PLAIN', Buffer.from('\0guest\0guest')])]]),
      ...[AMQP_HEADER, frame('open', [`fuzzer-${random.u32()}`]), frame('begin', [null, 0, 10_000, 10_000])],
      ...[producing(0, ['target', SHARED_QUEUE]), producing(1, ['coordinator'])],
      ...[consuming(2, ['source', SHARED_QUEUE]), transfer(0, valued(['declare']), { handle: 1 })],
      ...some(random, 20, () => amqp10Step(random, change, () => ++id)).flat(),
    ]
  },
  reframed(valid, change) {
    const changed = Buffer.concat([
      valid.subarray(0, AMQP10_HEAD_BYTES),
      change(valid.subarray(AMQP10_HEAD_BYTES)),
    ])
    changed.writeUInt32BE(changed.length)
    return changed
  },
}
