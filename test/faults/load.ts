import assert from 'node:assert/strict'
import { setTimeout as pause } from 'node:timers/promises'
import { type Client, ClientError, type Producer } from '#ternmq/client/index.ts'
import { ResponseCode } from '#ternmq/protocol/frame/response-code.ts'
import { eventually } from '../harness/eventually.ts'
import { type History, monotonicMs } from './history.ts'

/** Pause of a sender after a failure, which limits CPU use while the broker is down. */
const REST_MS = 20

export interface LoadOptions {
  readonly topics: readonly string[]
  /** Number of concurrent sends. Default: 32. */
  readonly concurrency?: number
  readonly timeoutMs?: number
  /** Pause of each sender after a message. Default: none. */
  readonly restMs?: number
}

/** Sends messages until it is stopped, also while the broker is down. Each message is sent once. */
export class Load {
  /** Number of failures by code, such as `notWritable 14`, and of messages that may be lost. */
  readonly failures = new Map<string, number>()
  /** Number of messages that the broker has confirmed with SEND_OK. */
  ackedCount = 0
  /** Time at which the latest acknowledged message was sent, as returned by `monotonicMs`. */
  lastSentMs = 0
  readonly #history: History
  readonly #producer: Producer
  readonly #topics: readonly string[]
  readonly #restMs: number
  readonly #senders: Promise<void>[]
  /** The last failure. */
  #lastFailure: ClientError | undefined
  #isStopped = false

  constructor(client: Client, history: History, options: LoadOptions) {
    const { topics, concurrency = 32, restMs = 0, timeoutMs = 3000 } = options
    this.#restMs = restMs
    this.#history = history
    this.#topics = topics
    this.#producer = client.producer({ retries: 0, timeoutMs, avoidsSlowBrokers: false })
    this.#senders = Array.from({ length: concurrency }, (_, index) => this.#send(index))
  }

  /** Stops sending and waits until the current sends have ended. */
  async stop(): Promise<void> {
    this.#isStopped = true
    await Promise.all(this.#senders)
    await this.#producer.close()
  }

  /** Number of failures by code, in one line. */
  get failureText(): string {
    const texts = [...this.failures].map(([code, count]) => `${count} ${code}`)
    return texts.length > 0 ? texts.join(', ') : 'none'
  }

  /**
   * Waits until a message is acknowledged that was sent after this call.
   * @returns the duration in milliseconds
   */
  async waitForAck(withinMs: number): Promise<number> {
    const beganMs = monotonicMs()
    await eventually(
      () => assert.ok(this.lastSentMs >= beganMs, this.#lastFailure?.message ?? 'there was no error'),
      { what: 'an acknowledged message', withinMs, everyMs: 10 },
    )
    return Math.round(monotonicMs() - beganMs)
  }

  /**
   * Waits until a send fails with a matching error.
   * @returns the error
   */
  async waitForRefusal(isExpected: (error: ClientError) => boolean, withinMs: number): Promise<ClientError> {
    const earlier = this.#lastFailure
    const refusal = (): ClientError => {
      const failure = this.#lastFailure
      if (failure && failure !== earlier && isExpected(failure)) return failure
      throw new Error(`failures: ${this.failureText}`)
    }
    return eventually(refusal, { what: 'a refused send', withinMs, everyMs: 10 })
  }

  async #send(index: number): Promise<void> {
    for (let turn = index; !this.#isStopped; turn++) {
      const topic = this.#topics[turn % this.#topics.length] ?? ''
      const { sequence, body } = this.#history.next()
      const sentMs = monotonicMs()
      try {
        const result = await this.#producer.send({ topic, body })
        this.#history.stored(sequence, topic, result)
        if (result.status === 'SEND_OK') {
          this.ackedCount++
          this.lastSentMs = Math.max(this.lastSentMs, sentMs)
        } else this.#count(result.status)
        if (this.#restMs > 0) await pause(this.#restMs)
      } catch (error) {
        if (!(error instanceof ClientError)) throw error
        this.#failed(sequence, error)
        await pause(REST_MS)
      }
    }
  }

  #failed(sequence: number, error: ClientError): void {
    const { code, responseCode } = error
    if (responseCode === ResponseCode.SERVICE_NOT_AVAILABLE) this.#history.refused.add(sequence)
    this.#count(responseCode === undefined ? code : `${code} ${responseCode}`)
    this.#lastFailure = error
  }

  #count(outcome: string): void {
    this.failures.set(outcome, (this.failures.get(outcome) ?? 0) + 1)
  }
}
