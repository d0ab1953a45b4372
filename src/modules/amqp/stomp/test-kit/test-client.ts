import { NEW_BUFFERS } from '../../../../base/buffers.ts'
import type { Connection } from '../../../../base/host.ts'
import { StompReader } from '../codec/frame-reader.ts'
import { linesIn, linesOf, type Version } from '../codec/headers.ts'

export type TestHeaders = Readonly<Record<string, string | number | undefined>>

export interface TestFrame {
  readonly command: string
  readonly headers: Readonly<Record<string, string>>
  readonly body: Buffer
}

export function frameBytes(
  version: Version,
  command: string,
  headers: TestHeaders,
  body: string | Buffer = '',
): Buffer {
  const head = `${command}\n${linesIn(version, linesOf(Object.entries(headers)))}\n`
  return Buffer.concat([Buffer.from(head), Buffer.from(body), Buffer.of(0)])
}

/** Sends any frames, and collects the broker's. */
export class TestStompClient {
  readonly connection: Connection
  readonly frames: TestFrame[] = []
  /** All received bytes. */
  text = ''
  isClosed = false
  /** Called after new frames, and at the end. */
  onChange: (() => void) | undefined
  readonly #reader = Object.assign(new StompReader(NEW_BUFFERS), {
    headBytesMax: 2 ** 20,
    bodyBytesMax: 2 ** 23,
  })
  readonly #events: string[] = []

  constructor(connection: Connection) {
    this.connection = connection
    connection.start({
      data: (chunk) => this.#read(chunk),
      drained: () => undefined,
      closed: () => {
        this.isClosed = true
        this.#events.push('closed')
        this.onChange?.()
      },
    })
  }

  send(command: string, headers: TestHeaders = {}, body: string | Buffer = ''): void {
    this.connection.write(frameBytes(this.#reader.version, command, headers, body))
  }

  publish(destination: string, bodies: Iterable<string>, headers: TestHeaders = {}): void {
    for (const body of bodies) this.send('SEND', { destination, ...headers }, body)
  }

  /** Of the last frame with this body. */
  headersOf(body: string): TestFrame['headers'] {
    return this.frames.findLast((frame) => String(frame.body) === body)?.headers ?? {}
  }

  settle(command: 'ACK' | 'NACK', body: string, more: TestHeaders = {}): void {
    const { ack, 'message-id': id } = this.headersOf(body)
    this.send(command, { ...(this.#reader.version === '1.2' ? { id: ack } : { 'message-id': id }), ...more })
  }

  /** Returns what has happened since the last call: the body of a message, `RECEIPT id`, `ERROR reason id` or `closed`. */
  take(): string[] {
    return this.#events.splice(0)
  }

  #read(chunk: Buffer): void {
    const reader = this.#reader
    this.text += chunk.toString('latin1')
    for (reader.push(chunk); reader.next(); ) {
      const { at, buffer, command, end } = reader
      const [headers, body] = [Object.fromEntries(reader.headers), Buffer.from(buffer.subarray(at, end))]
      const words =
        command === 'MESSAGE'
          ? [String(body), headers.browser]
          : [command, headers.reason, headers['receipt-id']]
      if (command === 'CONNECTED') reader.version = headers.version as Version
      this.frames.push({ command, headers, body })
      this.#events.push(words.filter(Boolean).join(' '))
    }
    this.onChange?.()
  }
}
