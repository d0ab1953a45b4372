import { int32At, int64At } from '../../protocol/bytes/big-endian.ts'
import { REPORT_BYTES } from './ha-frame.ts'
import { FIRST_MESSAGE_BYTES_MAX, HANDSHAKE } from './handshake.ts'

const SIZE_BYTES = 4

/** What a slave sends. */
export interface SlaveEvents {
  /** A message of a TernMQ slave. It is followed by other messages until `beginReports`. */
  message(content: Buffer): void
  /** The log offset that the slave has reported last. Earlier reports do not matter any more. */
  report(offset: number): void
  /** The other side is no slave, or sends more than it may. Nothing is read any more. */
  stranger(): void
}

/**
 * Splits the bytes of a slave, which arrive in pieces of any size. Anyone can connect, so it keeps
 * only as many bytes as the slave may send at that time.
 */
export class SlaveReader {
  /** Maximum size of a message. It grows when the slave is authenticated. */
  messageBytesMax = FIRST_MESSAGE_BYTES_MAX
  readonly #events: SlaveEvents
  #part: 'start' | 'size' | 'message' | 'reports' | 'nothing' = 'start'
  /** The part that is being read, and the number of its bytes that have arrived. */
  #target = Buffer.alloc(HANDSHAKE.length)
  #filled = 0
  #isRocketmq = false

  constructor(events: SlaveEvents) {
    this.#events = events
  }

  /** Whether the slave follows RocketMQ's protocol, without a check of its log. */
  get isRocketmq(): boolean {
    return this.#isRocketmq
  }

  /** From now on, the slave sends reports. */
  beginReports(): void {
    this.#expect('reports', REPORT_BYTES)
  }

  /** Called when the connection ends. What has arrived already is ignored. */
  stop(): void {
    this.#part = 'nothing'
  }

  take(chunk: Buffer): void {
    let at = 0
    while (at < chunk.length && this.#part !== 'nothing') {
      // skip all reports except the last complete one
      const whole = this.#part === 'reports' && this.#filled === 0 ? chunk.length - at : 0
      if (whole > REPORT_BYTES) at += (Math.floor(whole / REPORT_BYTES) - 1) * REPORT_BYTES
      const copied = chunk.copy(this.#target, this.#filled, at)
      at += copied
      this.#filled += copied
      if (this.#part === 'start' && !isStart(this.#target, chunk[at])) this.#refuse()
      else if (this.#filled === this.#target.length) this.#complete()
    }
  }

  #complete(): void {
    const content = this.#target
    if (this.#part === 'reports') {
      this.#filled = 0
      this.#events.report(int64At(content, 0))
    } else if (this.#part === 'message') {
      this.#expect('size', SIZE_BYTES)
      this.#events.message(content)
    } else if (this.#part === 'size') {
      const bytes = int32At(content, 0)
      if (bytes <= 0 || bytes > this.messageBytesMax) this.#refuse()
      else this.#expect('message', bytes)
    } else if (content.equals(HANDSHAKE)) this.#expect('size', SIZE_BYTES)
    else if (content[0] === 0) {
      this.#isRocketmq = true
      this.beginReports()
      this.#events.report(int64At(content, 0))
    } else this.#refuse()
  }

  #expect(part: 'size' | 'message' | 'reports', bytes: number): void {
    this.#part = part
    this.#target = Buffer.allocUnsafeSlow(bytes)
    this.#filled = 0
  }

  #refuse(): void {
    this.stop()
    this.#events.stranger()
  }
}

/**
 * Whether a slave can begin so: with the handshake, or with offsets, whose first byte is 0. A request of
 * a client begins with its length, which looks like one offset.
 */
function isStart(bytes: Buffer, next = 0): boolean {
  return (bytes[0] === 0 && next === 0) || bytes[0] === HANDSHAKE[0]
}
