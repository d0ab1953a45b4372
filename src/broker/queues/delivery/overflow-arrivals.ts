import type { QueueMessage } from '../model/queue-message.ts'
import type { QueueRules } from '../model/queue-rules.ts'

/** Beyond this many tracked messages, the queue's limits are applied to all of them at once. */
const COUNT_MAX = 256

/**
 * Tracks new messages that exceed a priority queue's length limits, so that overflow is handled after each one, as in
 * RabbitMQ. Otherwise, which messages are dropped would depend on which ones are committed together.
 */
export class OverflowArrivals {
  #all: { readonly id: number; readonly bytes: number }[] = []

  add({ bodyBytes, id }: QueueMessage): void {
    if (this.#all.push({ id, bytes: bodyBytes }) > COUNT_MAX) this.#all = []
  }

  /** Returns the id of the first arrival after the one that pushed the queue over a limit; Infinity if none. */
  overflowEnd({ bytesMax, countMax }: QueueRules, readyCount: number, readyBytes: number): number {
    const all = this.#all
    let bytes = all.reduce((left, each) => left - each.bytes, readyBytes)
    while (all[0] && bytes <= bytesMax && readyCount - all.length <= countMax) {
      bytes += all[0].bytes
      all.shift()
    }
    return all[0]?.id ?? Number.POSITIVE_INFINITY
  }
}
