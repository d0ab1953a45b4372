import type { Socket } from 'node:net'
import { dial, Publisher } from './publisher.ts'

const INBOX = '_I.'
const REPLY = `${INBOX}reply`
const CONNECT = JSON.stringify({
  verbose: false,
  pedantic: false,
  tls_required: false,
  lang: 'raw',
  version: '1',
})
/** Name of the stream, and first part of its subjects. */
export const STREAM = 'bench'
const MSG = Buffer.from('MSG ')
const LINE_END = '\r\n'

/** The part of JetStream's description of a stream that the benches read. */
export interface StreamInfo {
  readonly error?: { readonly description: string }
  /** `replicas` are the followers. */
  readonly cluster?: {
    readonly leader?: string
    readonly replicas?: readonly { readonly current: boolean }[]
  }
}

/**
 * Publishes to a JetStream file stream (NATS client protocol); JetStream confirms on the reply
 * subject.
 */
export class NatsPublisher extends Publisher {
  readonly #payload: Buffer
  #reply: StreamInfo = {}

  private constructor(socket: Socket, body: Buffer) {
    super(socket)
    this.#payload = Buffer.concat([Buffer.from(` ${body.length}\r\n`), body, Buffer.from(LINE_END)])
  }

  /** Connects, and creates the stream unless it exists. */
  static async open(port: number, body: Buffer, replicas = 1): Promise<NatsPublisher> {
    const publisher = new NatsPublisher(await dial(port), body)
    publisher.write(Buffer.from(`CONNECT ${CONNECT}\r\nSUB ${INBOX}> 1\r\n`))
    const stream = { name: STREAM, subjects: [`${STREAM}.>`], storage: 'file', retention: 'limits' }
    try {
      await publisher.#call('CREATE', { ...stream, num_replicas: replicas })
      return publisher
    } catch (error) {
      publisher.close()
      throw error
    }
  }

  info(): Promise<StreamInfo> {
    return this.#call('INFO', {})
  }

  async #call(verb: string, content: object): Promise<StreamInfo> {
    const json = JSON.stringify(content)
    await this.request(
      Buffer.from(`PUB $JS.API.STREAM.${verb}.${STREAM} ${REPLY} ${json.length}\r\n${json}\r\n`),
    )
    if (this.#reply.error) throw new Error(`JetStream refused ${verb}: ${this.#reply.error.description}`)
    return this.#reply
  }

  publish(id: number): void {
    this.write(Buffer.from(`PUB ${STREAM}.a ${INBOX}${id}`))
    this.write(this.#payload)
  }

  protected take(received: Buffer): number {
    let at = 0
    for (;;) {
      const lineEnd = received.indexOf(LINE_END, at)
      if (lineEnd < 0) return at
      if (received.compare(MSG, 0, 4, at, at + 4) !== 0) {
        if (received.toString('latin1', at, lineEnd) === 'PING') this.write(Buffer.from('PONG\r\n'))
        at = lineEnd + 2
        continue
      }
      const [, subject = '', , size] = received.toString('latin1', at, lineEnd).split(' ')
      const end = lineEnd + 2 + Number(size) + 2
      if (received.length < end) return at
      if (subject === REPLY) {
        this.#reply = JSON.parse(received.toString('utf8', lineEnd, end))
        this.replied()
      } else
        this.onConfirmation(
          Number(subject.slice(INBOX.length)),
          !received.toString('latin1', lineEnd, end).includes('"error"'),
        )
      at = end
    }
  }
}
