import { deflateSync } from 'node:zlib'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import type { Random } from '#ternmq/base/host.ts'
import type { JmsValue } from '#ternmq/modules/amqp/model/jms-message/jms-value.ts'
import {
  CONNECTION_INFO,
  CONSUMER_INFO,
  DESTINATION_INFO,
  MAGIC,
  MESSAGE,
  MESSAGE_ACK,
  MESSAGE_PULL,
  PRODUCER_INFO,
  REMOVE_INFO,
  REMOVE_SUBSCRIPTION,
  TRANSACTION_INFO,
  TRANSACTION_STEPS,
  WIRE_FORMAT_INFO,
} from '#ternmq/modules/amqp/openwire/codec/commands.ts'
import { encodeMap } from '#ternmq/modules/amqp/openwire/codec/primitives.ts'
import { VERSION_MAX } from '#ternmq/modules/amqp/openwire/codec/reader.ts'
import { frameOf } from '#ternmq/modules/amqp/openwire/codec/shape.ts'
import { MESSAGE_TYPES } from '#ternmq/modules/amqp/openwire/codec/type-codes.ts'
import { IN_TRANSACTION } from '#ternmq/modules/amqp/openwire/test-kit/test-client.ts'
import { frameBytes } from '#ternmq/modules/amqp/stomp/test-kit/test-client.ts'
import { oneOf } from '../../test/gateways/drawn-frames.ts'
import { type Change, type Corpus, lengthPrefixed, SHARED_QUEUE, some } from './corpus.ts'
import { sometimesOverWebSocket } from './websocket-frames.ts'

const SELECTOR =
  "(n > 1.5 OR text LIKE 'g_%' ESCAPE '!') AND JMSPriority BETWEEN 1 AND 9 OR text IN ('a', 'b')"
const QUEUE = `/queue/${SHARED_QUEUE}`
const DESTINATIONS = [
  QUEUE,
  QUEUE,
  `${QUEUE},other`,
  '/topic/fuzzed',
  '/temp-queue/t',
  '/exchange/amq.fanout',
]
const SEND_HEADERS = Object.entries({
  ...{
    persistent: 'true',
    priority: 5,
    expires: 1,
    expiration: 50,
    'reply-to': '/temp-queue/t',
    transaction: 't',
  },
  ...{
    JMSXGroupID: 'g',
    AMQ_SCHEDULED_DELAY: 5,
    'content-length': 4,
    'content-type': 'text/plain',
    text: 'a:\n\\',
  },
})
const SUBSCRIBE_HEADERS = Object.entries({
  ...{
    selector: SELECTOR,
    browser: 'true',
    ack: 'client',
    'prefetch-count': 2,
    'activemq.subscriptionName': 's',
  },
})

function stompFrame(random: Random, id: number): Buffer {
  const drawn = (all: [string, string | number][]) =>
    Object.fromEntries(all.filter(() => randomBelow(random, 4) === 0))
  const common = { destination: oneOf(random, DESTINATIONS), receipt: id }
  if (randomBelow(random, 3) === 0)
    return frameBytes('1.2', 'SUBSCRIBE', { ...common, id, ...drawn(SUBSCRIBE_HEADERS) })
  return frameBytes('1.2', 'SEND', { ...common, ...drawn(SEND_HEADERS) }, 'body')
}

export const stomp: Corpus = {
  port: 'stomp',
  frames: (random) => [
    frameBytes('1.2', 'CONNECT', {
      'accept-version': oneOf(random, ['1.0', '1.1', '1.2']),
      'client-id': `fuzzer-${randomBelow(random, 200)}`,
      'heart-beat': '0,1000',
    }),
    frameBytes('1.2', 'BEGIN', { transaction: 't' }),
    ...some(random, 20, (id) => stompFrame(random, id)),
    frameBytes('1.2', oneOf(random, ['COMMIT', 'ABORT', 'UNSUBSCRIBE', 'ACK', 'NACK']), {
      transaction: 't',
      id: 0,
    }),
  ],
  reframed: (frame, change) => Buffer.concat([change(frame.subarray(0, -1)), frame.subarray(-1)]),
  wrapped: sometimesOverWebSocket('/', 'v12.stomp'),
}

const VALUES = encodeMap(
  new Map<string, JmsValue>([
    ['text', 'größe'],
    ['n', 2.5],
    ['nested', [5n, null, new Map([['flag', true]]), Buffer.of(1)]],
  ]),
)

interface Id {
  readonly connection: string
  readonly session: number
  readonly value: number
}

function openWireFrame(random: Random, change: Change, id: Id, sequence: number): Buffer {
  const destinations = [
    { kind: oneOf(random, ['queue', 'queue', 'topic', 'tempQueue'] as const), name: SHARED_QUEUE },
  ]
  const common = { destinations, needsResponse: true, ...oneOf(random, [{}, {}, IN_TRANSACTION]) }
  const [messageId, isCompressed] = [{ producerId: id, sequence }, randomBelow(random, 4) === 0]
  const send = (): Buffer =>
    frameOf(
      VERSION_MAX,
      { ...MESSAGE, type: oneOf(random, Object.values(MESSAGE_TYPES)) },
      {
        ...{
          ...common,
          producerId: id,
          messageId,
          replyTo: destinations,
          properties: change(VALUES),
          isCompressed,
        },
        content: isCompressed ? change(deflateSync(change(VALUES))) : change(VALUES),
      },
    )
  const consumer = oneOf(random, [{}, { selector: SELECTOR }, { isBrowser: true }, { subscription: 's' }])
  return oneOf(random, [
    ...[send, send, send, send],
    () =>
      frameOf(VERSION_MAX, CONSUMER_INFO, {
        ...common,
        ...consumer,
        consumerId: id,
        prefetch: randomBelow(random, 4),
      }),
    () =>
      frameOf(VERSION_MAX, MESSAGE_ACK, {
        ...common,
        consumerId: id,
        kind: randomBelow(random, 7),
        last: messageId,
      }),
    () =>
      frameOf(VERSION_MAX, TRANSACTION_INFO, {
        ...IN_TRANSACTION,
        step: oneOf(random, Object.values(TRANSACTION_STEPS)),
      }),
    () => frameOf(VERSION_MAX, MESSAGE_PULL, { consumerId: id, timeoutMs: 5 }),
    () => frameOf(VERSION_MAX, PRODUCER_INFO, { ...common, producerId: id, windowBytes: 1 }),
    () => frameOf(VERSION_MAX, DESTINATION_INFO, common),
    () => frameOf(VERSION_MAX, REMOVE_SUBSCRIPTION, { name: 's' }),
    () => frameOf(VERSION_MAX, REMOVE_INFO, { id: { consumer: id } }),
  ])()
}

export const openwire: Corpus = {
  port: 'openwire',
  frames(random, change) {
    const id = { connection: `ID:fuzzer-${random.u32()}`, session: 1, value: 2 }
    const options = change(encodeMap(new Map([['ProviderName', 'ActiveMQ']])))
    return [
      frameOf(VERSION_MAX, WIRE_FORMAT_INFO, { magic: MAGIC, version: VERSION_MAX, options }),
      frameOf(VERSION_MAX, CONNECTION_INFO, {
        connectionId: id,
        clientId: id.connection,
        needsResponse: true,
      }),
      frameOf(VERSION_MAX, TRANSACTION_INFO, { ...IN_TRANSACTION, step: TRANSACTION_STEPS.begin }),
      ...some(random, 20, (index) => openWireFrame(random, change, id, index + 1)),
    ]
  },
  // the type of the command stays
  reframed: (frame, change) => lengthPrefixed(frame, change, 1),
}
