import { NO_KEYS, QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { DecodedTextCache } from '../../../../protocol/bytes/repeated-text.ts'
import type { ContentMemory } from '../../connections/content-memory.ts'
import { invalidRequest } from '../../model/types/vhost-error.ts'
import type { Publication } from '../channel/transaction.ts'
import { AmqpError } from '../codec/amqp-error.ts'
import { BODY_FRAME, HEADER_FRAME, METHOD_FRAME, readBodySize } from '../codec/frames.ts'
import type { WireReader } from '../codec/wire-reader.ts'
import { copyBytes, SHORTSTR_BYTES_MAX } from '../codec/wire-writer.ts'

const NO_BYTES: Buffer = Buffer.alloc(0)

/** A channel reuses its buffer for message properties up to this size. */
const KEPT_HEAD_BYTES_MAX = 2048

/** A body's buffer is at most this many times as large as the bytes received so far. */
const BODY_GROWTH_FACTOR = 32

/** Joins the frames of the messages of one channel. A body that has one frame is not copied. */
export class IncomingMessage implements Publication {
  readonly message = new QueueMessage()
  isMandatory = false
  expectedFrame = METHOD_FRAME
  readonly #memory: ContentMemory
  readonly #texts = new DecodedTextCache()
  #head = NO_BYTES
  #body = NO_BYTES
  #bodyBytes = 0
  #receivedBytes = 0

  constructor(memory: ContentMemory) {
    this.#memory = memory
  }

  /** Reads the fields of `basic.publish`. */
  begin(payload: WireReader): void {
    payload.short()
    this.message.exchange = payload.cachedShortstr(this.#texts, 0)
    const key = payload.cachedShortstr(this.#texts, 1)
    const bits = payload.octet()
    payload.expectEnd()
    if (bits & 2) throw new AmqpError('NOT_IMPLEMENTED', 'immediate=true')
    // Decoding turns each invalid UTF-8 byte into a 3-byte character, which can make the key too long.
    if (3 * key.length > SHORTSTR_BYTES_MAX && Buffer.byteLength(key) > SHORTSTR_BYTES_MAX)
      throw invalidRequest('the routing key is not UTF-8')
    this.message.key = key
    this.isMandatory = (bits & 1) === 1
    this.expectedFrame = HEADER_FRAME
  }

  /** Adds the content header frame. @returns whether the message is complete */
  addHeader(payload: WireReader, bodyBytesMax: number): boolean {
    const bodyBytes = readBodySize(payload)
    if (bodyBytes > bodyBytesMax)
      throw invalidRequest(
        `message size ${bodyBytes} is larger than configured max size ${bodyBytesMax} (maxMessageSize)`,
      )
    const { at, buffer, end } = payload
    if (end - at > this.#head.length) this.#head = this.#reallocate(this.#head, end - at + 32)
    copyBytes(buffer, at, end, this.#head, 0)
    this.message.setHead(this.#head, 0, end - at)
    this.#bodyBytes = bodyBytes
    this.#memory.expect(bodyBytes)
    this.expectedFrame = BODY_FRAME
    return bodyBytes === 0
  }

  /** Adds a body frame. @returns whether the message is complete; it is then valid until the next frame */
  addBody({ at, buffer, end }: WireReader): boolean {
    const before = this.#receivedBytes
    const bytes = before + end - at
    if (bytes > this.#bodyBytes)
      throw new AmqpError('FRAME_ERROR', 'content body frame exceeds remaining content size')
    if (end - at === this.#bodyBytes) this.message.setBody(buffer, at, end)
    else {
      if (bytes > this.#body.length)
        this.#body = this.#reallocate(
          this.#body,
          Math.min(this.#bodyBytes, BODY_GROWTH_FACTOR * bytes),
          before,
        )
      buffer.copy(this.#body, before, at, end)
      this.message.setBody(this.#body, 0, bytes)
    }
    this.#receivedBytes = bytes
    return bytes === this.#bodyBytes
  }

  /** Resets for the next message. @param isLast whether the channel has closed, so no buffer is kept */
  clear(isLast = false): void {
    if (isLast || this.#head.length > KEPT_HEAD_BYTES_MAX) this.#head = this.#reallocate(this.#head, 0)
    if (this.#body !== NO_BYTES) this.#body = this.#reallocate(this.#body, 0)
    this.message.setHead(NO_BYTES, 0, 0)
    this.message.setBody(NO_BYTES, 0, 0)
    this.message.moreKeys = NO_KEYS
    this.#memory.expect(0 - this.#bodyBytes)
    this.#bodyBytes = 0
    this.#receivedBytes = 0
    this.expectedFrame = METHOD_FRAME
  }

  #reallocate(old: Buffer, bytes: number, keptBytes = 0): Buffer {
    const buffer = bytes > 0 ? this.#memory.take(bytes) : NO_BYTES
    old.copy(buffer, 0, 0, keptBytes)
    if (old !== NO_BYTES) this.#memory.release(old)
    return buffer
  }
}
