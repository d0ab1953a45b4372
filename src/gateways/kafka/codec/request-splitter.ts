import { MqError } from '../../../base/errors.ts'
import { int32At } from '../../../protocol/bytes/big-endian.ts'
import { FrameSplitter } from '../../../protocol/bytes/frame-splitter.ts'

/** The same limit as for RocketMQ's frames. */
export const REQUEST_BYTES_MAX = 16 * 1024 * 1024

/** Key, version, correlation id, and the length of the client id. */
const HEADER_BYTES_MIN = 10

/** A message of PLAIN with one character each for user and password. */
const BARE_BYTES_MIN = 4

/** Finds Kafka's requests in the data of a connection. After `next`, one is between `at` and `end`, without its size. */
export class RequestSplitter extends FrameSplitter {
  at = 0
  end = 0
  /** Limit of the next request. */
  bytesMax: number = REQUEST_BYTES_MAX
  /** Set while the frames are messages of SASL, which have no header. It gets them instead of the dispatcher. */
  onBareFrame: ((message: Buffer) => void) | undefined

  protected override frameBytesAt(source: Buffer, at: number): number {
    const size = int32At(source, at)
    if (size >= (this.onBareFrame ? BARE_BYTES_MIN : HEADER_BYTES_MIN) && size <= this.bytesMax)
      return 4 + size
    throw new MqError('badFrame', this.#problemOf(source.toString('latin1', at, at + 4), size))
  }

  protected override emit(buffer: Buffer, at: number, frameBytes: number): void {
    this.buffer = buffer
    this.at = at + 4
    this.end = at + frameBytes
  }

  #problemOf(start: string, size: number): string {
    if (start.startsWith('\x16\x03'))
      return 'the client uses TLS, but this port has no certificate. Set tlsServerCertPath and tlsServerKeyPath, or turn TLS off in the client'
    if (/^[A-Z]{3}[A-Z ]$/.test(start)) return "the client uses HTTP, but this port has Kafka's protocol"
    if (size > this.bytesMax && size <= REQUEST_BYTES_MAX)
      return `the client has sent a request of ${size} bytes before its login. Give it a user and a password for SASL`
    return `a request must have ${HEADER_BYTES_MIN} to ${this.bytesMax} bytes, this one has ${size}`
  }
}
