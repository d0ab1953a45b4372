import { clientErrorOf } from '../client-error.ts'
import type { ClientInstance } from '../cluster/client-instance.ts'
import { delayMsOfLevel, Reject, Retry } from '../message/outcomes.ts'
import { isUnreadable } from '../message/received-message.ts'
import type { AssignedQueues } from '../pull/assigned-queues.ts'
import type { CachedMessage } from '../pull/process-queue.ts'
import type { RetrySender } from './retry-sender.ts'

/** Delay level of the first retry. */
const FIRST_LEVEL = 3

/** Delay before this client handles a message again if the broker did not accept it for retry. */
const SEND_BACK_DELAY_MS = 5000

export interface SettlerSettings {
  readonly group: string
  readonly isOrdered: boolean
  /** In broadcast mode, every client has its own copy of a message, so failed ones are not sent back. */
  readonly isBroadcast: boolean
  /** Maximum number of retries before a message goes to the dead-letter queue. */
  readonly retriesMax: number
  /** Pause before an ordered queue retries its failed message. */
  readonly suspendMs: number
}

/** Settles messages by the results of their handlers. */
export class Settler {
  readonly #instance: ClientInstance
  readonly #assigned: AssignedQueues
  readonly #retrySender: RetrySender
  readonly #settings: SettlerSettings

  constructor(
    instance: ClientInstance,
    assigned: AssignedQueues,
    retrySender: RetrySender,
    settings: SettlerSettings,
  ) {
    this.#instance = instance
    this.#assigned = assigned
    this.#retrySender = retrySender
    this.#settings = settings
  }

  succeed(cached: CachedMessage): void {
    cached.queue.counts.succeeded++
    this.#assigned.settle(cached)
  }

  /** Called when a handler has thrown. Resolves when the message is settled or waits for its retry. */
  async fail(cached: CachedMessage, error: unknown): Promise<void> {
    const { isOrdered, isBroadcast } = this.#settings
    if (isPermanentFailure(cached, error)) await this.#deadLetter(cached, error)
    else if (isOrdered) await this.#suspend(cached, error)
    else if (isBroadcast) {
      this.#emitFailed(cached, error, 'dropped')
      this.#assigned.settle(cached)
    } else await this.#sendBack(cached, error, error instanceof Retry ? error.delayLevel : 0)
  }

  async #deadLetter(cached: CachedMessage, error: unknown): Promise<void> {
    if (!this.#settings.isBroadcast) {
      await this.#sendBack(cached, error, -1)
      return
    }
    this.#emitFailed(cached, error, 'dropped')
    this.#assigned.settle(cached)
  }

  /** Pauses an ordered queue and retries its failed message, until the retries are used up. */
  async #suspend(cached: CachedMessage, error: unknown): Promise<void> {
    cached.failures++
    if (cached.message.reconsumeTimes + cached.failures > this.#settings.retriesMax) {
      await this.#deadLetter(cached, error)
      return
    }
    this.#emitFailed(cached, error, 'suspended')
    const delayMs = error instanceof Retry ? error.delayMs : undefined
    this.#assigned.putBack(cached, delayMs ?? this.#settings.suspendMs)
  }

  async #sendBack(cached: CachedMessage, error: unknown, delayLevel: number): Promise<void> {
    if (cached.queue.isDropped) {
      // The queue was reassigned, so its new consumer gets the message again anyway.
      this.#assigned.settle(cached)
      return
    }
    const afterRetries = this.#settings.isOrdered ? 'ordered' : 'exhausted'
    const cause = isPermanentFailure(cached, error) ? 'rejected' : afterRetries
    try {
      await this.#retrySender.sendBack(cached.message, delayLevel, { cause, error })
    } catch (thrown) {
      const failure = clientErrorOf(thrown)
      if (failure.code === 'notSupported') await this.#retryLocally(cached, error)
      else {
        const { queue } = cached.message
        this.#instance.events.emit('stalled', { group: this.#settings.group, queue, error: failure })
        this.#assigned.putBack(cached, SEND_BACK_DELAY_MS)
      }
      return
    }
    this.#emitFailed(cached, error, delayLevel < 0 ? 'rejected' : 'retried')
    this.#assigned.settle(cached)
  }

  /** Retries a message in the client after the usual delay, because the broker does not support delays. */
  async #retryLocally(cached: CachedMessage, error: unknown): Promise<void> {
    cached.failures++
    const failures = cached.message.reconsumeTimes + cached.failures
    if (failures > this.#settings.retriesMax) {
      await this.#deadLetter(cached, error)
      return
    }
    this.#emitFailed(cached, error, 'suspended')
    const retry = error instanceof Retry ? error : new Retry()
    const level = retry.delayLevel > 0 ? retry.delayLevel : FIRST_LEVEL - 1 + failures
    this.#assigned.putBack(cached, retry.delayMs ?? delayMsOfLevel(level))
  }

  #emitFailed(
    cached: CachedMessage,
    error: unknown,
    settled: 'retried' | 'suspended' | 'dropped' | 'rejected',
  ): void {
    const { group } = this.#settings
    cached.queue.counts.failed++
    this.#instance.events.emit('failed', { group, messageId: cached.message.messageId, error, settled })
  }
}

function isPermanentFailure({ message }: CachedMessage, error: unknown): boolean {
  return error instanceof Reject || isUnreadable(message, error)
}
