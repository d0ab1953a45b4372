import { messageOf } from '../../base/errors.ts'
import { STEPS_PER_CLOCK_READ } from '../../base/work-slices.ts'
import { Destinations } from '../../broker/admin/reports/destinations.ts'
import { ReportSlices } from '../../broker/admin/reports/report-page.ts'
import type { Broker } from '../../broker/broker.ts'
import type { Topic } from '../../broker/tables/metadata/topic-table.ts'
import type { GroupTopicState } from '../../broker/topics/offsets/consumer-offsets.ts'
import { isLagKnown, isSubscribed, shownLagIn } from '../../broker/topics/offsets/unread.ts'
import { isSystemGroup } from '../../protocol/model/names.ts'
import { orIfUnreadable } from '../../store/consume-queue/unreadable-queues.ts'
import { logSpaceOf } from '../../store/retention/retention-plan.ts'
import { keyOf, type SampleFacts, type SampleValues, type TrendStore } from './trend-store.ts'

/** Measuring sizes may read the disk, so each sample measures only about this many queues, in rotation. */
const SIZED_QUEUES_MAX = 1000

interface Sum {
  inCount: number
  outCount: number
  lag: number
  readonly bytes: undefined
}

/** Samples one broker's traffic, lag and sizes into a `TrendStore`, in time slices. */
export class Sampler {
  readonly broker: Broker
  readonly #trendStore: TrendStore
  readonly #slices: ReportSlices
  /** Incoming message counts at the previous sample, by the object that holds the counter. 0 has no entry. */
  readonly #previousInCounts = new WeakMap<object, number>()
  readonly #previousOutCounts = new WeakMap<object, number>()
  /** The index of the topic whose size is measured next. */
  #nextSizedTopicIndex = 0
  #workCount = 0

  constructor(broker: Broker, book: TrendStore) {
    this.broker = broker
    this.#trendStore = book
    this.#slices = new ReportSlices(broker)
  }

  /**
   * Takes one sample.
   * @throws MqError busy if the broker stops meanwhile; the disk's error
   */
  async sample(): Promise<Omit<SampleFacts, 'spanMs'>> {
    const { counters, host, queues, role, store } = this.broker
    this.#workCount = 0
    const isLeading = !role.isSlave
    const counts = counters.ofAllProtocols()
    const inCount = counterDeltaOf(this.#previousInCounts, counters, counts.inCount)
    const outCount = counterDeltaOf(this.#previousOutCounts, counters, counts.outCount)
    const lag = await this.#sampleGroups(await this.#sampleTopics())
    const { epoch, isServing } = queues
    const backlog = await this.#sampleDestinations()
    const hasQueues = isServing && queues.isServing && queues.epoch === epoch
    const logBytes = store.confirmedEnd - store.log.minOffset
    const bytes = store.segments.local.reduce((sum, { layout }) => sum + layout.recordBytes, logBytes)
    this.#trendStore.addValues(keyOf({ kind: 'broker' }), {
      inCount,
      outCount,
      lag: lag + backlog,
      bytes,
    })
    const { freeBytes, totalBytes } = logSpaceOf(host.disk, store.settings)
    return {
      isLeading,
      hasQueues,
      diskUsedBytes: totalBytes - freeBytes,
      diskBytes: totalBytes,
      work: this.#workCount,
    }
  }

  /** Samples all topics, and returns the totals of each consumer group. */
  async #sampleTopics(): Promise<ReadonlyMap<string, Sum>> {
    const { offsets, topics } = this.broker
    const groups = new Map<string, Sum>()
    const [all, sizedFrom] = [topics.all(), this.#nextSizedTopicIndex]
    let sizedQueues = 0
    for (let index = 0; index < all.length; index++) {
      const topic = all[index] as Topic
      const sum = this.#topicOnlyTotals(topic)
      for (const state of offsets.statesOf(topic.name)) {
        this.#addConsumerGroup(topic, state, sum, getOrCreateSum(groups, state.group))
        if (this.#slices.isDue(topic.readQueueNums)) await this.#slices.pause()
      }
      const key = keyOf({ kind: 'topic', name: topic.name })
      const cost = index >= sizedFrom && sizedQueues < SIZED_QUEUES_MAX ? this.#sizeCostOf(topic, key) : 0
      const bytes = cost > 0 ? await this.#bytesOf(topic) : undefined
      if (sizedQueues < SIZED_QUEUES_MAX) this.#nextSizedTopicIndex = (index + 1) % all.length
      sizedQueues += cost
      if (this.#recordValues(key, { ...sum, bytes })) await this.#slices.pause()
    }
    return groups
  }

  #topicOnlyTotals(topic: Topic): Sum {
    const inCount = counterDeltaOf(this.#previousInCounts, topic, topic.puts.count)
    const outCount = counterDeltaOf(
      this.#previousOutCounts,
      topic,
      this.broker.stats.withoutGroup.get(topic) ?? 0,
    )
    return { ...emptySum(), inCount, outCount }
  }

  /** Measures a topic's size. Undefined after a read error, which must not stop the sampling of other topics. */
  async #bytesOf({ name }: Topic): Promise<number | undefined> {
    const { host, store } = this.broker
    const { sizes } = this.broker.retention
    try {
      return (await sizes.ofTopic(name)).liveBytes
    } catch (error) {
      if (!store.isOpen) throw error
      host.log.debug({ topic: name, error: messageOf(error) }, 'could not measure a topic for the history')
      return undefined
    }
  }

  /** The number of queues whose size must be measured for a topic. 0 for an unused topic, whose queues stay closed. */
  #sizeCostOf({ isDeleted, queues: { queueCount } }: Topic, key: string): number {
    return isDeleted ? 0 : Math.max(queueCount, Number(this.#trendStore.all.has(key)))
  }

  #addConsumerGroup(topic: Topic, state: GroupTopicState, ofTopic: Omit<Sum, 'bytes'>, ofGroup: Sum): void {
    const outCount = counterDeltaOf(this.#previousOutCounts, state, state.gets.count)
    ofTopic.outCount += outCount
    ofGroup.outCount += outCount
    const { broker } = this
    const { group } = state
    if (isSystemGroup(group) || !broker.groups.get(group) || !isSubscribed(broker, group, topic.name)) return
    ofGroup.inCount += ofTopic.inCount
    // A broadcasting group has no lag at the broker, because its members keep their own offsets.
    if (broker.clients.consumerGroup(group)?.isBroadcasting) return
    const lag = orIfUnreadable(0, () => this.#lagOf(topic, state))
    ofTopic.lag += lag
    // As in the summary reports, retries do not count towards a group's lag.
    if (!topic.isRetry) ofGroup.lag += lag
  }

  #lagOf(topic: Topic, state: GroupTopicState): number {
    const { broker } = this
    const existing = broker.store.queues.finderOf(topic.name)
    let lag = 0
    for (let queueId = 0; queueId < topic.readQueueNums; queueId++) {
      const queue = topic.isRetry || isLagKnown(broker, state, queueId) ? existing(queueId) : undefined
      if (queue) lag += shownLagIn(broker, state, queue)
    }
    this.#workCount += topic.readQueueNums
    return lag
  }

  /** Records the totals of each consumer group, and returns the sum of their lags. */
  async #sampleGroups(groups: ReadonlyMap<string, Sum>): Promise<number> {
    let lag = 0
    for (const [name, sum] of groups) {
      lag += sum.lag
      if (this.#recordValues(keyOf({ kind: 'group', name }), sum)) await this.#slices.pause()
    }
    return lag
  }

  /** Samples each queue of a virtual host. @returns the backlog of all queues and sessions, as in the overview */
  async #sampleDestinations(): Promise<number> {
    let backlog = 0
    const tally = (count: number): boolean => {
      backlog += count
      return true
    }
    for (const list of Destinations.of(this.broker).ofModules(tally))
      for (const each of list) {
        backlog += each?.backlog ?? 0
        if (this.#slices.isDue()) await this.#slices.pause()
        if (!each?.queue || !each.status) continue
        const { name, queue, status } = each
        const figures = {
          inCount: counterDeltaOf(this.#previousInCounts, queue, status.published),
          outCount: counterDeltaOf(this.#previousOutCounts, queue, status.delivered),
          lag: status.ready + status.unacked,
          bytes: each.bytes,
        }
        const key = keyOf({ kind: 'queue', vhost: queue.shape.space, name })
        if (this.#recordValues(key, figures)) await this.#slices.pause()
      }
    return backlog
  }

  /** Records one subject's values, and returns whether the time slice is used up. */
  #recordValues(key: string, figures: SampleValues): boolean {
    this.#workCount++
    return this.#slices.isDue(this.#trendStore.addValues(key, figures) ? STEPS_PER_CLOCK_READ : 1)
  }
}

function emptySum(): Sum {
  return { inCount: 0, outCount: 0, lag: 0, bytes: undefined }
}

function getOrCreateSum(sums: Map<string, Sum>, name: string): Sum {
  const sum = sums.get(name) ?? emptySum()
  sums.set(name, sum)
  return sum
}

function counterDeltaOf(counts: WeakMap<object, number>, owner: object, count: number): number {
  if (count === 0) return 0
  const before = counts.get(owner) ?? 0
  if (count !== before) counts.set(owner, count)
  return count < before ? count : count - before
}
