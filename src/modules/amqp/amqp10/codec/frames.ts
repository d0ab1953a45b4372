// AMQP 1.0 §2.3. A frame without a performative is a heartbeat.
//
//     frame    size:4  dataOffset/4:1  type:1  channel:2  ignored  performative  payload
import { byteAt, int32At, putInt16, putInt32, uint16At } from '../../../../protocol/bytes/big-endian.ts'
import { FrameSplitter } from '../../../../protocol/bytes/frame-splitter.ts'
import { D } from './descriptors.ts'
import { AMQP_HEADER } from './protocol-headers.ts'
import { NO_ITEMS, Reader, undecodable } from './reader.ts'
import { Writer } from './writer.ts'

export const HEARTBEAT: Buffer = Buffer.from([0, 0, 0, 8, 2, 0, 0, 0])

export const FRAME_BYTES_MIN = 512
/** The largest frame that the broker accepts. It is small enough to need no memory reservation. */
export const FRAME_BYTES_MAX = 65_536

const PREFIX_BYTES = 8

/** Splits input into frames and protocol headers. No valid frame begins like a protocol header. */
export class FrameReader extends FrameSplitter {
  bytesMax = FRAME_BYTES_MAX
  isHeader = false
  channel = 0
  body = NO_ITEMS
  #at = 0

  /** The bytes of the current frame or protocol header, not copied. */
  get bytes(): Buffer {
    return this.buffer.subarray(this.#at, this.body.end)
  }

  protected override frameBytesAt(source: Buffer, at: number): number {
    const bytes = int32At(source, at) >>> 0
    this.isHeader = bytes === int32At(AMQP_HEADER, 0)
    if (this.isHeader) return PREFIX_BYTES
    if (bytes > this.bytesMax)
      throw undecodable(`a frame has ${bytes} bytes, but the limit is ${this.bytesMax}`)
    const offset = 4 * byteAt(source, at + 4)
    if (offset < PREFIX_BYTES || offset > bytes || byteAt(source, at + 5) > 1)
      throw undecodable('a frame has an invalid header')
    return bytes
  }

  protected override emit(buffer: Buffer, at: number, frameBytes: number): void {
    this.buffer = buffer
    this.#at = at
    this.channel = uint16At(buffer, at + 6)
    this.body = new Reader(
      buffer,
      at + (this.isHeader ? PREFIX_BYTES : 4 * byteAt(buffer, at + 4)),
      at + frameBytes,
    )
  }
}

/** Encodes one AMQP 1.0 frame at a time. */
export class FrameWriter extends Writer {
  /** Begins a frame. The caller writes the performative's fields, then calls `end` and `seal`. */
  frame(channel: number, performative: number): this {
    this.reset().at = PREFIX_BYTES
    this.buffer[4] = PREFIX_BYTES / 4
    this.buffer[5] = Number(performative >= D.saslMechanisms)
    putInt16(this.buffer, 6, channel)
    return this.list(performative)
  }

  /** Writes the frame size. @param laterBytes payload bytes that the caller sends after this writer's bytes */
  seal(laterBytes = 0): this {
    putInt32(this.buffer, 0, this.at + laterBytes)
    return this
  }
}
