import { int32At, int64At } from '../../protocol/bytes/big-endian.ts'
import { REPORT_BYTES } from './ha-frame.ts'
import { FIRST_MESSAGE_BYTES_MAX, HANDSHAKE } from './handshake.ts'

const SIZE_BYTES = 4

/** What a slave sends. */
export interface SlaveEvents {
  /** A message of a TernMQ slave. After `beginReports`, a report of its negated size precedes it. */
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
  #hasBegun = false

  constructor(events: SlaveEvents) {
    this.#events = events
  }

  /** Whether the slave follows RocketMQ's protocol, without a check of its log. */
  get isRocketmq(): boolean {
    return this.#isRocketmq
  }

  /** From now on, the slave sends reports. */
  beginReports(): void {
    this.#hasBegun = true
    this.#expect('reports', REPORT_BYTES)
  }

  /** Called when the connection ends. What has arrived already is ignored. */
  stop(): void {
    this.#part = 'nothing'
  }

  take(chunk: Buffer): void {
    let at = 0
    while (at < chunk.length && this.#part !== 'nothing') {
      if (this.#part === 'reports' && this.#filled === 0) at = lastReportAt(chunk, at)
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
      const offset = int64At(content, 0)
      if (offset < 0 && !this.#isRocketmq) this.#expectMessage(-offset)
      else this.#events.report(offset)
    } else if (this.#part === 'message') {
      if (this.#hasBegun) this.beginReports()
      else this.#expect('size', SIZE_BYTES)
      this.#events.message(content)
    } else if (this.#part === 'size') this.#expectMessage(int32At(content, 0))
    else if (content.equals(HANDSHAKE)) this.#expect('size', SIZE_BYTES)
    else if (content[0] === 0) {
      this.#isRocketmq = true
      this.beginReports()
      this.#events.report(int64At(content, 0))
    } else this.#refuse()
  }

  #expectMessage(bytes: number): void {
    if (bytes <= 0 || bytes > this.messageBytesMax) this.#refuse()
    else this.#expect('message', bytes)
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

/** Skips reports that another complete one follows. */
function lastReportAt(chunk: Buffer, from: number): number {
  let at = from
  while (at + 2 * REPORT_BYTES <= chunk.length && chunk[at] === 0 && chunk[at + REPORT_BYTES] === 0)
    at += REPORT_BYTES
  return at
}

/**
 * Whether a slave can begin so: with the handshake, or with offsets, whose first byte is 0. A request of
 * a client begins with its length, which looks like one offset.
 */
function isStart(bytes: Buffer, next = 0): boolean {
  return (bytes[0] === 0 && next === 0) || bytes[0] === HANDSHAKE[0]
}
