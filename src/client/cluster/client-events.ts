import type { MessageQueue } from '../../protocol/model/message-queue.ts'

/** Events of a client. */
export interface ClientEvents {
  /** A connection to a NameServer or broker was opened. */
  connected: { readonly address: string }
  /** A connection was closed. The client reconnects when it needs the server again. */
  disconnected: { readonly address: string }
  /** The queues of a consumer have changed. */
  rebalanced: { readonly group: string; readonly topic: string; readonly queues: readonly MessageQueue[] }
  /** Reading a queue or settling a message failed. The client retries. */
  stalled: { readonly group: string; readonly queue: MessageQueue; readonly error: Error }
  /**
   * A broker returned damaged messages. The consumer skips them and handles the others. For a pop
   * consumer the queue is unknown: its id is -1.
   */
  damaged: { readonly group: string; readonly queue: MessageQueue; readonly error: Error }
  /**
   * A handler has thrown. `settled` is what happened to the message: `retried` and `suspended`
   * messages are handled again, `rejected` ones went to the dead-letter queue, `dropped` ones are
   * skipped.
   */
  failed: {
    readonly group: string
    readonly messageId: string
    readonly error: unknown
    readonly settled: 'retried' | 'suspended' | 'dropped' | 'rejected'
  }
}

/** Names of the events for `Client.on`. */
export type ClientEventName = keyof ClientEvents

const eventNameSet: Readonly<Record<ClientEventName, true>> = {
  connected: true,
  disconnected: true,
  rebalanced: true,
  stalled: true,
  damaged: true,
  failed: true,
}

export const EVENT_NAMES: readonly string[] = Object.keys(eventNameSet)

/** Listeners of a client, by event. */
export class EventHub {
  readonly #listeners = new Map<ClientEventName, Set<(event: never) => void>>()

  /** @returns a function that removes the listener */
  on<Name extends ClientEventName>(name: Name, listener: (event: ClientEvents[Name]) => void): () => void {
    const listeners = this.#listeners.get(name) ?? new Set()
    this.#listeners.set(name, listeners.add(listener))
    return () => listeners.delete(listener)
  }

  /** Calls the listeners one after another. Their errors are not caught. */
  emit<Name extends ClientEventName>(name: Name, event: ClientEvents[Name]): void {
    for (const listener of this.#listeners.get(name) ?? [])
      (listener as (event: ClientEvents[Name]) => void)(event)
  }
}
