import { MqError } from '../../../../base/errors.ts'
import { int32At } from '../../../../protocol/bytes/big-endian.ts'
import { FrameSplitter } from '../../../../protocol/bytes/frame-splitter.ts'
import {
  beginsProduce,
  isWideProduce,
  type PartReading,
  type ProducePart,
  produceParts,
  START_BYTES,
} from './produce-parts.ts'

/** The same limit as for RocketMQ's frames. A larger Produce is read in parts. */
export const REQUEST_BYTES_MAX = 16 * 1024 * 1024

/** Key, version, correlation id, and the length of the client id. */
const HEADER_BYTES_MIN = 10

/** A message of PLAIN with one character each for user and password. */
const BARE_BYTES_MIN = 4

/** Finds Kafka's requests in the data of a connection. After `next`, one is between `at` and `end`, without its size. */
export class RequestSplitter extends FrameSplitter {
  at = 0
  end = 0
  /** Set instead of them for a part of a large request. */
  part: ProducePart | undefined
  /** Limit of the next request. If it is lowered, it applies to Produce too. */
  bytesMax: number = REQUEST_BYTES_MAX
  /** Set while the frames are messages of SASL, which have no header. It gets them instead of the dispatcher. */
  onBareFrame: ((message: Buffer) => void) | undefined
  #reading: PartReading | undefined
  /** What `#reading` has asked for, and not got yet. */
  #wanted: number | undefined

  /** A large request that waits for its client is incomplete, even if nothing of it is stored. */
  override get restBytes(): number {
    return Math.max(super.restBytes, this.#wanted === undefined ? 0 : 1)
  }

  override next(): boolean {
    this.part = undefined
    if (!this.#reading && !super.next()) return false
    if (!this.#reading && this.#allowsParts && isWideProduce(this.buffer, this.at - 4, this.end))
      this.#readAgainInParts(this.buffer.subarray(this.at - 4, this.end))
    return !this.#reading || this.#nextPart(this.#reading)
  }

  protected override frameBytesAt(source: Buffer, at: number): number {
    const size = int32At(source, at)
    if (size >= (this.onBareFrame ? BARE_BYTES_MIN : HEADER_BYTES_MIN) && size <= this.bytesMax)
      return 4 + size
    if (size <= this.bytesMax || !this.#allowsParts || !beginsProduce(source, at))
      throw new MqError('badFrame', this.#problemOf(source.toString('latin1', at, at + 4), size))
    this.#reading = produceParts(size, source.readInt16BE(at + 6), REQUEST_BYTES_MAX)
    return START_BYTES
  }

  protected override emit(buffer: Buffer, at: number, frameBytes: number): void {
    this.buffer = buffer
    this.at = this.#reading ? at : at + 4
    this.end = at + frameBytes
  }

  get #allowsParts(): boolean {
    return this.bytesMax === REQUEST_BYTES_MAX && !this.onBareFrame
  }

  #readAgainInParts(frame: Buffer): void {
    const rest = Buffer.concat([frame.subarray(START_BYTES), this.unread()])
    this.#reading = produceParts(frame.length - 4, frame.readInt16BE(6), REQUEST_BYTES_MAX)
    this.clear()
    this.push(rest)
  }

  #nextPart(reading: PartReading): boolean {
    while (this.#hasWanted()) {
      const step = reading.next(this.buffer.subarray(this.at, this.end))
      if (step.done) break
      if (typeof step.value === 'number') this.#wanted = step.value
      else {
        this.#wanted = undefined
        this.part = step.value
        if (step.value.kind === 'end') this.#reading = undefined
        return true
      }
    }
    return false
  }

  #hasWanted(): boolean {
    if (this.#wanted === undefined) return true
    if (this.#wanted >= 0) return this.nextOfSize(this.#wanted)
    this.#wanted = -this.skip(-this.#wanted)
    return this.#wanted === 0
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
