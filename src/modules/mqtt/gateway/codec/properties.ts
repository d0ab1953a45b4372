// MQTT 5.0 §2.2.2. A stored message's head holds the properties that subscribers get unchanged.
//
//     properties   length:varint  (id:byte  value)*

import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { NO_BYTES } from '../../../../protocol/bytes/byte-reader.ts'
import { CONVERTED_HEADERS_MAX } from '../../../amqp/model/types/message-format.ts'
import { type FieldReader, lengthPrefixed, uint16, varint } from './fields.ts'
import { malformedPacketError, protocolViolationError } from './mqtt-error.ts'

interface Values {
  flag: number
  uint16: number
  uint32: number
  varint: number
  text: string
  binary: Buffer
  pairs: [name: string, value: string][]
}

/** The packet or will in which a property can appear. `ack` means all packets with a packet id and reason codes. */
export type PropertyContext =
  | 'connect'
  | 'connack'
  | 'will'
  | 'publish'
  | 'ack'
  | 'subscribe'
  | 'unsubscribe'
  | 'disconnect'

interface PropertySpec {
  readonly id: number
  readonly type: keyof Values
  /** The packets in which the property is allowed. Default: all. */
  readonly places?: readonly PropertyContext[]
  readonly isPositive?: boolean
  readonly isForwarded?: boolean
}

const MESSAGE_CONTEXTS = ['publish', 'will'] as const
const HANDSHAKE_CONTEXTS = ['connect', 'connack'] as const

/** The MQTT 5 properties, except those that only servers send and this broker never does. */
export const PROPERTIES = {
  payloadFormat: { id: 1, type: 'flag', places: MESSAGE_CONTEXTS, isForwarded: true },
  messageExpiry: { id: 2, type: 'uint32', places: MESSAGE_CONTEXTS },
  contentType: { id: 3, type: 'text', places: MESSAGE_CONTEXTS, isForwarded: true },
  responseTopic: { id: 8, type: 'text', places: MESSAGE_CONTEXTS, isForwarded: true },
  correlationData: { id: 9, type: 'binary', places: MESSAGE_CONTEXTS, isForwarded: true },
  subscriptionId: { id: 11, type: 'varint', places: ['publish', 'subscribe'], isPositive: true },
  sessionExpiry: { id: 17, type: 'uint32', places: ['connect', 'connack', 'disconnect'] },
  assignedClientId: { id: 18, type: 'text', places: ['connack'] },
  serverKeepAlive: { id: 19, type: 'uint16', places: ['connack'] },
  authenticationMethod: { id: 21, type: 'text', places: HANDSHAKE_CONTEXTS },
  authenticationData: { id: 22, type: 'binary', places: HANDSHAKE_CONTEXTS },
  requestProblemInformation: { id: 23, type: 'flag', places: ['connect'] },
  willDelay: { id: 24, type: 'uint32', places: ['will'] },
  requestResponseInformation: { id: 25, type: 'flag', places: ['connect'] },
  serverReference: { id: 28, type: 'text', places: ['connack', 'disconnect'] },
  reasonString: { id: 31, type: 'text', places: ['connack', 'ack', 'disconnect'] },
  receiveMaximum: { id: 33, type: 'uint16', places: HANDSHAKE_CONTEXTS, isPositive: true },
  topicAliasMaximum: { id: 34, type: 'uint16', places: HANDSHAKE_CONTEXTS },
  topicAlias: { id: 35, type: 'uint16', places: ['publish'] },
  user: { id: 38, type: 'pairs', isForwarded: true },
  maximumPacketSize: { id: 39, type: 'uint32', places: HANDSHAKE_CONTEXTS, isPositive: true },
} as const

type Name = keyof typeof PROPERTIES
type Value = Values[keyof Values]

/** Decoded MQTT 5 properties. Times are in seconds. */
export type Properties = { readonly [Each in Name]?: Values[(typeof PROPERTIES)[Each]['type']] | undefined }

export const NO_PROPERTIES: Properties = {}

type NamedPropertySpec = PropertySpec & { readonly name: string }

const BY_ID: ReadonlyMap<number, NamedPropertySpec> = new Map(
  Object.entries(PROPERTIES).map(([name, each]) => [each.id, { name, ...each }]),
)

/** Reads a packet's properties field, which only MQTT 5 has. @throws MqttError */
export function propertiesIn(
  reader: FieldReader,
  level: number,
  place: PropertyContext,
  message?: QueueMessage,
): Properties {
  const bytes = level < 5 ? 0 : reader.varint()
  return bytes === 0 ? NO_PROPERTIES : readProperties(reader, bytes, place, message)
}

/**
 * Decodes properties. User properties beyond `CONVERTED_HEADERS_MAX` are validated but not returned.
 * @param bytes their length, which the caller has read
 * @param message its empty head gets the forwarded properties. No user properties are returned then
 * @throws MqttError
 */
export function readProperties(
  reader: FieldReader,
  bytes: number,
  place: PropertyContext,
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

function propertyAt(reader: FieldReader, place: PropertyContext): NamedPropertySpec {
  const id = reader.byte()
  const property = BY_ID.get(id)
  if (property && property.places?.includes(place) !== false) return property
  throw malformedPacketError(`property ${id} is not allowed in ${place}`)
}

function readValue(
  reader: FieldReader,
  { isPositive, name, type }: NamedPropertySpec,
  before: Value | undefined,
): Value {
  if (before !== undefined) throw protocolViolationError(`the property ${name} is repeated`)
  const value = type === 'flag' || type === 'pairs' ? reader.byte() : reader[type]()
  if (type === 'flag' ? Number(value) > 1 : isPositive && value === 0)
    throw protocolViolationError(`the property ${name} must not be ${value}`)
  return value
}

function extendHead(message: QueueMessage | undefined, buffer: Buffer, at: number, end: number): void {
  if (!message || at === end) return
  const { head, headAt, headEnd } = message
  if (headAt === headEnd) message.setHead(buffer, at, end)
  else message.setHead(Buffer.concat([head.subarray(headAt, headEnd), buffer.subarray(at, end)]))
}

/** Encodes properties without the length prefix. */
export function encodeProperties(properties: Properties): Buffer {
  return Buffer.concat(
    Object.entries(properties).flatMap(([name, value]) => {
      const { id, type } = PROPERTIES[name as Name]
      if (value === undefined) return []
      if (Array.isArray(value)) return value.flatMap((pair) => [Buffer.of(id), ...pair.map(lengthPrefixed)])
      return [Buffer.of(id), typeof value === 'number' ? encodeNumber(type, value) : lengthPrefixed(value)]
    }),
  )
}

/** Encodes a packet's properties field, which is empty before MQTT 5. */
export function propertiesField(level: number, properties: Properties = NO_PROPERTIES): Buffer {
  if (level < 5) return NO_BYTES
  const head = encodeProperties(properties)
  return Buffer.concat([varint(head.length), head])
}

function encodeNumber(type: keyof Values, value: number): Buffer {
  if (type === 'uint32') return Buffer.concat([uint16(value >>> 16), uint16(value)])
  return type === 'uint16' ? uint16(value) : varint(value)
}
