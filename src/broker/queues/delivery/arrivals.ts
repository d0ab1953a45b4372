import type { QueueMessage } from '../model/queue-message.ts'
import type { QueueRules } from '../model/queue-rules.ts'

/** After so many, the limits apply to all of them at once. */
const COUNT_MAX = 256

/**
 * New messages beyond the limits of a queue with priorities. The limits apply after each of them, as in RabbitMQ.
 * Otherwise the messages that die would depend on which ones share a commit.
 */
export class Arrivals {
  #all: { readonly id: number; readonly bytes: number }[] = []

  add({ bodyBytes, id }: QueueMessage): void {
    if (this.#all.push({ id, bytes: bodyBytes }) > COUNT_MAX) this.#all = []
  }

  /** Returns the id after the message that has taken a queue with these ready messages over a limit. */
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
