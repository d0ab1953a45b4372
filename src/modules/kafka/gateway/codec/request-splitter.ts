import { MqError } from '../../../../base/errors.ts'
import { int32At } from '../../../../protocol/bytes/big-endian.ts'
import { FrameSplitter } from '../../../../protocol/bytes/frame-splitter.ts'
import {
  beginsProduce,
  hasTooManyBatches,
  type PartParser,
  type ProducePart,
  produceParts,
  START_BYTES,
} from './produce-parts.ts'

/** Maximum size of a buffered request, as for RocketMQ frames. A larger Produce is streamed in parts. */
export const REQUEST_BYTES_MAX = 16 * 1024 * 1024

/** Smallest request header: API key, version, correlation id, and the length of the client id. */
const HEADER_BYTES_MIN = 10

/** Smallest headerless SASL frame: a PLAIN message with one character each for user and password. */
const BARE_BYTES_MIN = 4

/** Splits a connection's bytes into Kafka requests. After `next`, one lies in `[at, end)`, without its size. */
export class RequestSplitter extends FrameSplitter {
  at = 0
  end = 0
  /** Set, instead of `at` and `end`, when `next` has found a part of a streamed request. */
  part: ProducePart | undefined
  /** The size limit of the next request. A limit below the default also turns off streaming of Produce requests. */
  bytesMax: number = REQUEST_BYTES_MAX
  /** Set during a SASL exchange with headerless frames. It receives those frames instead of the dispatcher. */
  onBareFrame: ((message: Buffer) => void) | undefined
  #partParser: PartParser | undefined
  /** The byte count that the streaming parser is waiting for. */
  #awaitedBytes: number | undefined

  /** Bytes of an incomplete request. At least 1 while a streamed request waits, even if nothing is buffered. */
  override get restBytes(): number {
    return Math.max(super.restBytes, this.#awaitedBytes === undefined ? 0 : 1)
  }

  override next(): boolean {
    this.part = undefined
    if (!this.#partParser && !super.next()) return false
    if (!this.#partParser && this.#allowsParts && hasTooManyBatches(this.buffer, this.at - 4, this.end))
      this.#readAgainInParts(this.buffer.subarray(this.at - 4, this.end))
    return !this.#partParser || this.#nextPart(this.#partParser)
  }

  protected override frameBytesAt(source: Buffer, at: number): number {
    const size = int32At(source, at)
    if (size >= (this.onBareFrame ? BARE_BYTES_MIN : HEADER_BYTES_MIN) && size <= this.bytesMax)
      return 4 + size
    if (size <= this.bytesMax || !this.#allowsParts || !beginsProduce(source, at))
      throw new MqError('badFrame', this.#problemOf(source.toString('latin1', at, at + 4), size))
    this.#partParser = produceParts(size, source.readInt16BE(at + 6), REQUEST_BYTES_MAX)
    return START_BYTES
  }

  protected override emit(buffer: Buffer, at: number, frameBytes: number): void {
    this.buffer = buffer
    this.at = this.#partParser ? at : at + 4
    this.end = at + frameBytes
  }

  get #allowsParts(): boolean {
    return this.bytesMax === REQUEST_BYTES_MAX && !this.onBareFrame
  }

  #readAgainInParts(frame: Buffer): void {
    const rest = Buffer.concat([frame.subarray(START_BYTES), this.unread()])
    this.#partParser = produceParts(frame.length - 4, frame.readInt16BE(6), REQUEST_BYTES_MAX)
    this.clear()
    this.push(rest)
  }

  #nextPart(reading: PartParser): boolean {
    while (this.#hasAwaitedBytes()) {
      const step = reading.next(this.buffer.subarray(this.at, this.end))
      if (step.done) break
      if (typeof step.value === 'number') this.#awaitedBytes = step.value
      else {
        this.#awaitedBytes = undefined
        this.part = step.value
        if (step.value.kind === 'end') this.#partParser = undefined
        return true
      }
    }
    return false
  }

  #hasAwaitedBytes(): boolean {
    if (this.#awaitedBytes === undefined) return true
    if (this.#awaitedBytes >= 0) return this.nextOfSize(this.#awaitedBytes)
    this.#awaitedBytes = -this.skip(-this.#awaitedBytes)
    return this.#awaitedBytes === 0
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
