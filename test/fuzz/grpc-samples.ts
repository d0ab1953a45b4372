import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import type { Random } from '#ternmq/base/host.ts'
import { type Codec, encode } from '#ternmq/modules/rocketmq/grpc/codec/codec.ts'
import {
  ClientType,
  FilterType,
  MessageType,
} from '#ternmq/modules/rocketmq/grpc/codec/generated/definition.ts'
import { methods } from '#ternmq/modules/rocketmq/grpc/codec/generated/service.ts'
import { timeOf } from '#ternmq/modules/rocketmq/grpc/codec/times.ts'
import type { MethodName } from '#ternmq/modules/rocketmq/grpc/methods.ts'
import { message, receiveRequest, type TestGrpc } from '#ternmq/modules/rocketmq/grpc/test-kit/test-grpc.ts'
import { withBytesChanged } from './mutation.ts'

/** A valid request. */
export type Sample = readonly [method: MethodName, request: object]

const EDGE_NUMBERS = [
  0,
  1,
  -1,
  2,
  3,
  4,
  5,
  33,
  999_999_999,
  2 ** 31 - 1,
  -(2 ** 31),
  2 ** 53,
  2 ** 63,
  -(2 ** 63),
]
const EDGE_TEXTS = [
  ...['', ' ', '*', '||', '\0', '\u0001\u0002', '__proto__', 'ü😀', '%RETRY%g', '%DLQ%g', 'TBW102', 'a > ('],
  ...['orders', 'fifo', 'g', 'x'.repeat(127), 'x'.repeat(256), 'x'.repeat(33_000), 'x'.repeat(70_000)],
]

/** Returns requests for all methods, with handles and ids that the broker has just given out. */
export async function samplesOf(grpc: TestGrpc): Promise<Sample[]> {
  const [topic, group] = [{ name: 'orders' }, { name: 'g' }]
  const nowMs = grpc.test.clock.nowMs()
  const labels = { tag: 'a', keys: ['k'], bornHost: 'host', bornTimestamp: timeOf(nowMs), bodyEncoding: 1 }
  const plain = { ...message('orders', 'body', labels), userProperties: new Map([['a', '1']]) }
  const delayed = message('orders', 'later', { deliveryTimestamp: timeOf(nowMs + 100_000) })
  const half = message('orders', 'half', {
    messageType: MessageType.TRANSACTION,
    orphanedTransactionRecoveryDuration: timeOf(5000),
  })
  const ordered = message('orders', 'in order', { messageGroup: 'm', priority: 1, traceContext: 't' })
  const [, { recallHandle = '' } = {}, { transactionId = '' } = {}] = await grpc.send(plain, delayed, half)
  const [received] = await grpc.receive('g', 'orders')
  const { messageId = '', receiptHandle = '' } = received?.systemProperties ?? {}
  const receipt = { topic, group, messageId, receiptHandle }
  const sql = { type: FilterType.SQL, expression: "a = '1' OR b > 2" }
  const tags = { type: FilterType.TAG, expression: 'a || b' }
  const subscriptions = [sql, tags].map((expression) => ({ topic, expression }))
  const common = { userAgent: { language: 1, version: '5' }, requestTimeout: timeOf(3000) }
  const served: Sample[] = [
    ...[[plain], [delayed], [half], [ordered, ordered]].map(
      (messages): Sample => ['SendMessage', { messages }],
    ),
    ['QueryRoute', { topic: { ...topic, resourceNamespace: 'n' } }],
    ['QueryAssignment', { topic, group }],
    ['Heartbeat', { group, clientType: ClientType.SIMPLE_CONSUMER }],
    ['NotifyClientTermination', { group }],
    ['ReceiveMessage', receiveRequest('g', 'orders', { filterExpression: sql })],
    [
      'ReceiveMessage',
      receiveRequest('fifo', 'orders', { filterExpression: tags, autoRenew: true, attemptId: 'i' }),
    ],
    ['AckMessage', { topic, group, entries: [receipt, receipt] }],
    ['ChangeInvisibleDuration', { ...receipt, invisibleDuration: timeOf(20_000) }],
    ['ForwardMessageToDeadLetterQueue', { ...receipt, deliveryAttempt: 1, maxDeliveryAttempts: 2 }],
    ['EndTransaction', { topic, messageId, transactionId, resolution: 1, source: 1 }],
    ['RecallMessage', { topic, recallHandle }],
    [
      'Telemetry',
      { settings: { ...common, clientType: ClientType.PRODUCER, publishing: { topics: [topic] } } },
    ],
    [
      'Telemetry',
      {
        settings: { ...common, clientType: ClientType.PUSH_CONSUMER, subscription: { group, subscriptions } },
      },
    ],
    ['Telemetry', { status: { code: 20_000 }, threadStackTrace: { nonce: '1', threadStackTrace: 'main' } }],
  ]
  const others = (Object.keys(methods) as MethodName[]).filter(
    (name) => !served.some(([each]) => each === name),
  )
  return [...served, ...others.map((name): Sample => [name, {}])]
}

export function bytesOf([method, request]: Sample): Buffer {
  return encode(methods[method].request as Pick<Codec<unknown>, 'write'>, request)
}

/** Returns the request with other bytes, or with other values, which pass the parser. */
export function changedBytesOf(random: Random, [method, request]: Sample): Buffer {
  if (randomBelow(random, 3) === 0) return withBytesChanged(random, bytesOf([method, request]))
  return bytesOf([method, changedFields(random, request)])
}

export function oneOf<Item>(random: Random, items: readonly Item[]): Item {
  return items[randomBelow(random, items.length)] as Item
}

function changedFields(random: Random, fields: object): object {
  const entries = Object.entries(fields).filter(() => randomBelow(random, 30) > 0)
  return Object.fromEntries(entries.map(([name, value]) => [name, changed(random, value)]))
}

function changed(random: Random, value: unknown): unknown {
  if (Array.isArray(value)) return value.map((item) => changed(random, item))
  if (value instanceof Map)
    return new Map([...value].map((pair) => changed(random, pair) as [string, string]))
  if (Buffer.isBuffer(value)) return withBytesChanged(random, value)
  if (typeof value === 'object' && value) return changedFields(random, value)
  if (typeof value === 'string') return changedText(random, value)
  if (randomBelow(random, 6) > 0) return value
  return typeof value === 'number' ? oneOf(random, EDGE_NUMBERS) : !value
}

/** Handles and ids consist of numbers. */
function changedText(random: Random, text: string): string {
  if (randomBelow(random, 12) === 0) return oneOf(random, EDGE_TEXTS)
  return text.replace(/\d+/g, (number) =>
    randomBelow(random, 8) === 0 ? `${oneOf(random, EDGE_NUMBERS)}` : number,
  )
}
