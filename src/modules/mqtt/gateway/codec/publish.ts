// MQTT 5.0 §3.3.
//
//     PUBLISH   topic:text  [packetId:uint16]  properties  payload
import { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { NO_BYTES } from '../../../../protocol/bytes/byte-reader.ts'
import { DecodedTextCache } from '../../../../protocol/bytes/repeated-text.ts'
import { SESSION_FORMAT } from '../../model/types/names.ts'
import type { Qos } from '../../model/types/options.ts'
import type { FieldReader } from './fields.ts'
import { malformedPacketError, protocolViolationError } from './mqtt-error.ts'
import { DUP, type ProtocolLevel, RETAIN } from './packets.ts'
import { type Properties, propertiesIn } from './properties.ts'

/** A reusable decoder that holds the latest PUBLISH. Its message is only valid as long as the packet's bytes. */
export class PublishScan {
  readonly message = new QueueMessage()
  qos: Qos = 0
  isRetained = false
  isDuplicate = false
  packetId = 0
  alias: number | undefined
  readonly #topics = new DecodedTextCache()

  /** Decodes a PUBLISH into this object. @throws MqttError */
  read(header: number, reader: FieldReader, level: ProtocolLevel): this {
    const { message } = this
    this.qos = qosIn(header >> 1)
    this.isRetained = (header & RETAIN) !== 0
    this.isDuplicate = (header & DUP) !== 0
    if (this.isDuplicate && this.qos === 0 && level > 3)
      throw malformedPacketError('a PUBLISH with QoS 0 has the flag DUP')
    message.key = this.#topics.at(0, reader.buffer, reader.skipText(), reader.at)
    this.packetId = this.qos === 0 ? 0 : readPacketId(reader)
    this.alias = readMessageProperties(reader, level, 'publish', message).topicAlias
    message.setBody(reader.buffer, reader.at, reader.end)
    return this
  }
}

/** Reads a message's properties, and sets its format, head and time to live. @throws MqttError */
export function readMessageProperties(
  reader: FieldReader,
  level: ProtocolLevel,
  place: 'publish' | 'will',
  message: QueueMessage,
): Properties {
  message.format = SESSION_FORMAT
  message.setHead(NO_BYTES, 0, 0)
  const properties = propertiesIn(reader, level, place, message)
  const { messageExpiry, responseTopic, subscriptionId } = properties
  if (subscriptionId) throw protocolViolationError('the PUBLISH of a client has a subscription identifier')
  if (responseTopic && /[+#]/.test(responseTopic))
    throw protocolViolationError('the response topic has a wildcard')
  // As in Mosquitto, a message expiry of 0 means no limit.
  message.ttlMs = messageExpiry ? messageExpiry * 1000 : -1
  return properties
}

export function readPacketId(reader: FieldReader): number {
  const packetId = reader.uint16()
  if (packetId === 0) throw protocolViolationError('a packet identifier is 0')
  return packetId
}

/** Reads a QoS from the two lowest bits. */
export function qosIn(bits: number): Qos {
  if ((bits & 3) === 3) throw malformedPacketError('there is no QoS 3')
  return (bits & 3) as Qos
}
