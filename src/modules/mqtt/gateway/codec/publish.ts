// MQTT 5.0 §3.3.
//
//     PUBLISH   topic:text  [packetId:uint16]  properties  payload
import { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { NO_BYTES } from '../../../../protocol/bytes/byte-reader.ts'
import { RepeatedTexts } from '../../../../protocol/bytes/repeated-text.ts'
import { SESSION_FORMAT } from '../../model/types/names.ts'
import type { Qos } from '../../model/types/options.ts'
import type { FieldReader } from './fields.ts'
import { malformed, violation } from './mqtt-error.ts'
import { DUP, type Level, RETAIN } from './packets.ts'
import { type Properties, propertiesIn } from './properties.ts'

/** The PUBLISH that was read last. Its message is valid as long as the bytes of the packet. */
export class PublishScan {
  readonly message = new QueueMessage()
  qos: Qos = 0
  isRetained = false
  isDuplicate = false
  packetId = 0
  alias: number | undefined
  readonly #topics = new RepeatedTexts()

  /** @throws MqttError */
  read(header: number, reader: FieldReader, level: Level): this {
    const { message } = this
    this.qos = qosIn(header >> 1)
    this.isRetained = (header & RETAIN) !== 0
    this.isDuplicate = (header & DUP) !== 0
    if (this.isDuplicate && this.qos === 0 && level > 3)
      throw malformed('a PUBLISH with QoS 0 has the flag DUP')
    message.key = this.#topics.at(0, reader.buffer, reader.skipText(), reader.at)
    this.packetId = this.qos === 0 ? 0 : readPacketId(reader)
    this.alias = readMessageProperties(reader, level, 'publish', message).topicAlias
    message.setBody(reader.buffer, reader.at, reader.end)
    return this
  }
}

/** Sets the format, the head and the time to live of a client's message. @throws MqttError */
export function readMessageProperties(
  reader: FieldReader,
  level: Level,
  place: 'publish' | 'will',
  message: QueueMessage,
): Properties {
  message.format = SESSION_FORMAT
  message.setHead(NO_BYTES, 0, 0)
  const properties = propertiesIn(reader, level, place, message)
  const { messageExpiry, responseTopic, subscriptionId } = properties
  if (subscriptionId) throw violation('the PUBLISH of a client has a subscription identifier')
  if (responseTopic && /[+#]/.test(responseTopic)) throw violation('the response topic has a wildcard')
  // as in Mosquitto, 0 is no limit
  message.ttlMs = messageExpiry ? messageExpiry * 1000 : -1
  return properties
}

export function readPacketId(reader: FieldReader): number {
  const packetId = reader.uint16()
  if (packetId === 0) throw violation('a packet identifier is 0')
  return packetId
}

/** Returns the two lowest bits. */
export function qosIn(bits: number): Qos {
  if ((bits & 3) === 3) throw malformed('there is no QoS 3')
  return (bits & 3) as Qos
}
