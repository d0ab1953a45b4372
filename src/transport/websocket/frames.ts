// Frames of RFC 6455 §5.2:
//
//     fin:1 reserved:3 opcode:4  masked:1 length:7    126: a uint16 follows; 127: a uint64
//     mask:uint32                                     only from clients
//     payload

export const Opcode = { CONTINUATION: 0, TEXT: 1, BINARY: 2, CLOSE: 8, PING: 9, PONG: 10 } as const

/** RFC 6455 §7.4.1 */
export const CloseCode = { NORMAL: 1000, PROTOCOL_ERROR: 1002, UNSUPPORTED: 1003, TOO_BIG: 1009 } as const

const FIN = 0x80
const MASKED = 0x80
const SHORT_MAX = 125
const HEAD_BYTES_MAX = 14

/** Returns the head of a server's frame with this many bytes, followed by a copy of `payload` if that is given. */
export function frameOf(opcode: number, bytes: number, payload?: Buffer): Buffer {
  const length = bytes > 0xffff ? 127 : Math.min(bytes, 126)
  const payloadAt = lengthEnd(length)
  // a head that waits for a slow client must not keep a slab of the Node.js pool
  const frame = payload ? Buffer.allocUnsafe(payloadAt + bytes) : Buffer.alloc(payloadAt)
  frame[0] = FIN | opcode
  frame[1] = length
  if (length === 126) frame.writeUInt16BE(bytes, 2)
  if (length === 127) frame.writeBigUInt64BE(BigInt(bytes), 2)
  payload?.copy(frame, payloadAt)
  return frame
}

export function lengthEnd(length: number): number {
  if (length <= SHORT_MAX) return 2
  return length === 126 ? 4 : 10
}

/** Turns the frames of a client into a byte stream. It keeps no data, however large a frame is. */
export class FrameReader {
  /** The payload of the latest ping. The caller resets it. */
  ping: Buffer | undefined
  /** Set after a close frame or an invalid frame. Nothing is read from then on. */
  closeCode: number | undefined
  readonly #acceptsText: boolean
  readonly #head = Buffer.alloc(HEAD_BYTES_MAX)
  #headBytes = 0
  #leftBytes = 0
  /** Rotated so that its lowest byte applies to the next one. */
  #mask = 0
  #isInMessage = false
  /** The payload of the present ping or pong. */
  #control: Buffer | undefined

  constructor(acceptsText: boolean) {
    this.#acceptsText = acceptsText
  }

  /** Moves the data of the frames to the start of the chunk, and returns its length. */
  read(chunk: Buffer, from: number): number {
    let dataBytes = 0
    for (let at = from; at < chunk.length && this.closeCode === undefined; ) {
      const bytes = Math.min(this.#leftBytes, chunk.length - at)
      const control = this.#control
      if (bytes === 0) this.#addToHead(chunk[at++] as number)
      else if (control) this.#unmask(chunk, at, control, control.length - this.#leftBytes)
      else {
        this.#unmask(chunk, at, chunk, dataBytes)
        dataBytes += bytes
      }
      at += bytes
      if (this.#control && this.#leftBytes === 0) this.#endControl()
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
    if (length <= SHORT_MAX) this.#leftBytes = length
    else if (length === 126) this.#leftBytes = head.readUInt16BE(2)
    else if (head.readUInt32BE(2) === 0) this.#leftBytes = head.readUInt32BE(6)
    else this.closeCode = CloseCode.TOO_BIG
    if (head.readUInt8(0) >= (FIN | Opcode.PING)) this.#control = Buffer.alloc(length)
    else this.#isInMessage = head.readUInt8(0) < FIN
  }

  #closeCodeOf(first: number, second: number): number | undefined {
    if (second < MASKED) return CloseCode.PROTOCOL_ERROR
    if (first === (FIN | Opcode.CLOSE)) return CloseCode.NORMAL
    // with a reserved bit, it is no known opcode
    const opcode = first & ~FIN
    if (opcode === Opcode.TEXT && !this.#acceptsText) return CloseCode.UNSUPPORTED
    const isValid =
      opcode === Opcode.PING || opcode === Opcode.PONG
        ? first >= FIN && second - MASKED <= SHORT_MAX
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

  #endControl(): void {
    if (this.#head[0] === (FIN | Opcode.PING)) this.ping = this.#control
    this.#control = undefined
  }
}
