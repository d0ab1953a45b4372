// MQTT 5.0 §2.2.2. The head of a stored message has those properties that subscribers get unchanged.
//
//     properties   length:varint  (id:byte  value)*

import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { NO_BYTES } from '../../../../protocol/bytes/byte-reader.ts'
import { CONVERTED_HEADERS_MAX } from '../../../amqp/model/types/message-format.ts'
import { type FieldReader, prefixed, uint16, varint } from './fields.ts'
import { malformed, violation } from './mqtt-error.ts'

interface Values {
  flag: number
  uint16: number
  uint32: number
  varint: number
  text: string
  binary: Buffer
  pairs: [name: string, value: string][]
}

/** `ack` stands for the packets with a packet id and reason codes. */
export type Place =
  | 'connect'
  | 'connack'
  | 'will'
  | 'publish'
  | 'ack'
  | 'subscribe'
  | 'unsubscribe'
  | 'disconnect'

interface Declaration {
  readonly id: number
  readonly type: keyof Values
  /** Default: all. */
  readonly places?: readonly Place[]
  readonly isPositive?: boolean
  readonly isForwarded?: boolean
}

const MESSAGE = ['publish', 'will'] as const
const HANDSHAKE = ['connect', 'connack'] as const

/** Without those that only servers send, and this one does not. */
export const PROPERTIES = {
  payloadFormat: { id: 1, type: 'flag', places: MESSAGE, isForwarded: true },
  messageExpiry: { id: 2, type: 'uint32', places: MESSAGE },
  contentType: { id: 3, type: 'text', places: MESSAGE, isForwarded: true },
  responseTopic: { id: 8, type: 'text', places: MESSAGE, isForwarded: true },
  correlationData: { id: 9, type: 'binary', places: MESSAGE, isForwarded: true },
  subscriptionId: { id: 11, type: 'varint', places: ['publish', 'subscribe'], isPositive: true },
  sessionExpiry: { id: 17, type: 'uint32', places: ['connect', 'connack', 'disconnect'] },
  assignedClientId: { id: 18, type: 'text', places: ['connack'] },
  serverKeepAlive: { id: 19, type: 'uint16', places: ['connack'] },
  authenticationMethod: { id: 21, type: 'text', places: HANDSHAKE },
  authenticationData: { id: 22, type: 'binary', places: HANDSHAKE },
  requestProblemInformation: { id: 23, type: 'flag', places: ['connect'] },
  willDelay: { id: 24, type: 'uint32', places: ['will'] },
  requestResponseInformation: { id: 25, type: 'flag', places: ['connect'] },
  serverReference: { id: 28, type: 'text', places: ['connack', 'disconnect'] },
  reasonString: { id: 31, type: 'text', places: ['connack', 'ack', 'disconnect'] },
  receiveMaximum: { id: 33, type: 'uint16', places: HANDSHAKE, isPositive: true },
  topicAliasMaximum: { id: 34, type: 'uint16', places: HANDSHAKE },
  topicAlias: { id: 35, type: 'uint16', places: ['publish'] },
  user: { id: 38, type: 'pairs', isForwarded: true },
  maximumPacketSize: { id: 39, type: 'uint32', places: HANDSHAKE, isPositive: true },
} as const

type Name = keyof typeof PROPERTIES
type Value = Values[keyof Values]

/** Times are seconds. */
export type Properties = { readonly [Each in Name]?: Values[(typeof PROPERTIES)[Each]['type']] | undefined }

export const NO_PROPERTIES: Properties = {}

type Named = Declaration & { readonly name: string }

const BY_ID: ReadonlyMap<number, Named> = new Map(
  Object.entries(PROPERTIES).map(([name, each]) => [each.id, { name, ...each }]),
)

/** Reads the field of a packet, which only MQTT 5 has. @throws MqttError */
export function propertiesIn(
  reader: FieldReader,
  level: number,
  place: Place,
  message?: QueueMessage,
): Properties {
  const bytes = level < 5 ? 0 : reader.varint()
  return bytes === 0 ? NO_PROPERTIES : readProperties(reader, bytes, place, message)
}

/**
 * User properties beyond `CONVERTED_HEADERS_MAX` are only checked.
 * @param bytes their length, which the caller has read
 * @param message gets the forwarded ones as its head, which must be empty. User properties are then only checked
 * @throws MqttError
 */
export function readProperties(
  reader: FieldReader,
  bytes: number,
  place: Place,
  message?: QueueMessage,
): Properties {
  const { buffer, end } = reader
  const found: Record<string, Value> & { user?: Values['pairs'] } = {}
  let runAt = reader.skip(bytes)
  for (reader.set(buffer, runAt, reader.at); reader.hasMore; ) {
    const { at } = reader
    const property = propertyAt(reader, place)
    if (property.type !== 'pairs') found[property.name] = readValue(reader, property, found[property.name])
    else if (message || found.user?.length === CONVERTED_HEADERS_MAX) {
      reader.skipText()
      reader.skipText()
    } else {
      found.user ??= []
      found.user.push([reader.text(), reader.text()])
    }
    if (property.isForwarded) continue
    extendHead(message, buffer, runAt, at)
    runAt = reader.at
  }
  extendHead(message, buffer, runAt, reader.at)
  reader.end = end
  return found
}

function propertyAt(reader: FieldReader, place: Place): Named {
  const id = reader.byte()
  const property = BY_ID.get(id)
  if (property && property.places?.includes(place) !== false) return property
  throw malformed(`property ${id} is not allowed in ${place}`)
}

function readValue(reader: FieldReader, { isPositive, name, type }: Named, before: Value | undefined): Value {
  if (before !== undefined) throw violation(`the property ${name} is repeated`)
  const value = type === 'flag' || type === 'pairs' ? reader.byte() : reader[type]()
  if (type === 'flag' ? Number(value) > 1 : isPositive && value === 0)
    throw violation(`the property ${name} must not be ${value}`)
  return value
}

function extendHead(message: QueueMessage | undefined, buffer: Buffer, at: number, end: number): void {
  if (!message || at === end) return
  const { head, headAt, headEnd } = message
  if (headAt === headEnd) message.setHead(buffer, at, end)
  else message.setHead(Buffer.concat([head.subarray(headAt, headEnd), buffer.subarray(at, end)]))
}

/** Encodes properties without their length. */
export function headWith(properties: Properties): Buffer {
  return Buffer.concat(
    Object.entries(properties).flatMap(([name, value]) => {
      const { id, type } = PROPERTIES[name as Name]
      if (value === undefined) return []
      if (Array.isArray(value)) return value.flatMap((pair) => [Buffer.of(id), ...pair.map(prefixed)])
      return [Buffer.of(id), typeof value === 'number' ? numberOf(type, value) : prefixed(value)]
    }),
  )
}

/** Returns the field of a packet, which only MQTT 5 has. */
export function propertiesField(level: number, properties: Properties = NO_PROPERTIES): Buffer {
  if (level < 5) return NO_BYTES
  const head = headWith(properties)
  return Buffer.concat([varint(head.length), head])
}

function numberOf(type: keyof Values, value: number): Buffer {
  if (type === 'uint32') return Buffer.concat([uint16(value >>> 16), uint16(value)])
  return type === 'uint16' ? uint16(value) : varint(value)
}
