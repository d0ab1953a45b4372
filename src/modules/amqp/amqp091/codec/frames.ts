// AMQP 0-9-1 §4.2.3. A message is a method frame, a header frame, and body frames until the body is complete.
//
//     frame    type:octet  channel:short  size:long  payload  0xCE
//     header   classId:short  weight:short  bodySize:longlong  head (see properties.ts)
import { byteAt, int32At, uint16At } from '../../../../protocol/bytes/big-endian.ts'
import { FrameSplitter } from '../../../../protocol/bytes/frame-splitter.ts'
import { AmqpError } from './amqp-error.ts'
import { WireReader } from './wire-reader.ts'

export const PROTOCOL_HEADER: Buffer = Buffer.from('AMQP\x00\x00\x09\x01')

export const METHOD_FRAME = 1
export const HEADER_FRAME = 2
export const BODY_FRAME = 3
export const HEARTBEAT_FRAME = 8
export const FRAME_END = 0xce

export const PAYLOAD_AT = 7
export const EMPTY_FRAME_BYTES = 8
export const FRAME_BYTES_MIN = 4096
export const FRAME_BYTES_MAX = 131_072

/** The id of the AMQP class `basic`, the only class whose methods carry content. */
export const BASIC_CLASS = 60

export const HEARTBEAT: Buffer = Buffer.from([HEARTBEAT_FRAME, 0, 0, 0, 0, 0, 0, FRAME_END])

/** Splits a connection's bytes into frames. After `next` throws AmqpError, the rest is unreadable. */
export class FrameReader extends FrameSplitter {
  type = 0
  channel = 0
  readonly payload = new WireReader()
  /** The frame size limit. As in RabbitMQ, it applies to the payload only, because some clients assume that. */
  bytesMax = FRAME_BYTES_MAX
  /** While this is set, the next eight bytes are returned in `payload` as a protocol header. */
  expectsProtocolHeader = false

  protected override frameBytesAt(source: Buffer, at: number): number {
    if (this.expectsProtocolHeader) return PROTOCOL_HEADER.length
    const size = int32At(source, at + 3) >>> 0
    if (size > this.bytesMax)
      throw frameError(source, at, `{frame_too_large,${size},${this.bytesMax - EMPTY_FRAME_BYTES}}`)
    return size + EMPTY_FRAME_BYTES
  }

  protected override emit(buffer: Buffer, at: number, frameBytes: number): void {
    const end = at + frameBytes - 1
    this.buffer = buffer
    this.type = byteAt(buffer, at)
    this.channel = uint16At(buffer, at + 1)
    if (this.expectsProtocolHeader) this.payload.set(buffer, at, at + frameBytes)
    else if (buffer[end] === FRAME_END) this.payload.set(buffer, at + PAYLOAD_AT, end)
    else throw frameError(buffer, at, `{invalid_frame_end_marker,${buffer[end]}}`)
  }
}

/** Reads a content header frame up to its properties. @returns the size of the body */
export function readBodySize(payload: WireReader): number {
  const classId = payload.long() >>> 16
  if (classId === BASIC_CLASS) return payload.longlong()
  throw new AmqpError(
    'UNEXPECTED_FRAME',
    `expected content header for class ${BASIC_CLASS}, got one for class ${classId} instead`,
  )
}

function frameError(source: Buffer, at: number, problem: string): AmqpError {
  return new AmqpError('FRAME_ERROR', `type ${source[at]}: ${problem}`)
}
