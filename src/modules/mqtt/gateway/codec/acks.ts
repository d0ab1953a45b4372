// MQTT 5.0 §3.4 to §3.7, and §3.14.
//
//     PUBACK, PUBREC, PUBREL, PUBCOMP   packetId:uint16  [code:byte  [properties]]
//     DISCONNECT                                         [code:byte  [properties]]
import { putInt16 } from '../../../../protocol/bytes/big-endian.ts'
import type { Output } from '../../../../transport/output.ts'
import type { FieldReader } from './fields.ts'
import { REASONS, type Reason } from './mqtt-error.ts'
import { DISCONNECT, headerOf, type Level, packet } from './packets.ts'
import { NO_PROPERTIES, type Place, type Properties, propertiesField, propertiesIn } from './properties.ts'

/** An encoded packet, or a result of `ackOf`. */
export type Reply = Buffer | number

/** Packs an acknowledgement into a small integer, which can wait for the store without an object. */
export function ackOf(type: number, level: Level, packetId: number, code: number): number {
  return (type << 24) | (level === 5 ? code << 16 : 0) | packetId
}

export function writeReply(output: Output, reply: Reply): void {
  if (typeof reply !== 'number') {
    output.append(reply)
    return
  }
  const code = (reply >> 16) & 0xff
  const length = code === 0 ? 2 : 3
  output.reserve(5)
  const { at, buffer } = output
  buffer[at] = headerOf(reply >> 24)
  buffer[at + 1] = length
  putInt16(buffer, at + 2, reply)
  buffer[at + 4] = code
  output.at = at + 2 + length
}

export function readCode(reader: FieldReader, level: Level): number {
  return level === 5 && reader.hasMore ? reader.byte() : REASONS.success
}

/** Reads all that follows the code. @throws MqttError */
export function readEnd(reader: FieldReader, level: Level, place: Place): Properties {
  const properties = reader.hasMore ? propertiesIn(reader, level, place) : NO_PROPERTIES
  reader.expectEnd()
  return properties
}

/** @returns undefined before MQTT 5, where a server only closes the socket */
export function disconnect(level: Level, reason: Reason, properties: Properties): Buffer | undefined {
  if (level < 5) return undefined
  return packet(headerOf(DISCONNECT), Buffer.of(REASONS[reason]), propertiesField(level, properties))
}
