import { type CustomTransportStrategy, Server, type WritePacket } from '@nestjs/microservices'
import { isObservable, lastValueFrom, of } from 'rxjs'
import { messageOf } from '../base/errors.ts'
import type { Client } from '../client/client.ts'
import { type ConnectOptions, connect } from '../client/connect.ts'
import type { Consumer } from '../client/consumer/consumer.ts'
import type { ConsumerOptions } from '../client/consumer/consumer-options.ts'
import type { HandlerContext } from '../client/message/handler-context.ts'
import { Reject } from '../client/message/outcomes.ts'
import type { ReceivedMessage } from '../client/message/received-message.ts'
import { isRequest } from '../client/message/reply.ts'
import type { Producer } from '../client/producer/producer.ts'
import { RocketContext } from './rocket-context.ts'

/** Options of a server for Nest's microservices. */
export interface RocketServerOptions {
  /** The options for connecting to the cluster. */
  readonly connect: ConnectOptions
  /** Options of the consumer. It subscribes to the topics of all patterns. */
  readonly consumer: Omit<ConsumerOptions, 'topic' | 'filter' | 'manualAck'>
}

/**
 * Transport for Nest's microservices. The pattern of a handler is a topic. `@MessagePattern`
 * handles requests and sends replies, `@EventPattern` handles events. If a handler throws, an event
 * is retried, and a request gets the error as its reply.
 */
export class RocketServer extends Server implements CustomTransportStrategy {
  override readonly transportId = Symbol('ternmq')
  readonly #options: RocketServerOptions
  #client: Client | undefined
  #producer: Producer | undefined
  #consumer: Consumer | undefined

  constructor(options: RocketServerOptions) {
    super()
    this.#options = options
  }

  listen(callback: (error?: unknown) => void): void {
    this.#start().then(() => callback(), callback)
  }

  async close(): Promise<void> {
    await this.#client?.close()
  }

  on(): never {
    throw new Error('RocketServer has no events of its own: use server.unwrap<Client>().on(...)')
  }

  /** Returns the `Client` of `ternmq/client`, or undefined before `listen` has connected. */
  unwrap<Unwrapped>(): Unwrapped {
    return this.#client as Unwrapped
  }

  async #start(): Promise<void> {
    this.#client = await connect(this.#options.connect)
    this.#producer = this.#client.producer()
    const topic = [...this.getHandlers().keys()]
    this.#consumer = this.#client.consumer({ ...this.#options.consumer, topic })
    await this.#consumer.start()
    void this.#consumer.run((message, context) => this.#handle(message, context))
  }

  async #handle(message: ReceivedMessage, context: HandlerContext): Promise<void> {
    const handler = this.getHandlerByPattern(message.topic)
    if (!handler) throw new Reject(`no handler for topic ${message.topic}`)
    const rocketContext = new RocketContext(message, context)
    let data: unknown
    try {
      data = JSON.parse(message.text)
    } catch (error) {
      throw new Reject(`message ${message.messageId}: ${messageOf(error)}`, { cause: error })
    }
    const result = (): Promise<unknown> => lastValueOf(handler(data, rocketContext))
    if (isRequest(message)) await this.#answer(message, result)
    else await result()
  }

  /** Replies to a request with the handler's result. An error is sent as the reply, so the request is not retried. */
  async #answer(message: ReceivedMessage, result: () => Promise<unknown>): Promise<void> {
    let packet: WritePacket
    try {
      packet = { response: await result(), isDisposed: true }
    } catch (error) {
      packet = { err: error instanceof Error ? error.message : error, isDisposed: true }
    }
    await this.#producer?.reply(message, { body: JSON.stringify(packet) })
  }
}

async function lastValueOf(result: unknown): Promise<unknown> {
  const value = await result
  return lastValueFrom(isObservable(value) ? value : of(value), { defaultValue: undefined })
}
