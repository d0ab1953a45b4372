import { MqError } from '../../base/errors.ts'
import { int32At } from '../bytes/big-endian.ts'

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

const FIRST_REST_BYTES = 4096

/**
 * Splits the data of a connection into frames (docs/protocol/remoting.md#frame). Big-endian:
 *
 *     length:int32                  size of the rest: 4 + header + body
 *     type:uint8  headerLen:uint24  format (`SerializeType`) and size of the header
 *     header, body
 *
 * After `next()` has returned true, header and body are ranges of `buffer`, valid as long as the
 * chunk. Lengths are checked before data is stored, and memory grows with the bytes received, not
 * with the announced length.
 */
export class FrameReader {
  buffer: Buffer = EMPTY
  serializeType = 0
  headerAt = 0
  headerEnd = 0
  bodyEnd = 0
  readonly #lengthMax: number
  readonly #headerBytesMax: number
  #chunk: Buffer = EMPTY
  #chunkAt = 0
  /** Beginning of an incomplete frame. */
  #rest: Buffer = EMPTY
  #restBytes = 0

  constructor(lengthMax: number = FRAME_LENGTH_MAX, headerBytesMax: number = HEADER_BYTES_MAX) {
    this.#lengthMax = lengthMax
    this.#headerBytesMax = headerBytesMax
  }

  /** Number of stored bytes of an incomplete frame. */
  get restBytes(): number {
    return this.#restBytes
  }

  /** The whole present frame. Valid as long as the chunk. */
  get frame(): Buffer {
    return this.buffer.subarray(this.headerAt - FRAME_PREFIX_BYTES, this.bodyEnd)
  }

  /**
   * Sets the next chunk of the stream. Before that, `next()` must have returned false for the
   * previous chunk, or `hold` must have been called.
   */
  push(chunk: Buffer): void {
    this.#chunk = chunk
    this.#chunkAt = 0
  }

  /**
   * Moves to the next complete frame.
   * @returns false if there is none in the data received so far
   * @throws MqError badFrame if the lengths are inconsistent or exceed a limit; the rest of the
   *   stream is then unusable
   */
  next(): boolean {
    if (this.#restBytes > 0) return this.#nextFromRest()
    const bytes = this.#chunk.length - this.#chunkAt
    if (bytes >= FRAME_PREFIX_BYTES) {
      const frameBytes = this.#frameBytesAt(this.#chunk, this.#chunkAt)
      if (bytes >= frameBytes) {
        this.#emit(this.#chunk, this.#chunkAt, frameBytes)
        this.#chunkAt += frameBytes
        return true
      }
      this.#keep(Math.min(frameBytes, Math.max(bytes, FIRST_REST_BYTES)))
    } else if (bytes > 0) this.#keep(FRAME_PREFIX_BYTES)
    this.#chunk = EMPTY
    this.#chunkAt = 0
    return false
  }

  /** Copies the unread part of the chunk, whose owner will overwrite it. */
  hold(): void {
    this.#chunk = Buffer.from(this.#chunk.subarray(this.#chunkAt))
    this.#chunkAt = 0
  }

  #nextFromRest(): boolean {
    if (!this.#fill(FRAME_PREFIX_BYTES)) return false
    const frameBytes = this.#frameBytesAt(this.#rest, 0)
    if (!this.#fill(frameBytes)) return false
    this.#emit(this.#rest, 0, frameBytes)
    this.#rest = EMPTY
    this.#restBytes = 0
    return true
  }

  /** Copies data from the chunk until `bytes` bytes are stored. */
  #fill(bytes: number): boolean {
    const missing = bytes - this.#restBytes
    if (missing <= 0) return true
    const taken = Math.min(missing, this.#chunk.length - this.#chunkAt)
    if (this.#restBytes + taken > this.#rest.length) this.#grow(bytes, this.#restBytes + taken)
    this.#chunk.copy(this.#rest, this.#restBytes, this.#chunkAt, this.#chunkAt + taken)
    this.#restBytes += taken
    this.#chunkAt += taken
    return taken === missing
  }

  #grow(frameBytes: number, neededBytes: number): void {
    const grown = Buffer.allocUnsafeSlow(
      Math.min(frameBytes, Math.max(neededBytes, this.#rest.length * 2, FIRST_REST_BYTES)),
    )
    this.#rest.copy(grown, 0, 0, this.#restBytes)
    this.#rest = grown
  }

  #keep(capacityBytes: number): void {
    const bytes = this.#chunk.length - this.#chunkAt
    this.#rest = Buffer.allocUnsafeSlow(Math.max(capacityBytes, bytes))
    this.#chunk.copy(this.#rest, 0, this.#chunkAt)
    this.#restBytes = bytes
  }

  #frameBytesAt(source: Buffer, at: number): number {
    const length = int32At(source, at)
    const headerLength = int32At(source, at + 4) & 0xffffff
    if (length < 4 || length > this.#lengthMax || headerLength > length - 4) {
      throw new MqError('badFrame', `invalid frame: length ${length}, header length ${headerLength}`)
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

  #emit(buffer: Buffer, at: number, frameBytes: number): void {
    const typeAndLength = int32At(buffer, at + 4)
    this.buffer = buffer
    this.serializeType = typeAndLength >>> 24
    this.headerAt = at + FRAME_PREFIX_BYTES
    this.headerEnd = this.headerAt + (typeAndLength & 0xffffff)
    this.bodyEnd = at + frameBytes
  }
}

const EMPTY = Buffer.alloc(0)
