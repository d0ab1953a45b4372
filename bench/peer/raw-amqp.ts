import { NEW_BUFFERS } from '#ternmq/base/buffers.ts'
import { FrameReader, METHOD_FRAME } from '#ternmq/gateways/amqp/codec/frames.ts'
import {
  type Fields,
  type Method,
  type MethodName,
  methodFrame,
  readMethod,
} from '#ternmq/gateways/amqp/codec/methods.ts'
import { openingFrames } from '#ternmq/gateways/amqp/test-kit/test-client.ts'
import { RawSocket } from './raw-socket.ts'

/** An AMQP 0-9-1 connection with an open channel 1. It counts replies and deliveries, and keeps no message. */
export class RawAmqp extends RawSocket {
  deliveredCount = 0
  returnedCount = 0
  /** The reason of `connection.blocked`, while it lasts. */
  blocked: string | undefined
  #askedCount = 0
  #repliedCount = 0
  readonly #frames = new FrameReader(NEW_BUFFERS)

  static async open(port: number): Promise<RawAmqp> {
    return new RawAmqp(port).logIn()
  }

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

  /** Writes all frames at once, and waits for their replies. */
  ask(frames: readonly Buffer[], replyCount = frames.length): Promise<void> {
    this.#askedCount += replyCount
    const count = this.#askedCount
    this.write(Buffer.concat(frames))
    return this.until(() => this.#repliedCount >= count)
  }

  protected read(chunk: Buffer): void {
    const frames = this.#frames
    for (frames.push(chunk); frames.next(); )
      if (frames.type === METHOD_FRAME) this.#take(readMethod(frames.payload))
  }

  #take(method: Method): void {
    if (method.name === 'basic.deliver') this.deliveredCount++
    else if (method.name === 'basic.return') this.returnedCount++
    else if (method.name === 'connection.blocked') this.blocked = method.reason
    else if (method.name === 'connection.unblocked') this.blocked = undefined
    else if (method.name === 'basic.nack') this.refuse('basic.nack')
    else if ('replyCode' in method) this.refuse(`${method.replyCode} ${method.replyText}`)
    else if (method.name.endsWith('-ok')) this.#repliedCount++
  }
}
