import { NEW_BUFFERS } from '../../../../base/buffers.ts'
import type { Connection } from '../../../../base/host.ts'
import type { MessageProperties } from '../../model/types/message-format.ts'
import { BODY_FRAME, FrameReader, HEADER_FRAME, METHOD_FRAME, PROTOCOL_HEADER } from '../codec/frames.ts'
import { contentFrames } from '../codec/message-frames.ts'
import { type Fields, type Method, type MethodName, methodFrame, readMethod } from '../codec/methods.ts'
import { headWith } from '../codec/properties.ts'

export interface TestLogin {
  readonly user?: string
  readonly heartbeat?: number
  readonly product?: string
}

/** The frames up to an open channel 1. The password of a user is its name. */
export function openingFrames({ heartbeat = 0, product = 'test', user = 'guest' }: TestLogin = {}): Buffer[] {
  const capabilities = { 'connection.blocked': true, authentication_failure_close: true }
  const response = Buffer.from(`\0${user}\0${user}`)
  return [
    PROTOCOL_HEADER,
    methodFrame(0, 'connection.start-ok', {
      clientProperties: { capabilities, product },
      mechanism: 'PLAIN',
      response,
    }),
    methodFrame(0, 'connection.tune-ok', { heartbeat }),
    methodFrame(0, 'connection.open', { virtualHost: '/' }),
    methodFrame(1, 'channel.open'),
  ]
}

export function publishFrames(
  channel: number,
  routingKey: string,
  body: string | Buffer,
  properties: MessageProperties = {},
): Buffer {
  return Buffer.concat([
    methodFrame(channel, 'basic.publish', { routingKey, mandatory: true }),
    contentFrames(channel, { head: headWith(properties), body: Buffer.from(body) }),
  ])
}

/** Sends any frames without waiting, and records what arrives. It throws if the broker sends a bad frame. */
export class TestAmqpClient {
  readonly connection: Connection
  readonly methods: Method[] = []
  /** The payloads of the body frames. */
  readonly bodies: Buffer[] = []
  heartbeatCount = 0
  isClosed = false

  constructor(connection: Connection) {
    const frames = new FrameReader(NEW_BUFFERS)
    this.connection = connection
    connection.start({
      data: (chunk) => {
        frames.push(chunk)
        while (frames.next()) this.#record(frames)
      },
      drained: () => undefined,
      closed: () => {
        this.isClosed = true
      },
    })
  }

  write(...frames: Buffer[]): void {
    this.connection.write(Buffer.concat(frames))
  }

  send<Name extends MethodName>(name: Name, fields?: Partial<Fields<Name>>, channel = 1): void {
    this.write(methodFrame(name.startsWith('connection.') ? 0 : channel, name, fields))
  }

  publish(queue: string, ...bodies: (string | Buffer)[]): void {
    this.write(...bodies.map((body) => publishFrames(1, queue, body)))
  }

  /** Returns the methods since the last call, with their reply code or their tag. `..3` stands for `multiple`. */
  take(): string[] {
    return this.methods.splice(0).map((method) => {
      if ('replyCode' in method) return `${method.name} ${method.replyCode}`
      if (!('deliveryTag' in method)) return method.name
      return `${method.name} ${'multiple' in method && method.multiple ? '..' : ''}${method.deliveryTag}`
    })
  }

  #record({ payload, type }: FrameReader): void {
    if (type === METHOD_FRAME) this.methods.push(readMethod(payload))
    else if (type === BODY_FRAME)
      this.bodies.push(Buffer.from(payload.buffer.subarray(payload.at, payload.end)))
    else if (type !== HEADER_FRAME) this.heartbeatCount++
  }
}
