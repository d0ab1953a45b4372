import type { Clock } from '../../base/host.ts'
import type { AbortOptions } from '../async/abortable.ts'
import {
  abortSignal,
  check,
  count,
  invalidValueError,
  milliseconds,
  type RulesOf,
  receivedMessage,
} from '../checks.ts'
import { ClientError } from '../client-error.ts'
import { Reject, Retry } from '../message/outcomes.ts'
import type { ReceivedMessage } from '../message/received-message.ts'
import type { AssignedQueues } from '../pull/assigned-queues.ts'
import type { CachedMessage } from '../pull/process-queue.ts'
import type { Settler } from './settler.ts'

/** Size of a fetch, and how long it waits. */
export interface PullOptions extends AbortOptions {
  /** Maximum number of messages. A pop consumer returns at most 32. Default: 32. */
  readonly max?: number
  /** How long to wait for the first message, in milliseconds. 0 does not wait. Default: no limit. */
  readonly waitMs?: number
}

export const PULL_RULES: RulesOf<PullOptions> = {
  max: count(1),
  waitMs: milliseconds,
  signal: abortSignal,
}

/** Returns messages for `pull`, and settles them by `ack`, `retry` and `reject`. */
export class PullSession {
  readonly #clock: Clock
  readonly #assigned: AssignedQueues
  readonly #settler: Settler
  readonly #isManual: boolean
  /** Messages that the program has fetched and not settled. */
  readonly #unsettled = new Map<ReceivedMessage, CachedMessage>()
  /** Functions that wake waiting calls of `pull`, the oldest first. */
  readonly #waitingPulls = new Set<() => void>()
  #isClosed = false

  /** @param isManual whether messages wait for `ack`. Otherwise the next pull acknowledges those before it. */
  constructor(parts: { clock: Clock; assigned: AssignedQueues; settler: Settler; isManual: boolean }) {
    this.#clock = parts.clock
    this.#assigned = parts.assigned
    this.#settler = parts.settler
    this.#isManual = parts.isManual
  }

  /** Number of messages that the program has fetched and not settled. */
  get heldCount(): number {
    return this.#unsettled.size
  }

  /**
   * Returns the available messages, and waits for the first one.
   * @returns no messages after `waitMs` or when the consumer is closed
   * @throws the reason of the signal
   */
  async pull({ max = 32, waitMs, signal }: PullOptions = {}): Promise<ReceivedMessage[]> {
    signal?.throwIfAborted()
    if (!this.#isManual) this.ackAll()
    const deadlineMs = waitMs === undefined ? Number.POSITIVE_INFINITY : this.#clock.monoMs() + waitMs
    for (;;) {
      const messages = this.#takeAvailable(max)
      const restMs = deadlineMs - this.#clock.monoMs()
      if (messages.length > 0 || restMs <= 0 || this.#isClosed) return messages
      await this.#wait(restMs, signal)
      signal?.throwIfAborted()
    }
  }

  /** Called when there may be new messages. */
  readonly wake = (): void => {
    for (const resolve of [...this.#waitingPulls]) resolve()
  }

  /** Acknowledges a message. @throws ClientError invalidParameter if it is already settled */
  ack(message: ReceivedMessage): void {
    this.#settler.succeed(this.#release(message))
  }

  ackAll(): void {
    for (const message of [...this.#unsettled.keys()]) this.ack(message)
  }

  /**
   * Returns the message for another delivery.
   * @throws ClientError invalidParameter as `ack`
   */
  async retry(message: ReceivedMessage, error: Retry = new Retry()): Promise<void> {
    if (!(error instanceof Retry)) throw invalidValueError('delay', { expected: 'new Retry(...)' }, error)
    await this.#settler.fail(this.#release(message), error)
  }

  /**
   * Moves the message to the dead-letter queue.
   * @throws ClientError invalidParameter as `ack`
   */
  async reject(message: ReceivedMessage, error: Reject = new Reject()): Promise<void> {
    if (!(error instanceof Reject)) throw invalidValueError('reason', { expected: 'new Reject(...)' }, error)
    await this.#settler.fail(this.#release(message), error)
  }

  /** Makes an unsettled message available to the next `pull`. */
  putBack(message: ReceivedMessage): void {
    if (this.#unsettled.has(message)) this.#assigned.putBack(this.#release(message), 0)
  }

  /** Ends waiting calls of `pull` without messages. */
  close(): void {
    this.#isClosed = true
    this.wake()
  }

  #takeAvailable(max: number): ReceivedMessage[] {
    const messages: ReceivedMessage[] = []
    while (messages.length < max) {
      const cached = this.#assigned.take()
      if (!cached) break
      this.#unsettled.set(cached.message, cached)
      messages.push(cached.message)
    }
    return messages
  }

  #release(message: ReceivedMessage): CachedMessage {
    const cached = this.#unsettled.get(message)
    if (!cached) {
      check('message', message, receivedMessage)
      throw new ClientError(
        'invalidParameter',
        `message ${message.messageId} is not open: it was settled, or was not fetched by this consumer`,
      )
    }
    this.#unsettled.delete(message)
    return cached
  }

  #wait(restMs: number, signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve) => {
      const timer = Number.isFinite(restMs) ? this.#clock.after(restMs, () => end()) : undefined
      const end = (): void => {
        timer?.cancel()
        this.#waitingPulls.delete(end)
        signal?.removeEventListener('abort', end)
        resolve()
      }
      this.#waitingPulls.add(end)
      signal?.addEventListener('abort', end, { once: true })
    })
  }
}
