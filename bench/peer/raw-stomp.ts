import { NEW_BUFFERS } from '#ternmq/base/buffers.ts'
import { StompReader } from '#ternmq/modules/amqp/stomp/codec/frame-reader.ts'
import { frameBytes, type TestHeaders } from '#ternmq/modules/amqp/stomp/test-kit/test-client.ts'
import { RawSocket } from './raw-socket.ts'

/** A STOMP 1.2 connection. It counts receipts and deliveries, and acknowledges nothing. */
export class RawStomp extends RawSocket {
  readonly #reader = Object.assign(new StompReader(NEW_BUFFERS), {
    headBytesMax: 2 ** 23,
    bodyBytesMax: 2 ** 23,
  })

  async logIn(headers: TestHeaders = {}): Promise<this> {
    await this.ask([frameBytes('1.2', 'CONNECT', { 'accept-version': '1.2', ...headers })])
    return this
  }

  /** Writes a frame for each set of headers, and waits for the receipt of the last one. */
  call(command: string, all: readonly TestHeaders[], body: string | Buffer = ''): Promise<void> {
    const frames = all.map((headers, index) =>
      frameBytes('1.2', command, index === all.length - 1 ? { ...headers, receipt: 1 } : headers, body),
    )
    return this.ask(frames, 1)
  }

  protected read(chunk: Buffer): void {
    const reader = this.#reader
    for (reader.push(chunk); reader.next(); ) {
      if (reader.command === 'MESSAGE') this.deliveredCount++
      else if (reader.command !== 'ERROR') this.repliedCount++
      else
        this.refuse(
          `ERROR ${reader.buffer.toString('utf8', reader.at, reader.end) || Object.fromEntries(reader.headers).message}`,
        )
    }
  }
}
