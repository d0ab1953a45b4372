import { NEW_BUFFERS } from '../../../../base/buffers.ts'
import { MqError, messageOf } from '../../../../base/errors.ts'
import type { Clock, Connection } from '../../../../base/host.ts'
import { waitUntil } from '../../../../base/wait-until.ts'
import {
  BODY_FRAME,
  FRAME_BYTES_MAX,
  FrameReader,
  HEADER_FRAME,
  METHOD_FRAME,
  PROTOCOL_HEADER,
  readBodySize,
} from '../codec/frames.ts'
import { type Fields, type Method, type MethodName, methodFrame, readMethod } from '../codec/methods.ts'
import { holdingQueueFrames, readEntryStart } from './holding-queue-message.ts'
import { entryStart } from './message-batch.ts'

const REPLY_MS_MAX = 60_000

/** Reading pauses while more bytes than this wait to be stored at the target. */
const UNACKED_BYTES_MAX = 16 * 1024 * 1024

export interface SourceLogin {
  readonly user: string
  readonly password: string
  readonly vhost: string
}

/** A received message that is not acknowledged yet. */
interface UnackedMessage {
  readonly tag: number
  /** The message as a batch entry (see message-batch.ts). */
  readonly entry: Buffer
}

/** A minimal AMQP client for the source RabbitMQ, with one channel and one consumer. Any error closes it. */
export class SourceConnection {
  /** The unacknowledged messages, in delivery order. */
  readonly held: UnackedMessage[] = []
  /** Set while the consumer reads the holding queue, whose messages are wrapped batch entries. */
  readsHoldingQueue = false
  readonly #connection: Connection
  readonly #clock: Clock
  readonly #frames = new FrameReader(NEW_BUFFERS)
  #unackedBytes = 0
  #consumerTag = ''
  #partialMessage:
    | { readonly method: Method<'basic.deliver'>; readonly parts: Buffer[]; missingBytes: number }
    | undefined
  #awaitedMethod: MethodName | undefined
  #reply: Method | undefined
  #failure: string | undefined

  constructor(connection: Connection, clock: Clock) {
    this.#connection = connection
    this.#clock = clock
    connection.start({
      data: (chunk) => this.#onData(chunk),
      drained: () => undefined,
      closed: (error) => {
        this.#failure ??= `the connection was closed${error ? `: ${error.message}` : ''}`
      },
    })
  }

  async open({ password, user, vhost }: SourceLogin): Promise<void> {
    const capabilities = { authentication_failure_close: true, consumer_cancel_notify: true }
    const clientProperties = { product: 'TernMQ', connection_name: 'ternmq import', capabilities }
    this.#connection.write(PROTOCOL_HEADER)
    await this.#expect('connection.start')
    const response = Buffer.from(`\0${user}\0${password}`)
    const tune = await this.call(
      'connection.start-ok',
      { clientProperties, mechanism: 'PLAIN', response, locale: 'en_US' },
      'connection.tune',
    )
    this.#frames.bytesMax = tune.frameMax || FRAME_BYTES_MAX
    this.#send('connection.tune-ok', { channelMax: 1, frameMax: this.#frames.bytesMax })
    await this.call('connection.open', { virtualHost: vhost }, 'connection.open-ok')
    await this.call('channel.open', {}, 'channel.open-ok')
  }

  call<Name extends MethodName, Reply extends MethodName>(
    name: Name,
    values: Partial<Fields<Name>>,
    reply: Reply,
  ): Promise<Method<Reply>> {
    this.#send(name, values)
    return this.#expect(reply)
  }

  async consume(queue: string): Promise<void> {
    this.#consumerTag = (await this.call('basic.consume', { queue }, 'basic.consume-ok')).consumerTag
  }

  async cancel(): Promise<void> {
    await this.call('basic.cancel', { consumerTag: this.#consumerTag }, 'basic.cancel-ok')
  }

  /** Checks that RabbitMQ accepts publishes, with an unroutable test message. Call it before `publish`. */
  async checkPublishing(): Promise<void> {
    await this.call('confirm.select', {}, 'confirm.select-ok')
    await this.publish('', entryStart({ exchange: '', routingKey: '' }, Buffer.alloc(0), 0))
  }

  /** Publishes a batch entry to the holding queue. Resolves when it is durable. */
  async publish(queue: string, entry: Buffer): Promise<void> {
    this.#send('basic.publish', { routingKey: queue, mandatory: queue !== '' })
    for (const frame of holdingQueueFrames(entry, this.#frames.bytesMax)) this.#connection.write(frame)
    await this.#expect('basic.ack')
  }

  /** Acknowledges the oldest `count` unacknowledged messages. */
  acknowledge(count: number): void {
    const done = this.held.splice(0, count)
    const last = done.at(-1)
    if (last) this.#send('basic.ack', { deliveryTag: last.tag, multiple: true })
    for (const { entry } of done) this.#unackedBytes -= entry.length
    if (this.#unackedBytes <= UNACKED_BYTES_MAX) this.#connection.resume()
  }

  /** Waits for a condition. @throws MqError if the connection has failed; RabbitMQ then requeues the messages */
  async until(isDone: () => boolean, withinMs: number): Promise<void> {
    await waitUntil(this.#clock, () => this.#failure !== undefined || isDone(), withinMs)
    if (this.#failure !== undefined) throw new MqError('connectionLost', `at the source: ${this.#failure}`)
  }

  /** Closes the connection. RabbitMQ first applies all acknowledgements, and requeues the other messages. */
  async close(): Promise<void> {
    this.#awaitedMethod = 'connection.close-ok'
    if (this.#failure === undefined) this.#send('connection.close', { replyCode: 200 })
    this.#connection.resume()
    await waitUntil(this.#clock, () => this.#failure !== undefined || !this.#awaitedMethod, REPLY_MS_MAX)
    this.#connection.destroy()
  }

  async #expect<Reply extends MethodName>(name: Reply): Promise<Method<Reply>> {
    this.#awaitedMethod = name
    this.#connection.resume()
    await this.until(() => !this.#awaitedMethod, REPLY_MS_MAX)
    if (this.#awaitedMethod)
      throw new MqError('timeout', `the source has not sent ${name} within ${REPLY_MS_MAX} ms`)
    return this.#reply as Method<Reply>
  }

  #send<Name extends MethodName>(name: Name, values: Partial<Fields<Name>>): void {
    this.#connection.write(methodFrame(name.startsWith('connection.') ? 0 : 1, name, values))
  }

  #onData(chunk: Buffer): void {
    try {
      this.#frames.push(chunk)
      while (this.#frames.next())
        if (this.#frames.type === METHOD_FRAME) this.#onMethod(readMethod(this.#frames.payload))
        else this.#onContentFrame(this.#frames)
    } catch (error) {
      this.#failure ??= `this is not AMQP 0-9-1: ${messageOf(error)}`
      this.#connection.destroy()
    }
    if (this.#unackedBytes > UNACKED_BYTES_MAX && !this.#awaitedMethod) this.#connection.pause()
  }

  #onMethod(method: Method): void {
    if (method.name === 'basic.deliver' && this.#awaitedMethod !== 'connection.close-ok')
      this.#partialMessage = { method, parts: [], missingBytes: 0 }
    else if (method.name === 'channel.close' || method.name === 'connection.close')
      this.#failure ??= method.replyText
    else if (method.name === 'basic.cancel') this.#failure ??= 'the queue was deleted, or its node has failed'
    else if (method.name === 'basic.nack' || method.name === 'basic.return')
      this.#failure ??= 'a message could not be set aside. Do not repeat the command before you know why'
    else if (method.name === this.#awaitedMethod) [this.#reply, this.#awaitedMethod] = [method, undefined]
  }

  #onContentFrame({ payload, type }: FrameReader): void {
    const partial = this.#partialMessage
    if (!partial || (type !== HEADER_FRAME && type !== BODY_FRAME)) return
    partial.missingBytes += type === HEADER_FRAME ? readBodySize(payload) : payload.at - payload.end
    const bytes = payload.buffer.subarray(payload.at, payload.end)
    if (type === BODY_FRAME) partial.parts.push(Buffer.from(bytes))
    else if (this.readsHoldingQueue) partial.parts.push(readEntryStart(payload))
    else partial.parts.push(entryStart(partial.method, bytes, partial.missingBytes))
    if (partial.missingBytes > 0) return
    const entry = Buffer.concat(partial.parts)
    this.held.push({ tag: partial.method.deliveryTag, entry })
    this.#unackedBytes += entry.length
    this.#partialMessage = undefined
  }
}
