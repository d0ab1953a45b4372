import assert from 'node:assert/strict'
import { NEW_BUFFERS } from '#ternmq/base/buffers.ts'
import type { Connection, Host } from '#ternmq/base/host.ts'
import {
  BODY_FRAME,
  FRAME_BYTES_MAX,
  FrameReader,
  HEADER_FRAME,
  HEARTBEAT,
  METHOD_FRAME,
  PROTOCOL_HEADER,
  readBodySize,
} from '#ternmq/modules/amqp/amqp091/codec/frames.ts'
import { contentFrames } from '#ternmq/modules/amqp/amqp091/codec/message-frames.ts'
import {
  type Fields,
  type Method,
  type MethodName,
  methodFrame,
  readMethod,
} from '#ternmq/modules/amqp/amqp091/codec/methods.ts'
import { headWith } from '#ternmq/modules/amqp/amqp091/codec/properties.ts'
// a server loads it on demand, which would take real time
import '#ternmq/modules/amqp/amqp091/gateway-code.ts'
import { Link, LinkLost, RESPONSE_MS_MAX, withConnection } from './link.ts'
import { AMQP_PORT } from './topology.ts'

/** CONNECTION_FORCED, RESOURCE_ERROR, NOT_ALLOWED of a slave, and INTERNAL_ERROR. No fault explains another code. */
const FAULT_CODES = [320, 506, 530, 541]

export interface Arrival {
  /** The body without its padding. */
  readonly text: string
  readonly deliveryTag: number
  readonly redelivered: boolean
}

/** A client's connection with one channel. */
export class AmqpLink extends Link {
  onArrival: ((arrival: Arrival) => void) | undefined
  readonly #connection: Connection
  readonly #frames = new FrameReader(NEW_BUFFERS)
  readonly #methods: Method[] = []
  readonly #arrivals: Arrival[] = []
  #envelope = { deliveryTag: 0, redelivered: false }
  #bodyBytes = 0

  private constructor(host: Host, connection: Connection) {
    super(host.clock)
    this.#connection = connection
    connection.start({
      data: (chunk) => this.#read(chunk),
      drained: () => undefined,
      closed: () => this.end(new LinkLost('closed')),
    })
  }

  /** Connects, does the work, and drops the connection. */
  static use<Result>(
    host: Host,
    address: string,
    work: (link: AmqpLink) => Promise<Result>,
  ): Promise<Result> {
    return withConnection(host, { host: address, port: AMQP_PORT }, async (connection) => {
      const link = new AmqpLink(host, connection)
      await link.#open()
      return work(link)
    })
  }

  send<Name extends MethodName>(name: Name, fields?: Partial<Fields<Name>>): void {
    this.#write(methodFrame(name.startsWith('connection.') ? 0 : 1, name, fields))
  }

  call<Name extends MethodName>(name: Name, fields?: Partial<Fields<Name>>): Promise<Method> {
    this.send(name, fields)
    return this.response()
  }

  publish(route: Partial<Fields<'basic.publish'>>, text: string, { bytes = 0, priority = 0 } = {}): void {
    const content = { head: headWith({ deliveryMode: 2, priority }), body: Buffer.from(text.padEnd(bytes)) }
    this.#write(Buffer.concat([methodFrame(1, 'basic.publish', route), contentFrames(1, content)]))
  }

  /** The next method that is no `basic.deliver`. */
  async response(): Promise<Method> {
    await this.untilAny(this.#methods, RESPONSE_MS_MAX)
    const method = this.#methods.shift()
    if (!method) throw new LinkLost('timeout')
    return method
  }

  /** The messages since the last call. It waits for the first one. */
  async arrivals(withinMs = RESPONSE_MS_MAX): Promise<Arrival[]> {
    await this.untilAny(this.#arrivals, withinMs)
    if (this.#arrivals.length === 0) this.#write(HEARTBEAT)
    return this.#arrivals.splice(0)
  }

  /** Consumes all ready messages of a queue. */
  async drain(queue: string): Promise<string[]> {
    const status = await this.call('queue.declare', { queue, passive: true })
    assert(status.name === 'queue.declare-ok')
    const texts: string[] = []
    await this.call('basic.consume', { queue, noAck: true })
    while (texts.length < status.messageCount) {
      const arrivals = await this.arrivals()
      assert(arrivals.length > 0, `I14: ${queue} delivers ${texts.length} of ${status.messageCount} messages`)
      texts.push(...arrivals.map(({ text }) => text))
    }
    return texts
  }

  async #open(): Promise<void> {
    this.#write(PROTOCOL_HEADER)
    await this.response()
    await this.call('connection.start-ok', { mechanism: 'PLAIN', response: Buffer.from('\0guest\0guest') })
    this.send('connection.tune-ok', { channelMax: 1, frameMax: FRAME_BYTES_MAX, heartbeat: 8 })
    await this.call('connection.open', { virtualHost: '/' })
    await this.call('channel.open')
  }

  #write(bytes: Buffer): void {
    if (!this.error) this.#connection.write(bytes)
  }

  #read(chunk: Buffer): void {
    for (this.#frames.push(chunk); this.#frames.next(); ) {
      const { payload, type } = this.#frames
      if (type === METHOD_FRAME) this.#take(readMethod(payload))
      else if (type === HEADER_FRAME) this.#bodyBytes = readBodySize(payload)
      else if (type === BODY_FRAME) this.#arrive(payload.buffer.toString('latin1', payload.at, payload.end))
    }
    this.wake?.()
  }

  #take(method: Method): void {
    if ('redelivered' in method) this.#envelope = method
    if ('replyCode' in method)
      this.end(new (FAULT_CODES.includes(method.replyCode) ? LinkLost : Error)(method.replyText))
    else if (method.name !== 'basic.deliver') this.#methods.push(method)
  }

  #arrive(body: string): void {
    assert.equal(body.length, this.#bodyBytes)
    const arrival = { ...this.#envelope, text: body.trimEnd() }
    this.#arrivals.push(arrival)
    this.onArrival?.(arrival)
  }
}
