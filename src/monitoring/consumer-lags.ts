import { type Sample, SERIES_MAX } from '../base/metric.ts'
import { WorkSlices } from '../base/work-slices.ts'
import type { Broker } from '../broker/broker.ts'
import type { GroupTopicState } from '../broker/topics/offsets/consumer-offsets.ts'
import { groupExists, isLagKnown, isSubscribed, shownLagIn } from '../broker/topics/offsets/unread.ts'
import { ownLagIn } from '../broker/topics/retries/retry-lags.ts'
import { hasSystemPrefix, isRetryTopic, poppedTopicOf } from '../protocol/model/names.ts'
import type { ConsumeQueue } from '../store/consume-queue/consume-queue.ts'

/** A consumer group's lag in one topic. */
export interface Lag {
  readonly labels: Sample['labels']
  readonly group: string
  /** The topic that stores the messages. For retries of popped messages, the labels name the original topic instead. */
  readonly topic: string
  behind: number
  /** The sum, over all queues, of the offset that the group consumes next. */
  consumed: number
  /** The sum, over all queues, of how far the committed offset is beyond the queue's end. */
  ahead: number
  inFlight: number
  /** Age of the oldest message not yet consumed, in ms. */
  latencyMs: number
}

const QUEUES_PER_SLICE = 2048

/** Each broker's running lag calculation, which concurrent scrapes share. */
const runningCalculations = new WeakMap<Broker, Promise<Lag[]>>()

/** Calculates the lags of all consumer groups, in time slices. */
export function lagsOf(broker: Broker): Promise<readonly Lag[]> {
  const reading =
    runningCalculations.get(broker) ??
    new LagCalculation(broker).read().finally(() => runningCalculations.delete(broker))
  runningCalculations.set(broker, reading)
  return reading
}

class LagCalculation {
  readonly #broker: Broker
  readonly #slices: WorkSlices
  readonly #lags = new Map<string, Lag>()

  constructor(broker: Broker) {
    this.#broker = broker
    this.#slices = new WorkSlices(broker.host.clock, QUEUES_PER_SLICE)
  }

  async read(): Promise<Lag[]> {
    for (const offsets of this.#broker.offsets.all()) {
      if (this.#slices.isDue()) await this.#slices.pause()
      const lag = this.#isConsumed(offsets) ? this.#lagOf(offsets) : undefined
      if (lag) await this.#addQueues(lag, offsets)
    }
    return [...this.#lags.values()]
  }

  /** Whether a group still consumes a topic. After unsubscribing, it keeps its offsets but has no lag there. */
  #isConsumed({ group, hasBegun, topic }: GroupTopicState): boolean {
    if (!hasBegun || !this.#broker.topics.get(topic) || !groupExists(this.#broker, group)) return false
    // Always count retry topics, because consumers that pop do not subscribe to them.
    return isRetryTopic(topic) || isSubscribed(this.#broker, group, topic)
  }

  /** Finds or creates the lag entry of a group and topic. Undefined if the series limit is reached. */
  #lagOf(offsets: GroupTopicState): Lag | undefined {
    const labels = retryLabels(this.#broker, offsets)
    // Key by labels, because a group can have two retry topics per topic: one in each naming version.
    const key = `${labels.topic} ${labels.consumer_group} ${labels.is_retry}`
    const { group, topic } = offsets
    if (!this.#lags.has(key) && this.#lags.size < SERIES_MAX)
      this.#lags.set(key, {
        labels,
        group,
        topic,
        behind: 0,
        consumed: 0,
        ahead: 0,
        inFlight: 0,
        latencyMs: 0,
      })
    return this.#lags.get(key)
  }

  async #addQueues(lag: Lag, offsets: GroupTopicState): Promise<void> {
    const { store, topics } = this.#broker
    const queueCount = topics.get(offsets.topic)?.readQueueNums ?? 0
    const existing = store.queues.finderOf(offsets.topic)
    // Store times never decrease along the log, so only the oldest unconsumed record needs to be read.
    let oldestAt = Number.POSITIVE_INFINITY
    for (let queueId = 0; queueId < queueCount; queueId++) {
      if (this.#slices.isDue()) await this.#slices.pause()
      const queue = isLagKnown(this.#broker, offsets, queueId) ? existing(queueId) : undefined
      if (!queue) continue
      const all = shownLagIn(this.#broker, offsets, queue)
      const counting = ownLagIn(this.#broker, offsets.group, queue, all)
      const unread = counting ? await counting : { lag: all, next: queue.maxOffset - all }
      addQueue(lag, offsets, queue, unread)
      if (unread.lag === 0 || this.#addRemoteAge(lag, queue, unread.next)) continue
      const { next } = unread
      const recordAt = this.#cachedLogOffset(queue, next) ?? (await store.search.positionFrom(queue, next))
      oldestAt = Math.min(oldestAt, recordAt ?? oldestAt)
    }
    await this.#addAge(lag, oldestAt)
  }

  /** Updates the lag's latency with a message's age if the message is only in tiered storage; returns true if so. */
  #addRemoteAge(lag: Lag, queue: ConsumeQueue, offset: number): boolean {
    const { store } = this.#broker
    const storedMs = store.sealed.remoteMs(queue, offset)
    if (storedMs !== undefined) lag.latencyMs = Math.max(lag.latencyMs, store.time.ageMs(storedMs))
    return storedMs !== undefined
  }

  async #addAge(lag: Lag, recordAt: number): Promise<void> {
    const { store } = this.#broker
    const storedMs = Number.isFinite(recordAt) ? await store.search.storedMs(recordAt) : undefined
    if (storedMs !== undefined) lag.latencyMs = Math.max(lag.latencyMs, store.time.ageMs(storedMs))
  }

  /**
   * Returns a message's log offset if that needs no disk read. A record that is not local counts as the log's oldest.
   */
  #cachedLogOffset(queue: ConsumeQueue, offset: number): number | undefined {
    if (!this.#broker.views.of(queue).isLocal(offset)) return this.#broker.store.log.minOffset
    return offset >= queue.tail.from ? queue.tail.recordAt(offset) : undefined
  }
}

function addQueue(
  lag: Lag,
  offsets: GroupTopicState,
  queue: ConsumeQueue,
  { lag: behind, next }: { readonly lag: number; readonly next: number },
): void {
  const { maxOffset, queueId } = queue
  const ahead = Math.max(0, (offsets.get(queueId) ?? 0) - maxOffset)
  lag.behind += behind
  lag.consumed += next + ahead
  lag.ahead += ahead
  lag.inFlight += Math.max(0, Math.min(offsets.lastPullOffset(queueId) - next, behind))
}

/** Returns the labels of a group and topic. Retries of popped messages are labelled with their original topic. */
export function retryLabels(broker: Broker, { group, topic }: GroupTopicState): Record<string, string> {
  const labels = groupLabels(broker, { group, topic: poppedTopicOf(group, topic) })
  labels.is_retry = String(isRetryTopic(topic))
  return labels
}

export function groupLabels(
  { topics }: Broker,
  { group, topic }: Pick<GroupTopicState, 'group' | 'topic'>,
): Record<string, string> {
  const isSystem = topics.isSystem(topic) || hasSystemPrefix(group)
  return { topic, consumer_group: group, is_system: String(isSystem) }
}
