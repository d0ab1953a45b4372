import { int32At, int64At } from '../../protocol/bytes/big-endian.ts'
import { REPORT_BYTES } from './ha-frame.ts'
import { FIRST_MESSAGE_BYTES_MAX, HANDSHAKE_MAGIC } from './handshake.ts'

const SIZE_BYTES = 4

/** Callbacks for the data that a slave sends to its master. */
export interface SlaveEvents {
  /** Called with a TernMQ slave's message. After the handshake, each follows its negated size, sent like an offset. */
  message(content: Buffer): void
  /** Called with the slave's latest reported log offset. Earlier reports may be skipped. */
  report(offset: number): void
  /** Called if the peer is not a slave or exceeds a size limit. Nothing more is read. */
  stranger(): void
}

/**
 * Parses a slave's byte stream, which arrives in chunks of any size. Anyone can connect, so the reader buffers only as
 * many bytes as the slave may send at that stage.
 */
export class SlaveReader {
  /** Maximum size of a message. It grows when the slave is authenticated. */
  messageBytesMax = FIRST_MESSAGE_BYTES_MAX
  readonly #events: SlaveEvents
  #expectedPart: 'start' | 'size' | 'message' | 'reports' | 'nothing' = 'start'
  /** The buffer for the part of the stream that is being read. `#filledBytes` counts the bytes that have arrived. */
  #partBuffer = Buffer.alloc(HANDSHAKE_MAGIC.length)
  #filledBytes = 0
  #isRocketmq = false
  #hasBegun = false

  constructor(events: SlaveEvents) {
    this.#events = events
  }

  /** Whether the slave uses RocketMQ's replication protocol, which cannot verify the slave's log. */
  get isRocketmq(): boolean {
    return this.#isRocketmq
  }

  /** Switches from reading handshake messages to reading offset reports. */
  beginReports(): void {
    this.#hasBegun = true
    this.#expect('reports', REPORT_BYTES)
  }

  /** Stops reading when the connection ends. Bytes that have already arrived are ignored. */
  stop(): void {
    this.#expectedPart = 'nothing'
  }

  consume(chunk: Buffer): void {
    let at = 0
    while (at < chunk.length && this.#expectedPart !== 'nothing') {
      if (this.#expectedPart === 'reports' && this.#filledBytes === 0) at = lastReportAt(chunk, at)
      const copied = chunk.copy(this.#partBuffer, this.#filledBytes, at)
      at += copied
      this.#filledBytes += copied
      if (this.#expectedPart === 'start' && !isSlaveStart(this.#partBuffer, chunk[at])) this.#refuse()
      else if (this.#filledBytes === this.#partBuffer.length) this.#onPartComplete()
    }
  }

  #onPartComplete(): void {
    const content = this.#partBuffer
    if (this.#expectedPart === 'reports') {
      this.#filledBytes = 0
      const offset = int64At(content, 0)
      if (offset < 0 && !this.#isRocketmq) this.#expectMessage(-offset)
      else this.#events.report(offset)
    } else if (this.#expectedPart === 'message') {
      if (this.#hasBegun) this.beginReports()
      else this.#expect('size', SIZE_BYTES)
      this.#events.message(content)
    } else if (this.#expectedPart === 'size') this.#expectMessage(int32At(content, 0))
    else if (content.equals(HANDSHAKE_MAGIC)) this.#expect('size', SIZE_BYTES)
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
    this.#expectedPart = part
    this.#partBuffer = Buffer.allocUnsafeSlow(bytes)
    this.#filledBytes = 0
  }

  #refuse(): void {
    this.stop()
    this.#events.stranger()
  }
}

/** Returns the position of the last of several consecutive reports, because only the last one matters. */
function lastReportAt(chunk: Buffer, from: number): number {
  let at = from
  while (at + 2 * REPORT_BYTES <= chunk.length && chunk[at] === 0 && chunk[at + REPORT_BYTES] === 0)
    at += REPORT_BYTES
  return at
}

/**
 * Whether these can be a slave's first bytes: the handshake magic, or offsets, whose first byte is 0. `next` is checked
 * too, because a client's request begins with its length, which looks like one offset.
 */
function isSlaveStart(bytes: Buffer, next = 0): boolean {
  return (bytes[0] === 0 && next === 0) || bytes[0] === HANDSHAKE_MAGIC[0]
}
