import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { byteAt, putInt16, putInt32, putInt64 } from '../../../../protocol/bytes/big-endian.ts'
import {
  BASIC_CLASS,
  BODY_FRAME,
  EMPTY_FRAME_BYTES,
  FRAME_BYTES_MAX,
  FRAME_END,
  HEADER_FRAME,
  METHOD_FRAME,
  PAYLOAD_AT,
} from './frames.ts'
import { idOf } from './methods.ts'
import { SPARE_FLAGS } from './properties.ts'
import { copyBytes, putShortstr } from './wire-writer.ts'

const [DELIVER, ACK, NACK] = [idOf('basic.deliver'), idOf('basic.ack'), idOf('basic.nack')]

/** The offset of the properties in a header frame's payload: after class id, weight and body size. */
const HEAD_AT = 12

type Content = Pick<QueueMessage, 'head' | 'headAt' | 'headEnd' | 'body' | 'bodyAt' | 'bodyEnd'>

/** Where frames go, such as the `Output` of a connection. */
interface FrameTarget {
  buffer: Buffer
  at: number
  reserve(bytes: number): void
}

/** Writes a channel's delivery, content and confirm frames without allocating objects. */
export class MessageFrames {
  readonly #target: FrameTarget
  readonly #channel: number
  readonly #partBytesMax: number

  constructor(target: FrameTarget, channel: number, frameBytesMax: number) {
    this.#target = target
    this.#channel = channel
    this.#partBytesMax = frameBytesMax - EMPTY_FRAME_BYTES
  }

  deliver(consumerTag: string, tag: number, isRedelivered: boolean, { exchange, key }: QueueMessage): void {
    let at = this.#begin(METHOD_FRAME, 16 + 3 * (consumerTag.length + exchange.length + key.length))
    const { buffer } = this.#target
    putInt32(buffer, at, DELIVER)
    at = putShortstr(buffer, at + 4, consumerTag)
    putInt64(buffer, at, tag)
    buffer[at + 8] = isRedelivered ? 1 : 0
    this.#end(putShortstr(buffer, putShortstr(buffer, at + 9, exchange), key))
  }

  /** Writes `basic.ack` or `basic.nack`. */
  confirm(isAck: boolean, tag: number, isMultiple: boolean): void {
    const at = this.#begin(METHOD_FRAME, 13)
    const { buffer } = this.#target
    putInt32(buffer, at, isAck ? ACK : NACK)
    putInt64(buffer, at + 4, tag)
    buffer[at + 12] = isMultiple ? 1 : 0
    this.#end(at + 13)
  }

  content({ body, bodyAt, bodyEnd, head, headAt, headEnd }: Content): void {
    const at = this.#begin(HEADER_FRAME, HEAD_AT + headEnd - headAt)
    const { buffer } = this.#target
    putInt32(buffer, at, BASIC_CLASS << 16)
    putInt64(buffer, at + 4, bodyEnd - bodyAt)
    this.#endWith(at + HEAD_AT, head, headAt, headEnd)
    buffer[at + HEAD_AT + 1] = byteAt(head, headAt + 1) & ~SPARE_FLAGS
    for (let from = bodyAt; from < bodyEnd; from += this.#partBytesMax) {
      const end = Math.min(from + this.#partBytesMax, bodyEnd)
      this.#endWith(this.#begin(BODY_FRAME, end - from), body, from, end)
    }
  }

  /** Begins a frame. @returns the offset of its payload */
  #begin(type: number, payloadBytesMax: number): number {
    this.#target.reserve(EMPTY_FRAME_BYTES + payloadBytesMax)
    const { at, buffer } = this.#target
    buffer[at] = type
    putInt16(buffer, at + 1, this.#channel)
    return at + PAYLOAD_AT
  }

  #endWith(at: number, source: Buffer, from: number, end: number): void {
    copyBytes(source, from, end, this.#target.buffer, at)
    this.#end(at + end - from)
  }

  #end(payloadEnd: number): void {
    const target = this.#target
    putInt32(target.buffer, target.at + 3, payloadEnd - target.at - PAYLOAD_AT)
    target.buffer[payloadEnd] = FRAME_END
    target.at = payloadEnd + 1
  }
}

/** Encodes the header frame and the body frames of a message, for use in an AMQP client. */
export function contentFrames(
  channel: number,
  { body, head }: Pick<Content, 'head' | 'body'>,
  frameBytesMax = FRAME_BYTES_MAX,
): Buffer {
  const frameCount = 1 + Math.ceil(body.length / (frameBytesMax - EMPTY_FRAME_BYTES))
  const buffer = Buffer.allocUnsafe(frameCount * EMPTY_FRAME_BYTES + HEAD_AT + head.length + body.length)
  const frames = new MessageFrames({ buffer, at: 0, reserve: () => undefined }, channel, frameBytesMax)
  frames.content({ head, headAt: 0, headEnd: head.length, body, bodyAt: 0, bodyEnd: body.length })
  return buffer
}
