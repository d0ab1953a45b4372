import { messageOf } from '../../base/errors.ts'
import { type MessageQueue, messageQueueKey } from '../../protocol/model/message-queue.ts'
import type { ClientInstance } from '../cluster/client-instance.ts'

/** How long this client relies on a lock. The broker gives it to others after 60 s. */
export const LOCK_MS = 30_000

/** Interval at which locks are renewed. */
export const LOCK_RENEWAL_MS = 20_000

/** Result of a lock request. Queues of a broker that did not respond are in neither list. */
export interface LockResponse {
  /** Keys of the queues that this client holds, with the monotonic time until which it can rely on them. */
  readonly held: ReadonlyMap<string, number>
  /** Keys of queues that another client holds. */
  readonly denied: ReadonlySet<string>
}

/** Locks of an ordered consumer at the brokers (docs/protocol/semantics.md#order). */
export class ConsumerLocks {
  readonly #instance: ClientInstance
  readonly #group: string

  constructor(instance: ClientInstance, group: string) {
    this.#instance = instance
    this.#group = group
  }

  /** Requests locks, or renews those that are held. */
  async lock(queues: readonly MessageQueue[]): Promise<LockResponse> {
    const { clientId, brokers, host } = this.#instance
    const held = new Map<string, number>()
    const denied = new Set<string>()
    await this.#eachBroker(queues, async (ofBroker) => {
      // Start the lock's time before the request, so that it expires here before it does at the broker.
      const untilMs = host.clock.monoMs() + LOCK_MS
      for (const queue of await brokers.lock(this.#group, clientId, ofBroker)) {
        held.set(messageQueueKey(queue), untilMs)
      }
      for (const key of ofBroker.map(messageQueueKey)) if (!held.has(key)) denied.add(key)
    })
    return { held, denied }
  }

  async unlock(queues: readonly MessageQueue[]): Promise<void> {
    const { clientId, brokers } = this.#instance
    await this.#eachBroker(queues, (ofBroker) => brokers.unlock(this.#group, clientId, ofBroker))
  }

  /** Sends a lock or unlock request to each broker. Failures are only logged, because locks expire. */
  async #eachBroker(
    queues: readonly MessageQueue[],
    act: (queues: readonly MessageQueue[]) => Promise<void>,
  ): Promise<void> {
    const { routes } = this.#instance
    const names = new Set(queues.map((queue) => routes.brokerNameOf(queue)))
    await Promise.all(
      [...names].map(async (brokerName) => {
        try {
          await act(queues.filter((queue) => routes.brokerNameOf(queue) === brokerName))
        } catch (error) {
          const fields = { group: this.#group, broker: brokerName, error: messageOf(error) }
          this.#instance.host.log.warn(fields, 'could not lock or unlock queues')
        }
      }),
    )
  }
}
