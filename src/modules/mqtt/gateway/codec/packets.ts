// MQTT 5.0 §2.1.
//
//     packet   type:4 bits  flags:4 bits  remainingLength:varint  fields
import { byteAt } from '../../../../protocol/bytes/big-endian.ts'
import { FrameSplitter } from '../../../../protocol/bytes/frame-splitter.ts'
import { type FieldReader, varint } from './fields.ts'
import { MqttError, malformedPacketError, protocolViolationError } from './mqtt-error.ts'

export const CONNECT = 1
export const CONNACK = 2
export const PUBLISH = 3
export const PUBACK = 4
export const PUBREC = 5
export const PUBREL = 6
export const PUBCOMP = 7
export const SUBSCRIBE = 8
export const SUBACK = 9
export const UNSUBSCRIBE = 10
export const UNSUBACK = 11
export const PINGREQ = 12
export const PINGRESP = 13
export const DISCONNECT = 14

/** The flags in the first byte of PUBLISH. The two QoS bits are between `RETAIN` and `DUP`. */
export const RETAIN = 1
export const DUP = 8

export const PACKET_BYTES_MAX: number = 2 ** 28 + 4

const TLS_HANDSHAKE = 0x16
const NO_CERTIFICATE_TEXT =
  'the client uses TLS, but this port has no certificate. Set tlsServerCertPath and tlsServerKeyPath'

/** The MQTT protocol level. 3: MQTT 3.1. 4: MQTT 3.1.1. 5: MQTT 5. */
export type ProtocolLevel = 3 | 4 | 5

/** Returns the first byte of a packet other than PUBLISH. */
export function headerOf(type: number): number {
  return (type << 4) | (type === PUBREL || type === SUBSCRIBE || type === UNSUBSCRIBE ? 2 : 0)
}

export function packet(header: number, ...fields: Buffer[]): Buffer {
  return Buffer.concat([
    Buffer.of(header),
    varint(fields.reduce((sum, { length }) => sum + length, 0)),
    ...fields,
  ])
}

/** Splits a connection's data into MQTT packets. After `next` has thrown MqttError, the rest is unreadable. */
export class PacketSplitter extends FrameSplitter {
  bytesMax = PACKET_BYTES_MAX
  /** Whether the next packet must be CONNECT. Cleared by the client's first packet. */
  expectsConnect = false
  #at = 0
  #end = 0

  /** Points a reader at the fields of the current packet. @returns the packet's first byte */
  open(reader: FieldReader): number {
    reader.set(this.buffer, this.#at + 1, this.#end).varint()
    return byteAt(this.buffer, this.#at)
  }

  protected override get prefixBytes(): number {
    return 2
  }

  protected override frameBytesAt(source: Buffer, at: number, knownBytes: number): number {
    if (this.expectsConnect && (byteAt(source, at) >> 4 !== CONNECT || source[at] === TLS_HANDSHAKE))
      throw protocolViolationError(
        source[at] === TLS_HANDSHAKE ? NO_CERTIFICATE_TEXT : 'the first packet is not CONNECT',
      )
    for (let i = 1, bytes = 1; i <= 4; i++) {
      if (i === knownBytes) return knownBytes + 1
      const byte = byteAt(source, at + i)
      bytes += 1 + ((byte & 0x7f) << (7 * i - 7))
      if (byte >= 0x80) continue
      if (bytes <= this.bytesMax) return bytes
      throw new MqttError('packetTooLarge', `a packet has ${bytes} bytes, and the limit is ${this.bytesMax}`)
    }
    throw malformedPacketError('the remaining length has more than four bytes')
  }

  protected override emit(buffer: Buffer, at: number, frameBytes: number): void {
    this.buffer = buffer
    this.expectsConnect = false
    this.#at = at
    this.#end = at + frameBytes
  }
}
