import { type MessageQueue, messageQueueKey } from '../../protocol/model/message-queue.ts'
import type { BrokerRequests } from '../cluster/broker-requests.ts'

/**
 * Start offsets for a group that starts at `latest`: the ends of the queues when the consumer
 * subscribed. The queues are assigned some time later, and messages in between must not be missed.
 */
export class LatestOffsets {
  readonly #brokers: Pick<BrokerRequests, 'maxOffset' | 'minOffset'>
  /** End offsets by topic and queue. Undefined if the broker did not respond. */
  readonly #topics = new Map<string, Map<string, Promise<number | undefined>>>()

  constructor(brokers: Pick<BrokerRequests, 'maxOffset' | 'minOffset'>) {
    this.#brokers = brokers
  }

  /** Number of queues whose end offsets are recorded, in all topics. */
  get count(): number {
    return [...this.#topics.values()].reduce((sum, { size }) => sum + size, 0)
  }

  /** Records the current end offsets of the queues that are not known yet. */
  async recordEndOffsets(topic: string, queues: readonly MessageQueue[]): Promise<void> {
    const ends = this.#topics.get(topic) ?? new Map<string, Promise<number | undefined>>()
    this.#topics.set(topic, ends)
    for (const queue of queues) {
      const key = messageQueueKey(queue)
      // If the broker does not respond, `startOf` asks again.
      if (!ends.has(key))
        ends.set(
          key,
          this.#brokers.maxOffset(queue).catch(() => undefined),
        )
    }
    await Promise.all(ends.values())
  }

  /**
   * Returns the start offset of a queue.
   * @throws ClientError
   */
  async startOf(queue: MessageQueue): Promise<number> {
    const ends = this.#topics.get(queue.topic)
    const key = messageQueueKey(queue)
    // The queue was created after the subscription, so all its messages are new.
    if (ends && !ends.has(key)) return this.#brokers.minOffset(queue)
    return (await ends?.get(key)) ?? this.#brokers.maxOffset(queue)
  }
}
