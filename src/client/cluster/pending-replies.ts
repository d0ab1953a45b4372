import type { Clock, Random } from '../../base/host.ts'
import { PropertyName } from '../../protocol/message/message-properties.ts'
import { ClientError } from '../client-error.ts'
import { encodeProperty } from '../message/prepared-message.ts'
import type { ReceivedMessage } from '../message/received-message.ts'

interface WaitingRequest {
  /** Cancels the timeout and removes the abort listener. */
  end(): void
  resolve(reply: ReceivedMessage): void
  fail(reason: unknown): void
}

/** A request that waits for its reply. */
export interface ExpectedReply {
  /** Properties that the request must carry, in wire format. The reply echoes them. */
  readonly properties: string
  /** Rejects with timeout, closed, or the reason of the signal. */
  readonly reply: Promise<ReceivedMessage>
  /** Stops waiting, because the request was not sent. */
  forget(): void
}

/** Requests of a client that wait for replies, by correlation id (docs/protocol/requests.md#replies). */
export class PendingReplies {
  readonly #clock: Clock
  readonly #random: Random
  readonly #clientId: string
  readonly #waiting = new Map<string, WaitingRequest>()

  constructor(parts: { clock: Clock; random: Random; clientId: string }) {
    this.#clock = parts.clock
    this.#random = parts.random
    this.#clientId = parts.clientId
  }

  /** Number of waiting requests. */
  get count(): number {
    return this.#waiting.size
  }

  expect(timeoutMs: number, signal: AbortSignal | undefined): ExpectedReply {
    const id = this.#random.bytes(16).toString('hex')
    const reply = new Promise<ReceivedMessage>((resolve, reject) => {
      const end = (): void => {
        this.#waiting.delete(id)
        timer.cancel()
        signal?.removeEventListener('abort', abort)
      }
      const fail = (reason: unknown): void => {
        end()
        reject(reason)
      }
      const abort = (): void => fail(signal?.reason)
      const timer = this.#clock.after(timeoutMs, () =>
        fail(new ClientError('timeout', `no reply within ${timeoutMs} ms`)),
      )
      this.#waiting.set(id, { end, resolve, fail })
      signal?.addEventListener('abort', abort, { once: true })
    })
    const forget = (): void => this.#waiting.get(id)?.end()
    // Avoid an unhandled rejection: if sending the request fails, nobody awaits the reply.
    reply.catch(() => undefined)
    const properties =
      encodeProperty(PropertyName.CORRELATION_ID, id) +
      encodeProperty(PropertyName.REPLY_TO_CLIENT, this.#clientId) +
      encodeProperty(PropertyName.TTL, String(timeoutMs))
    return { properties, reply, forget }
  }

  /** Called for each reply. Ignores a reply without a waiting request. */
  take(reply: ReceivedMessage): void {
    const id = reply.properties.get(PropertyName.CORRELATION_ID) ?? ''
    const waiting = this.#waiting.get(id)
    if (!waiting) return
    waiting.end()
    waiting.resolve(reply)
  }

  /** Rejects all waiting requests. */
  close(): void {
    const reason = new ClientError('closed', 'the client is closed')
    for (const waiting of [...this.#waiting.values()]) waiting.fail(reason)
  }
}
