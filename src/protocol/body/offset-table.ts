import { MqError } from '../../base/errors.ts'
import type { FastJson, FastJsonObject } from '../json/fastjson.ts'
import { fastJsonBytes } from '../json/fastjson-writer.ts'
import { CLIENT_BODY_BYTES_MAX, type JsonBody, JsonFields, readInteger } from '../json/json-fields.ts'
import { LazyList, LazyTable, mapLazily } from '../json/lazy-json.ts'
import {
  type MessageQueue,
  type MessageQueueTable,
  messageQueueTableJson,
  readMessageQueue,
} from '../model/message-queue.ts'

/** Offsets of queues. */
export type OffsetTable = MessageQueueTable<number>

/**
 * Encodes the offsets of a reset: the response to INVOKE_BROKER_TO_RESET_OFFSET (222), and the body
 * of RESET_CONSUMER_CLIENT_OFFSET (220) for Java and Go clients.
 */
export function encodeOffsetTable(table: OffsetTable): Buffer {
  return fastJsonBytes(offsetTableJson(table))
}

/** Returns an offset table as a JSON body. Queues are converted as they are written. */
export function offsetTableJson(table: OffsetTable): FastJsonObject {
  return { offsetTable: messageQueueTableJson(table, offsetJson) }
}

/** The same offsets as a list, for C++ clients, which cannot parse objects as keys. */
export function offsetListJsonForCpp(table: OffsetTable): FastJsonObject {
  const items = mapLazily(table, ([{ brokerName, queueId, topic }, offset]) => ({
    brokerName,
    offset,
    queueId,
    topic,
  }))
  return { offsetTable: new LazyList(items) }
}

/**
 * Decodes a table of queue offsets, in the Java (map) or C++ (list) format.
 * @throws MqError badBody if a field is missing or has the wrong type
 */
export function decodeOffsetTable(body: JsonBody): Map<MessageQueue, number> {
  const fields = JsonFields.ofBody(body, 'offset table')
  if (!Array.isArray(fields.raw('offsetTable'))) return readOffsetTable(fields, 'offsetTable')
  const items = fields.objects(
    'offsetTable',
    (item) => [readMessageQueue(item), item.integer('offset')] as const,
  )
  return new Map(items)
}

/** Encodes the offsets of one client: the response to GET_CONSUMER_STATUS_FROM_CLIENT. */
export function encodeConsumerStatus(table: OffsetTable): Buffer {
  return fastJsonBytes({
    consumerTable: new Map(),
    messageQueueTable: messageQueueTableJson(table, offsetJson),
  })
}

/** @throws MqError badBody if a field is missing or has the wrong type */
export function decodeConsumerStatus(body: Buffer): Map<MessageQueue, number> {
  return readOffsetTable(
    JsonFields.ofBody(body, 'consumer status', CLIENT_BODY_BYTES_MAX),
    'messageQueueTable',
  )
}

/**
 * Encodes the offsets of all clients of a group, by client id: the response to
 * INVOKE_BROKER_TO_GET_CONSUMER_STATUS.
 */
export function encodeConsumerStatusTable(table: ReadonlyMap<string, OffsetTable>): Buffer {
  const consumers = new Map<FastJson, FastJson>()
  for (const [clientId, offsets] of table) consumers.set(clientId, messageQueueTableJson(offsets, offsetJson))
  return fastJsonBytes({ consumerTable: consumers, messageQueueTable: new Map() })
}

/** @throws MqError badBody if a field is missing or has the wrong type */
export function decodeConsumerStatusTable(body: Buffer): Map<string, Map<MessageQueue, number>> {
  return JsonFields.ofBody(body, 'consumer status table').table('consumerTable', (value, path) =>
    readOffsetTable(new JsonFields({ offsets: value }, path), 'offsets'),
  )
}

/** Encodes the lowest offsets of several groups, by queue id: the response to QUERY_CORRECTION_OFFSET. */
export function encodeCorrectionOffsets(offsets: ReadonlyMap<number, number | bigint>): Buffer {
  return fastJsonBytes(correctionOffsetsJson(offsets))
}

/** Returns the corrected offsets as a JSON body. Queues are converted as they are written. */
export function correctionOffsetsJson(offsets: ReadonlyMap<number, number | bigint>): FastJsonObject {
  return { correctionOffsets: new LazyTable(offsets) }
}

/** @throws MqError badBody if a field is missing or has the wrong type */
export function decodeCorrectionOffsets(body: Buffer): Map<number, number> {
  return JsonFields.ofBody(body, 'correction offsets').numberedTable('correctionOffsets', readOffset)
}

function readOffsetTable(fields: JsonFields, name: string): Map<MessageQueue, number> {
  return fields.keyedTable(name, readMessageQueue, readOffset)
}

/** Reads an offset. -1 means "none" in Java; lower values are invalid. */
function readOffset(value: FastJson, path: string): number {
  const offset = readInteger(value, path)
  if (offset < -1) throw new MqError('badBody', `${path} must be an offset of at least -1, got ${offset}`)
  return offset
}

function offsetJson(offset: number): FastJson {
  return offset
}
