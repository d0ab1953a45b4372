import type { FastJson, FastJsonObject } from '../../../../protocol/json/fastjson.ts'
import { fastJsonBytes } from '../../../../protocol/json/fastjson-writer.ts'
import { type JsonBody, JsonFields, readInteger } from '../../../../protocol/json/json-fields.ts'
import { lazyValues } from '../../../../protocol/json/lazy-json.ts'

/** Messages of a queue that a group has popped in order (RocketMQ's ConsumerOrderInfoManager.OrderInfo). */
export interface OrderInfo {
  /** Time of the pop, in milliseconds since 1970. */
  readonly popTimeMs: number
  readonly invisibleMs: number
  /** Queue offsets of the messages, ascending. */
  readonly queueOffsets: readonly number[]
  /** Time until which a message is invisible, by queue offset, if it differs from `popTimeMs` + `invisibleMs`. */
  readonly visibleMs: ReadonlyMap<number, number>
  /** Number of previous deliveries by queue offset, for messages that were delivered before. */
  readonly consumedCounts: ReadonlyMap<number, number>
  /** Bit i is set if message i is acknowledged. */
  readonly ackedBits: bigint
  readonly lastConsumeMs: number
  /** Id that the client sends with a pop and repeats when it retries that pop. */
  readonly attemptId: string | undefined
}

/** The state of ordered pops, by `topic@group` and then by queue id. */
export type ConsumerOrderTable = ReadonlyMap<string, ReadonlyMap<number, OrderInfo>>

/** Converts the table to JSON as in consumerOrderInfo.json. */
export function consumerOrderTableJson(
  table: Iterable<readonly [string, ReadonlyMap<number, OrderInfo>]>,
): FastJsonObject {
  const queuesJson = (queues: ReadonlyMap<number, OrderInfo>): FastJson =>
    new Map(Array.from(queues, ([queueId, info]) => [queueId, orderInfoJson(info)]))
  return { table: lazyValues(table, queuesJson) }
}

/** @throws MqError badBody if a field is missing or has the wrong type */
export function decodeConsumerOrderTable(content: JsonBody): Map<string, Map<number, OrderInfo>> {
  return JsonFields.ofBody(content, 'consumer order info').table('table', (value, path) =>
    new JsonFields({ queues: value }, path).numberedTable('queues', (info, infoPath) =>
      readOrderInfo(new JsonFields(info, infoPath)),
    ),
  )
}

/** Encodes one queue's entry of the consumer order table. */
export function encodeOrderInfo(info: OrderInfo): Buffer {
  return fastJsonBytes(orderInfoJson(info))
}

/** @throws MqError badBody if a field is missing or has the wrong type */
export function decodeOrderInfo(content: Buffer): OrderInfo {
  return readOrderInfo(JsonFields.ofBody(content, 'order info'))
}

/** Converts an entry to JSON. Offsets after the first are written relative to it. */
function orderInfoJson(info: OrderInfo): FastJson {
  const [first = 0, ...others] = info.queueOffsets
  return {
    a: info.attemptId,
    cm: info.ackedBits,
    i: info.invisibleMs,
    l: info.lastConsumeMs,
    o: [first, ...others.map((offset) => offset - first)],
    oc: info.consumedCounts.size > 0 ? new Map<FastJson, FastJson>(info.consumedCounts) : undefined,
    ot: info.visibleMs.size > 0 ? new Map<FastJson, FastJson>(info.visibleMs) : undefined,
    popTime: info.popTimeMs,
  }
}

function readOrderInfo(fields: JsonFields): OrderInfo {
  const [first = 0, ...diffs] = fields.list('o', readInteger)
  return {
    popTimeMs: fields.integer('popTime', 0),
    invisibleMs: fields.integer('i', 0),
    queueOffsets: [first, ...diffs.map((diff) => first + diff)],
    visibleMs: fields.numberedTable('ot', readInteger),
    consumedCounts: fields.numberedTable('oc', readInteger),
    ackedBits: fields.int64('cm', 0n),
    lastConsumeMs: fields.integer('l', 0),
    attemptId: fields.optionalText('a'),
  }
}
