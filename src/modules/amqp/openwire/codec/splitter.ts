import { byteAt, int32At } from '../../../../protocol/bytes/big-endian.ts'
import { FrameSplitter } from '../../../../protocol/bytes/frame-splitter.ts'
import { malformed, Reader } from './reader.ts'
import { isMessage } from './type-codes.ts'

const LOGIN_BYTES_MAX = 16 * 1024
/** Of all other commands, and of a message without its body. */
const COMMAND_BYTES_MAX = 128 * 1024

/**
 * Of a message that is too large, it returns only the start. So the send can be refused: after a lost connection, a
 * client with failover would repeat it for ever.
 */
export class Splitter extends FrameSplitter {
  /** At the type of the present frame. */
  readonly reader: Reader = new Reader()
  /** 0 before the login. */
  bodyBytesMax = 0
  /** What the present frame lacks. */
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
    const bytesMax = this.bodyBytesMax > 0 ? COMMAND_BYTES_MAX : LOGIN_BYTES_MAX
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
