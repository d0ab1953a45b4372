import { Refusal } from '../../jms/model/refusal.ts'
import { JavaNumber, type JmsValue } from '../../model/jms-message/jms-value.ts'
import { checkedTable } from '../../model/rules/value-checks.ts'
import { isList, isTable, NO_FIELDS, type Table, Timestamp, type Value } from '../../model/types/table.ts'
import { D } from '../codec/descriptors.ts'
import { NO_ITEMS, type Reader } from '../codec/reader.ts'
import { T } from '../codec/type-codes.ts'
import { readValue, writeEntries, writeValue } from '../codec/values.ts'
import type { Writer } from '../codec/writer.ts'
import { HEAD_BYTES_MAX } from '../message/incoming-message.ts'

export interface GivenRequest {
  readonly method: string
  /** The request path, with its query. */
  readonly target: string
  readonly body: Table
}

export interface Response {
  readonly status: number
  readonly body?: JmsValue
  /** A queue's broker node, which the response sends as the fields `leader` and `replicas`. */
  readonly node?: string
}

/** Parses a management request. @returns the request with its encoded message id */
export function readRequest(payload: Reader): GivenRequest & { readonly id: Buffer } {
  if (payload.end - payload.at > HEAD_BYTES_MAX)
    throw new Refusal('invalid', `a request has more than ${HEAD_BYTES_MAX} bytes`)
  let properties = NO_ITEMS
  let body: Value = null
  // Accept any section order, because the Python client sends an empty body before the properties.
  while (payload.hasMore) {
    const section = payload.descriptor()
    if (section === D.properties) properties = payload.list()
    else if (section === D.amqpValue) body = plainOf(readValue(payload))
    else payload.skip()
  }
  const id = Buffer.from(properties.encoded())
  const [target = '', method = ''] = [properties.skip().text(), properties.text()]
  return { id, method, target, body: isTable(body) ? checkedTable('a request', body) : NO_FIELDS }
}

export function writeResponse(writer: Writer, id: Buffer, { body = null, node, status }: Response): Writer {
  writer.list(D.properties).null(3).text(String(status)).null().encoded(id).end()
  writer.map(D.applicationProperties).text('http:response').text('1.1').end().descriptor(D.amqpValue)
  if (node === undefined || !(body instanceof Map)) return writeValue(writer, body)
  return writeEntries(writer.map(), body)
    .text('leader')
    .text(node)
    .text('replicas')
    .symbols([node], T.string8)
    .end()
}

/** Converts a stored value to a typed one. @param isNarrow whether small integers get 32 bits instead of 64 */
export function typedOf(value: Value, isNarrow = false): JmsValue {
  if (value instanceof Timestamp) return BigInt(value.seconds)
  if (isList(value)) return value.map((each) => typedOf(each, isNarrow))
  if (isTable(value))
    return new Map(Object.entries(value).map(([key, each]) => [key, typedOf(each, isNarrow)]))
  if (typeof value !== 'number' || !Number.isSafeInteger(value)) return value
  return isNarrow && value === (value | 0) ? new JavaNumber('int', value) : BigInt(value)
}

function plainOf(value: JmsValue): Value {
  if (typeof value === 'bigint') return Number.isSafeInteger(Number(value)) ? Number(value) : String(value)
  if (value === null || typeof value !== 'object') return value
  if (value instanceof JavaNumber) return value.value
  if (Buffer.isBuffer(value)) return value.toString()
  return 'size' in value
    ? Object.fromEntries([...value].map(([key, each]) => [key, plainOf(each)]))
    : value.map(plainOf)
}
