import { messageOf } from '../../../../base/errors.ts'
import type { Timer } from '../../../../base/host.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { LedQueue, StaticTopic } from '../../../../broker/topics/static/static-topic.ts'
import { lastMappingItem, type QueueMapping } from '../../../../protocol/model/queue-mapping.ts'
import type { LogicalOffsets, OtherBrokers } from './logical-offsets.ts'

/** Interval between cleanups, as in RocketMQ's TopicQueueMappingCleanService. */
const INTERVAL_MS = 300_000

/**
 * Cleans static topic mappings during the hours of `deleteWhen`. Removes old segments without messages, and queues that
 * left this broker and have since moved again.
 */
export class MappingCleaner {
  readonly #broker: Broker
  readonly #offsets: LogicalOffsets
  readonly #otherBrokers: OtherBrokers
  #timer: Timer | undefined

  constructor(broker: Broker, offsets: LogicalOffsets, others: OtherBrokers) {
    this.#broker = broker
    this.#offsets = offsets
    this.#otherBrokers = others
  }

  start(): void {
    const { host, store } = this.#broker
    this.#timer?.cancel()
    this.#timer = host.clock.after(INTERVAL_MS, () => {
      this.start()
      const { hour } = host.clock.localTime(host.clock.nowMs())
      if (store.settings.retention.deleteWhen.includes(hour)) void this.#cleanAll()
    })
  }

  stop(): void {
    this.#timer?.cancel()
    this.#timer = undefined
  }

  get #mayChange(): boolean {
    return this.#timer !== undefined && !this.#broker.topics.isCopy
  }

  async #cleanAll(): Promise<void> {
    const { host, mappings } = this.#broker
    for (const topic of mappings.all()) {
      if (!this.#mayChange) return
      try {
        await this.#clean(topic)
      } catch (error) {
        const fields = { topic: topic.mapping.topic, error: messageOf(error) }
        host.log.warn(fields, 'could not look for expired segments of a static topic; retrying later')
      }
    }
  }

  async #clean(topic: StaticTopic): Promise<void> {
    const { host, mappings } = this.#broker
    const { mapping } = topic
    const hostedQueues = new Map(mapping.hostedQueues)
    const cleaned = await this.#queuesMovedAgain(mapping)
    for (const id of cleaned) hostedQueues.delete(id)
    for (const led of topic.led) {
      if (!(await this.#releaseOldest(led))) continue
      hostedQueues.set(led.id, mapping.hostedQueues.get(led.id)?.slice(1) ?? [])
      cleaned.push(led.id)
    }
    // Check again, because a tool may have changed the topic in the meantime.
    if (cleaned.length === 0 || !this.#mayChange || mappings.get(mapping.topic) !== topic) return
    mappings.put({ ...mapping, hostedQueues })
    host.log.info({ topic: mapping.topic, queueIds: cleaned }, 'removed expired segments of a static topic')
  }

  /**
   * Moves the groups in the oldest segment to the next one, if the oldest has no messages. Without an offset
   * they would start as new groups, and skip their backlog.
   * @returns whether the segment can be removed
   */
  async #releaseOldest(led: LedQueue): Promise<boolean> {
    const [oldest, next] = this.#offsets.segmentsOf(led)
    if (!oldest || !next) return false
    const { queue, store } = oldest
    if ((await store.min(queue)) < (await store.max(queue))) return false
    for (const group of await store.groupsOf(led.topic)) {
      const offset = await this.#offsets.committed(group, led)
      if (offset !== undefined && offset < next.segment.logicOffset && this.#mayChange)
        await next.store.commit(group, next.queue, next.segment.startOffset)
    }
    return true
  }

  /** Returns the queues that moved from this broker to another, and have since moved again. */
  async #queuesMovedAgain({ bname, epoch, hostedQueues, topic }: QueueMapping): Promise<number[]> {
    const asked = new Map<string, QueueMapping | undefined>()
    const ids: number[] = []
    for (const [id, segments] of hostedQueues) {
      const last = lastMappingItem(segments)
      if (last.bname === bname) continue
      if (!asked.has(last.bname)) asked.set(last.bname, await this.#otherBrokers.mappingAt(last.bname, topic))
      const theirs = asked.get(last.bname)
      const known = theirs?.hostedQueues.get(id)
      if (theirs?.epoch === epoch && (!known || lastMappingItem(known).gen > last.gen)) ids.push(id)
    }
    return ids
  }
}
