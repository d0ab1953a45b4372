import { NEW_BUFFERS } from '../../base/buffers.ts'
import { MqError } from '../../base/errors.ts'
import { int32At } from '../bytes/big-endian.ts'
import { type FrameMemory, FrameSplitter } from '../bytes/frame-splitter.ts'
import { otherProtocolAt } from './other-protocol.ts'

/**
 * Maximum of the length field, which counts the bytes after it. The default of Java
 * (`com.rocketmq.remoting.frameMaxLength`).
 */
export const FRAME_LENGTH_MAX = 16_777_216

/**
 * Maximum size of a request header. The properties have up to 32,767 bytes, and JSON escapes can
 * make them six times as long.
 */
export const HEADER_BYTES_MAX = 262_144

/** Format of the header, in the byte after the length. */
export const SerializeType = { JSON: 0, ROCKETMQ: 1 } as const

/** Bytes before the header: length, serialize type and header length. */
export const FRAME_PREFIX_BYTES = 8

/**
 * Splits the data of a connection into frames (docs/protocol/remoting.md#frame). Big-endian:
 *
 *     length:int32                  size of the rest: 4 + header + body
 *     type:uint8  headerLen:uint24  format (`SerializeType`) and size of the header
 *     header, body
 *
 * After `next()` has returned true, header and body are ranges of `buffer`, valid as long as the
 * chunk and until the next call.
 */
export class FrameReader extends FrameSplitter {
  serializeType = 0
  headerAt = 0
  headerEnd = 0
  bodyEnd = 0
  readonly #lengthMax: number
  readonly #headerBytesMax: number

  constructor(
    lengthMax: number = FRAME_LENGTH_MAX,
    headerBytesMax: number = HEADER_BYTES_MAX,
    memory: FrameMemory = NEW_BUFFERS,
  ) {
    super(memory)
    this.#lengthMax = lengthMax
    this.#headerBytesMax = headerBytesMax
  }

  /** The whole current frame. Valid only as long as the chunk that was pushed. */
  get frame(): Buffer {
    return this.buffer.subarray(this.headerAt - FRAME_PREFIX_BYTES, this.bodyEnd)
  }

  protected override frameBytesAt(source: Buffer, at: number): number {
    const length = int32At(source, at)
    const headerLength = int32At(source, at + 4) & 0xffffff
    if (length < 4 || length > this.#lengthMax || headerLength > length - 4) {
      const problem =
        otherProtocolAt(source, at) ?? `invalid frame: length ${length}, header length ${headerLength}`
      throw new MqError('badFrame', problem)
    }
    const serializeType = source[at + 4]
    if (serializeType !== SerializeType.JSON && serializeType !== SerializeType.ROCKETMQ) {
      throw new MqError('badFrame', `unknown serialize type ${serializeType}`)
    }
    if (headerLength > this.#headerBytesMax) {
      throw new MqError(
        'badFrame',
        `the header has ${headerLength} bytes, the maximum is ${this.#headerBytesMax}`,
      )
    }
    return 4 + length
  }

  protected override emit(buffer: Buffer, at: number, frameBytes: number): void {
    const typeAndLength = int32At(buffer, at + 4)
    this.buffer = buffer
    this.serializeType = typeAndLength >>> 24
    this.headerAt = at + FRAME_PREFIX_BYTES
    this.headerEnd = this.headerAt + (typeAndLength & 0xffffff)
    this.bodyEnd = at + frameBytes
  }
}
