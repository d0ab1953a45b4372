// MQTT 5.0 §3.4 to §3.7, and §3.14.
//
//     PUBACK, PUBREC, PUBREL, PUBCOMP   packetId:uint16  [code:byte  [properties]]
//     DISCONNECT                                         [code:byte  [properties]]
import { putInt16 } from '../../../../protocol/bytes/big-endian.ts'
import type { Output } from '../../../../transport/output.ts'
import type { FieldReader } from './fields.ts'
import { REASONS, type Reason } from './mqtt-error.ts'
import { DISCONNECT, headerOf, type ProtocolLevel, packet } from './packets.ts'
import {
  NO_PROPERTIES,
  type Properties,
  type PropertyContext,
  propertiesField,
  propertiesIn,
} from './properties.ts'

/** An encoded packet, or an acknowledgement packed by `ackOf`. */
export type Reply = Buffer | number

/** Packs an acknowledgement into a small integer, so that it can wait for the store without an allocation. */
export function ackOf(type: number, level: ProtocolLevel, packetId: number, code: number): number {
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

export function readCode(reader: FieldReader, level: ProtocolLevel): number {
  return level === 5 && reader.hasMore ? reader.byte() : REASONS.success
}

/** Reads the properties after the reason code, up to the end of the packet. @throws MqttError */
export function readTrailingProperties(
  reader: FieldReader,
  level: ProtocolLevel,
  place: PropertyContext,
): Properties {
  const properties = reader.hasMore ? propertiesIn(reader, level, place) : NO_PROPERTIES
  reader.expectEnd()
  return properties
}

/** Encodes DISCONNECT. @returns undefined before MQTT 5, where a server only closes the socket */
export function encodeDisconnect(
  level: ProtocolLevel,
  reason: Reason,
  properties: Properties,
): Buffer | undefined {
  if (level < 5) return undefined
  return packet(headerOf(DISCONNECT), Buffer.of(REASONS[reason]), propertiesField(level, properties))
}
