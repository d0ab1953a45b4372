// Frames of RFC 6455 §5.2:
//
//     fin:1 reserved:3 opcode:4  masked:1 length:7    126: a uint16 follows; 127: a uint64
//     mask:uint32                                     only from clients
//     payload

import { isUtf8 } from 'node:buffer'
import { Utf8Check } from './utf8-check.ts'

export const Opcode = { CONTINUATION: 0, TEXT: 1, BINARY: 2, CLOSE: 8, PING: 9, PONG: 10 } as const

/** The WebSocket close codes that are used here (RFC 6455 §7.4.1). */
export const CloseCode = {
  NORMAL: 1000,
  PROTOCOL_ERROR: 1002,
  UNSUPPORTED: 1003,
  NOT_UTF8: 1007,
  TOO_BIG: 1009,
} as const

const FIN = 0x80
const MASKED = 0x80
const SHORT_LENGTH_MAX = 125
const HEAD_BYTES_MAX = 14

/** Returns the header of a server frame with `bytes` of payload, followed by a copy of `payload` if that is given. */
export function frameOf(opcode: number, bytes: number, payload?: Buffer): Buffer {
  const length = bytes > 0xffff ? 127 : Math.min(bytes, 126)
  const payloadAt = lengthEnd(length)
  // Allocate a header without payload outside Node's buffer pool, so that a slow client does not pin a pool slab.
  const frame = payload ? Buffer.allocUnsafe(payloadAt + bytes) : Buffer.alloc(payloadAt)
  frame[0] = FIN | opcode
  frame[1] = length
  if (length === 126) frame.writeUInt16BE(bytes, 2)
  if (length === 127) frame.writeBigUInt64BE(BigInt(bytes), 2)
  payload?.copy(frame, payloadAt)
  return frame
}

export function lengthEnd(length: number): number {
  if (length <= SHORT_LENGTH_MAX) return 2
  return length === 126 ? 4 : 10
}

/** Converts a client's frames to a byte stream. It buffers no data, however large a frame is. */
export class FrameReader {
  /** The payload of the latest ping frame. The caller clears it after sending the pong. */
  ping: Buffer | undefined
  /** Set after a close frame or an invalid frame. Nothing is read from then on. */
  closeCode: number | undefined
  /** The payload of a valid close frame: nothing, or a code and a reason. */
  close: Buffer | undefined
  /** The UTF-8 validator for text frames. Undefined if text frames are not accepted. */
  readonly #utf8: Utf8Check | undefined
  readonly #head = Buffer.alloc(HEAD_BYTES_MAX)
  #headBytes = 0
  #leftBytes = 0
  /** The masking key, rotated so that its lowest byte applies to the next payload byte. */
  #mask = 0
  #isInMessage = false
  #isText = false
  /** The payload of the current control frame. */
  #control: Buffer | undefined

  constructor(acceptsText: boolean) {
    this.#utf8 = acceptsText ? new Utf8Check() : undefined
  }

  /** Moves the unmasked payload of the data frames to the start of the chunk, and returns its length. */
  read(chunk: Buffer, from: number): number {
    let dataBytes = 0
    for (let at = from; at < chunk.length && this.closeCode === undefined; ) {
      const bytes = Math.min(this.#leftBytes, chunk.length - at)
      const control = this.#control
      if (bytes === 0) this.#addToHead(chunk[at++] as number)
      else if (control) this.#unmask(chunk, at, control, control.length - this.#leftBytes)
      else {
        this.#unmask(chunk, at, chunk, dataBytes)
        dataBytes = this.#isText ? this.#textEnd(chunk, dataBytes, dataBytes + bytes) : dataBytes + bytes
      }
      at += bytes
      if (this.#leftBytes === 0 && this.#headBytes === 0) this.#endFrame()
    }
    return dataBytes
  }

  #addToHead(byte: number): void {
    const head = this.#head
    head[this.#headBytes++] = byte
    const length = head.readUInt8(1) & ~MASKED
    if (this.#headBytes === 2) this.closeCode = this.#closeCodeOf(head.readUInt8(0), byte)
    if (this.#headBytes < lengthEnd(length) + 4) return
    this.#headBytes = 0
    this.#mask = head.readInt32LE(lengthEnd(length))
    if (length <= SHORT_LENGTH_MAX) this.#leftBytes = length
    else if (length === 126) this.#leftBytes = head.readUInt16BE(2)
    else if (head.readUInt32BE(2) === 0) this.#leftBytes = head.readUInt32BE(6)
    else this.closeCode = CloseCode.TOO_BIG
    const first = head.readUInt8(0)
    if (first >= (FIN | Opcode.CLOSE)) this.#control = Buffer.alloc(length)
    else {
      if (!this.#isInMessage) this.#isText = (first & ~FIN) === Opcode.TEXT
      this.#isInMessage = first < FIN
    }
  }

  #closeCodeOf(first: number, second: number): number | undefined {
    if (second < MASKED) return CloseCode.PROTOCOL_ERROR
    // Keep the reserved bits, so that a frame with one of them has an unknown opcode.
    const opcode = first & ~FIN
    if (opcode === Opcode.TEXT && !this.#utf8) return CloseCode.UNSUPPORTED
    const isValid =
      opcode >= Opcode.CLOSE && opcode <= Opcode.PONG
        ? first >= FIN && second - MASKED <= SHORT_LENGTH_MAX
        : opcode <= Opcode.BINARY && this.#isInMessage === (opcode === Opcode.CONTINUATION)
    return isValid ? undefined : CloseCode.PROTOCOL_ERROR
  }

  #unmask(chunk: Buffer, from: number, target: Buffer, targetAt: number): void {
    const bytes = Math.min(this.#leftBytes, chunk.length - from)
    let mask = this.#mask
    for (let index = 0; index < bytes; index++) {
      target[targetAt + index] = (chunk[from + index] as number) ^ mask
      mask = (mask >>> 8) | (mask << 24)
    }
    this.#mask = mask
    this.#leftBytes -= bytes
  }

  /** Returns the position at which the valid UTF-8 in a text frame's payload ends. */
  #textEnd(data: Buffer, from: number, end: number): number {
    const validEnd = this.#utf8?.validEnd(data, from, end) ?? from
    if (validEnd < end) this.closeCode = CloseCode.NOT_UTF8
    return validEnd
  }

  #endFrame(): void {
    const control = this.#control
    this.#control = undefined
    if (!control) {
      if (this.#isText && !this.#isInMessage && this.#utf8?.isInCharacter)
        this.closeCode ??= CloseCode.NOT_UTF8
    } else if (this.#head[0] === (FIN | Opcode.PING)) this.ping = control
    else if (this.#head[0] === (FIN | Opcode.CLOSE)) {
      this.closeCode = closeCodeOfPayload(control)
      if (this.closeCode === CloseCode.NORMAL) this.close = control
    }
  }
}

/** Validates a close frame by RFC 6455 §7.4, with IANA's added codes up to 1014. 1004 to 1006 are never sent. */
function closeCodeOfPayload(payload: Buffer): number {
  if (payload.length === 0) return CloseCode.NORMAL
  const code = payload.length > 1 ? payload.readUInt16BE() : 0
  const isKnown = (code >= 1000 && code <= 1003) || (code >= 1007 && code <= 1014)
  if (!isKnown && (code < 3000 || code > 4999)) return CloseCode.PROTOCOL_ERROR
  return isUtf8(payload.subarray(2)) ? CloseCode.NORMAL : CloseCode.NOT_UTF8
}
