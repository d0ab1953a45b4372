import { messageOf } from '../../../../base/errors.ts'
import type { Timer } from '../../../../base/host.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { LedQueue } from '../../../../broker/topics/static/static-topic.ts'
import type { LogicalOffsets } from './logical-offsets.ts'

const RETRY_MS = 5000

/**
 * Finds the consumer groups of static topic queues that have moved to this broker, so that new messages count as their
 * lag even if no consumer runs.
 */
export class MovedQueueGroups {
  readonly #broker: Broker
  readonly #offsets: LogicalOffsets
  /** Queues whose groups have been looked up, or are being looked up. */
  readonly #handledQueues = new WeakSet<LedQueue>()
  #timer: Timer | undefined
  #isStarted = false

  constructor(broker: Broker, offsets: LogicalOffsets) {
    this.#broker = broker
    this.#offsets = offsets
    broker.mappings.onPut = () => this.#scheduleScan(0)
  }

  start(): void {
    this.#isStarted = true
    if (this.#broker.mappings.all().length > 0) this.#scheduleScan(0)
  }

  stop(): void {
    this.#isStarted = false
    this.#timer?.cancel()
  }

  get #isActive(): boolean {
    return this.#isStarted && !this.#broker.topics.isCopy
  }

  #scheduleScan(delayMs: number): void {
    this.#timer?.cancel()
    if (this.#isActive) this.#timer = this.#broker.host.clock.after(delayMs, () => void this.#scan())
  }

  async #scan(): Promise<void> {
    const { host, mappings } = this.#broker
    for (const led of mappings.all().flatMap((topic) => topic.led)) {
      if (!this.#isActive) return
      if (this.#handledQueues.has(led) || !led.readable.includes(led.newest)) continue
      this.#handledQueues.add(led)
      try {
        await this.#adoptGroups(led)
      } catch (error) {
        this.#handledQueues.delete(led)
        const fields = { topic: led.topic, queueId: led.id, error: messageOf(error) }
        host.log.debug(fields, 'could not read the groups of an older segment of a static topic; retrying')
        this.#scheduleScan(RETRY_MS)
      }
    }
  }

  async #adoptGroups(led: LedQueue): Promise<void> {
    const { offsets } = this.#broker
    for (const { queue, store } of this.#offsets.segmentsOf(led).slice(0, -1).reverse())
      for (const group of await store.groupsOf(led.topic)) {
        if (offsets.find(group, led.topic)?.get(led.newest.queueId) !== undefined) continue
        const offset = await store.committed(group, queue)
        if (offset !== undefined && this.#isActive) this.#offsets.initNewestOffset(group, led)
      }
  }
}
