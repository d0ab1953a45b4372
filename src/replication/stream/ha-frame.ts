import { int32At, int64At, putInt32, putInt64 } from '../../protocol/bytes/big-endian.ts'

/** Size of a frame header from the master: an offset and the number of bytes that follow. */
export const FRAME_HEAD_BYTES = 12

/** Size of a report from the slave: the offset up to which it has the log. */
export const REPORT_BYTES = 8

/** A master or slave sends a heartbeat after this long without sending anything. */
export const HEARTBEAT_MS = 5000

/** A connection on which nothing arrives for this long is closed. */
export const SILENCE_MS_MAX = 20_000

/** Maximum size of a control frame. Tables of very many queues are large. */
const CONTROL_BYTES_MAX = 512 * 1024 * 1024

/** Maximum size of the first control frame. With it, the master proves that it knows `haSecret`. */
const FIRST_CONTROL_BYTES_MAX = 64 * 1024

/** Writes a frame header. The offset of a control frame is its negated `ControlKind`. */
export function putFrameHead(target: Buffer, at: number, offset: number, bytes: number): void {
  putInt64(target, at, offset)
  putInt32(target, at + 8, bytes)
}

/** Encodes a slave's report of the offset up to which it has the log. */
export function encodeReport(offset: number): Buffer {
  const report = Buffer.alloc(REPORT_BYTES)
  putInt64(report, 0, offset)
  return report
}

/** Receives the parts of the master's stream. */
export interface FrameEvents {
  /** Called with the next log bytes, which are valid only during the call. A frame can arrive in several pieces. */
  log(offset: number, bytes: Buffer): void
  /** A frame without bytes: the master has nothing new, and continues at `offset`. */
  heartbeat(offset: number): void
  /** All bytes of a frame have arrived. */
  frameEnd(): void
  /** Called with a control frame, which only TernMQ masters send. The content stays valid after the call. */
  control(kind: number, content: Buffer): void
}

/** Splits the master's stream, which arrives in pieces of any size, into frames. */
export class HaFrameReader {
  /** An event handler sets this to make `consume` stop after the current frame. */
  isHeld = false
  readonly #events: FrameEvents
  readonly #head = Buffer.alloc(FRAME_HEAD_BYTES)
  #headBytes = 0
  #offset = 0
  #remainingBytes = 0
  #control: Buffer | undefined
  #controlBytesMax = FIRST_CONTROL_BYTES_MAX

  constructor(events: FrameEvents) {
    this.#events = events
  }

  /**
   * Parses a chunk. Returns the number of bytes read: all of them, unless the reader is paused.
   * @throws RangeError when the stream is invalid, and what the event handlers throw
   */
  consume(chunk: Buffer): number {
    let at = 0
    while (at < chunk.length && !this.isHeld) {
      if (this.#remainingBytes > 0) {
        const end = Math.min(chunk.length, at + this.#remainingBytes)
        this.#consumeBody(chunk.subarray(at, end))
        at = end
        continue
      }
      const count = chunk.copy(this.#head, this.#headBytes, at)
      at += count
      this.#headBytes += count
      if (this.#headBytes === FRAME_HEAD_BYTES) this.#beginFrame()
    }
    return at
  }

  #beginFrame(): void {
    this.#headBytes = 0
    this.#offset = int64At(this.#head, 0)
    const bytes = int32At(this.#head, 8)
    const isControl = this.#offset < 0
    if (bytes < 0 || (isControl && bytes > this.#controlBytesMax))
      throw new RangeError(`the master sent a frame of ${bytes} bytes`)
    this.#remainingBytes = bytes
    if (isControl) this.#control = Buffer.alloc(bytes)
    if (bytes > 0) return
    if (isControl) this.#endControl()
    else this.#events.heartbeat(this.#offset)
  }

  #consumeBody(bytes: Buffer): void {
    const control = this.#control
    const offset = this.#offset
    this.#remainingBytes -= bytes.length
    if (control) bytes.copy(control, control.length - this.#remainingBytes - bytes.length)
    else {
      this.#offset += bytes.length
      this.#events.log(offset, bytes)
    }
    if (this.#remainingBytes > 0) return
    if (control) this.#endControl()
    else this.#events.frameEnd()
  }

  #endControl(): void {
    const content = this.#control as Buffer
    this.#control = undefined
    this.#events.control(-this.#offset, content)
    this.#controlBytesMax = CONTROL_BYTES_MAX
  }
}
