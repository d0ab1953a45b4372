import { byteAt, int32At } from '../../../../protocol/bytes/big-endian.ts'
import { FrameSplitter } from '../../../../protocol/bytes/frame-splitter.ts'
import { malformed, Reader } from './reader.ts'
import { isMessage } from './type-codes.ts'

const LOGIN_BYTES_MAX = 16 * 1024
/** The size limit of a command, not counting a message's body. */
const COMMAND_BYTES_MAX = 128 * 1024

/**
 * Splits input into OpenWire frames. It truncates an oversized message, so that the send can be refused. If the
 * connection were closed instead, a client with failover would repeat the send forever.
 */
export class Splitter extends FrameSplitter {
  /** A reader for the current frame, positioned at its type byte. */
  readonly reader: Reader = new Reader()
  /** The size limit of a message body. 0 before the login. */
  bodyBytesMax = 0
  /** The room that a login needs for a token. */
  tokenBytes = 0
  /** How many bytes were cut from the current frame, because it is too large. */
  cutBytes = 0

  override next(): boolean {
    if (this.cutBytes > 0) this.cutBytes = this.skip(this.cutBytes)
    if (this.cutBytes === 0 && super.next()) return true
    this.reader.set(this.buffer, 0, 0)
    return false
  }

  protected override get prefixBytes(): number {
    return 5
  }

  protected frameBytesAt(source: Buffer, at: number): number {
    const bytes = int32At(source, at)
    const bytesMax = this.bodyBytesMax > 0 ? COMMAND_BYTES_MAX : LOGIN_BYTES_MAX + this.tokenBytes
    if (bytes > 0 && bytes <= bytesMax) return 4 + bytes
    if (bytes <= 0 || this.bodyBytesMax === 0 || !isMessage(byteAt(source, at + 4)))
      throw malformed(`its size must be 1 to ${bytesMax} bytes, got ${bytes}`)
    return bytes > this.bodyBytesMax + bytesMax ? LOGIN_BYTES_MAX : 4 + bytes
  }

  protected emit(buffer: Buffer, at: number, frameBytes: number): void {
    this.buffer = buffer
    this.cutBytes = 4 + int32At(buffer, at) - frameBytes
    this.reader.set(buffer, at + 4, at + frameBytes)
  }
}
