import { NEW_BUFFERS } from '#ternmq/base/buffers.ts'
import { FrameReader, METHOD_FRAME } from '#ternmq/modules/amqp/amqp091/codec/frames.ts'
import {
  type Fields,
  type Method,
  type MethodName,
  methodFrame,
  readMethod,
} from '#ternmq/modules/amqp/amqp091/codec/methods.ts'
import { openingFrames } from '#ternmq/modules/amqp/amqp091/test-kit/test-client.ts'
import { RawSocket } from './raw-socket.ts'

/** An AMQP 0-9-1 connection with an open channel 1. It counts replies and deliveries, and keeps no message. */
export class RawAmqp extends RawSocket {
  /** The messages in the queue of the last `queue.declare`. */
  messageCount = 0
  #publishedCount = 0
  readonly #unconfirmed = new Set<number>()
  readonly #frames = new FrameReader(NEW_BUFFERS)

  async logIn(): Promise<this> {
    // connection.open and channel.open have replies
    await this.ask(openingFrames(), 2)
    return this
  }

  send<Name extends MethodName>(name: Name, fields?: Partial<Fields<Name>>, channel = 1): void {
    this.write(methodFrame(channel, name, fields))
  }

  call<Name extends MethodName>(name: Name, fields?: Partial<Fields<Name>>, channel = 1): Promise<void> {
    return this.ask([methodFrame(channel, name, fields)])
  }

  /** Publishes on channel 1, and waits for the confirms. */
  async publish(messages: readonly Buffer[]): Promise<void> {
    if (this.#publishedCount === 0) await this.call('confirm.select')
    for (const _ of messages) this.#unconfirmed.add(++this.#publishedCount)
    this.write(Buffer.concat(messages))
    await this.until(() => this.#unconfirmed.size === 0)
  }

  protected read(chunk: Buffer): void {
    const frames = this.#frames
    for (frames.push(chunk); frames.next(); )
      if (frames.type === METHOD_FRAME) this.#take(readMethod(frames.payload))
  }

  #take(method: Method): void {
    if (method.name === 'queue.declare-ok') this.messageCount = method.messageCount
    if (method.name === 'basic.ack') this.#confirm(method.deliveryTag, method.multiple)
    if (method.name === 'basic.deliver') this.deliveredCount++
    else if (method.name === 'basic.nack') this.refuse('basic.nack')
    else if ('replyCode' in method && method.name !== 'basic.return')
      this.refuse(`${method.replyCode} ${method.replyText}`)
    else if (method.name.endsWith('-ok')) this.repliedCount++
  }

  #confirm(tag: number, isMultiple: boolean): void {
    this.#unconfirmed.delete(tag)
    if (!isMultiple) return
    for (const each of this.#unconfirmed) {
      if (each > tag) return
      this.#unconfirmed.delete(each)
    }
  }
}
