import type { Clock, Timer } from '../../../base/host.ts'
import type { Scope } from '../../../base/scope.ts'
import { WorkSlices } from '../../../base/work-slices.ts'
import type { BrokerStats as BrokerStatsItems } from '../../../protocol/body/broker-stats-data.ts'
import { SystemGroup, SystemTopic } from '../../../protocol/model/names.ts'
import type { AppendWaiter } from '../../../store/append/pending-appends.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { BrokerSettings } from '../../broker-settings.ts'
import type { MessageType } from '../../tables/counts/message-type.ts'
import { Traffic, type TrafficUnit } from '../../tables/counts/traffic.ts'
import type { BrokerFeature } from '../../tables/lifecycle/broker-feature.ts'
import type { Topic, TopicEvent, TopicTable } from '../../tables/metadata/topic-table.ts'
import type { Quotas } from '../../tables/quotas/quotas.ts'
import type { ConsumerOffsets, GroupTopicState } from '../offsets/consumer-offsets.ts'
import { type BrokerCounters, SAMPLE_INTERVAL_MS } from './broker-counters.ts'
import { PutLatency } from './put-latency.ts'

/** The topic or group to which a counter belongs. After its deletion, the counter is no longer sampled. */
interface TrafficOwner {
  readonly isDeleted: boolean
}

const SAMPLES_PER_SLICE = 1024

const MINUTE_TICKS = 60_000 / SAMPLE_INTERVAL_MS

/**
 * Statistics of a broker by topic and group over a minute, an hour and a day: RocketMQ's
 * BrokerStatsManager. The counters are fields of the topic and of the group's offsets, so that
 * counting needs an addition but no lookup.
 */
export class BrokerStats implements BrokerFeature {
  /** Number of messages per topic that were fetched by clients whose group is unknown. */
  readonly withoutGroup = new WeakMap<Topic, number>()
  readonly putLatency: PutLatency
  readonly #clock: Clock
  readonly #scope: Scope
  readonly #counters: BrokerCounters
  readonly #topics: TopicTable
  readonly #offsets: ConsumerOffsets
  readonly #clusterName: string
  /** The counters that are sampled: those with at least one event. */
  readonly #sampledCounters = new Map<Traffic, TrafficOwner>()
  readonly #brokerAcks = new Traffic()
  readonly #brokerCheckPoints = new Traffic()
  readonly #brokerPuts = new Traffic()
  readonly #brokerGets = new Traffic()
  readonly #userPuts = new Traffic()
  readonly #userGets = new Traffic()
  readonly #store: MessageStore
  #tick = 0
  #timer: Timer | undefined

  constructor(parts: {
    clock: Clock
    scope: Scope
    counters: BrokerCounters
    topics: TopicTable
    offsets: ConsumerOffsets
    settings: BrokerSettings
    store: MessageStore
    quotas: Quotas
  }) {
    this.#clock = parts.clock
    this.#scope = parts.scope
    const { quotas } = parts
    quotas.onChange(() => {
      this.#pullQuotas = quotas.has('pull') ? quotas : undefined
    })
    this.#store = parts.store
    this.#counters = parts.counters
    this.#topics = parts.topics
    this.#offsets = parts.offsets
    this.#clusterName = parts.settings.brokerClusterName
    this.putLatency = new PutLatency(parts.clock, () => parts.counters.put)
  }

  start(): void {
    this.#timer?.cancel()
    this.#sample()
    this.#timer = this.#scope.after(SAMPLE_INTERVAL_MS, () => this.start())
  }

  follow(): void {
    this.start()
  }

  /** Stops sampling the counters of deleted topics and groups. */
  dropDeleted(): void {
    for (const [traffic, owner] of this.#sampledCounters)
      if (owner.isDeleted) this.#sampledCounters.delete(traffic)
  }

  /** Number of sampled counters of topics and groups. */
  get watchedCount(): number {
    return this.#sampledCounters.size
  }

  /** Counts a stored message and its bytes in the commit log. */
  put(topic: Topic, queueId: number, bytes: number, type: MessageType = 'normal', count = 1): void {
    const { puts } = topic
    if (puts.times === 0) this.#sampledCounters.set(puts, topic)
    puts.addIn(queueId, count, bytes)
    if (type !== 'normal') countByMessageType(topic, type, count, bytes)
    this.#counters.put += count
    this.#counters.putRecordBytes += bytes
    if (!topic.isSystem) this.#counters.userPut += count
  }

  /** Counts a delayed message that was delivered to its topic. It counts a second time there, as in RocketMQ. */
  delivered(topicName: string, queueId: number, bytes: number, type: 'delay' | 'due' = 'delay'): void {
    const topic = this.#topics.get(topicName)
    if (topic) this.put(topic, queueId, bytes, type)
  }

  /** Counts an event of a transactional or timer message for its destination topic, if that still exists. */
  countEvent(topicName: string, event: TopicEvent): void {
    const topic = this.#topics.get(topicName)
    if (!topic) return
    topic.events ??= new Map()
    topic.events.set(event, (topic.events.get(event) ?? 0) + 1)
  }

  /** Counts a due message of a delay level. RocketMQ counts it as fetched by a system group. */
  countDueDelay(level: number, bytes: number): void {
    const offsets = this.#offsets.of(SystemGroup.SCHEDULE_CONSUMER, SystemTopic.SCHEDULE)
    if (offsets.gets.times === 0) this.#sampledCounters.set(offsets.gets, offsets)
    offsets.gets.addIn(level - 1, 1, bytes)
  }

  /** Corrects the request count after the messages of one request were counted one by one. */
  countAsOneRequest(topic: Topic, queueId: number, count: number): void {
    const { puts } = topic
    if (puts.times === 0) this.#sampledCounters.set(puts, topic)
    puts.subtractRequests(queueId, count - 1)
  }

  /** Returns the append waiter to use for a message: `waiter` itself, or a wrapper that measures the latency. */
  timed(waiter: AppendWaiter | undefined, topic: Topic): AppendWaiter | undefined {
    return waiter && this.putLatency.isFree ? this.putLatency.beginMeasurement(waiter, topic.puts) : waiter
  }

  /** Counts a refused message. `waiter` is the result of `timed`. */
  refused(waiter: AppendWaiter | undefined): void {
    this.#counters.putFailed++
    if (waiter === this.putLatency) this.putLatency.cancel()
  }

  /** The quotas to charge fetches to. Set only while one limits fetching, so other fetches do not read the clock. */
  #pullQuotas: Quotas | undefined

  chargePull(topic: string, group: string | undefined, messages: number, bytes: number): void {
    this.#pullQuotas?.charge('pull', { topic, group }, { messages, bytes, nowMs: this.#clock.monoMs() })
  }

  /** Counts messages that a group has fetched, and charges them to the pull quotas. */
  fetched(topic: Topic, offsets: GroupTopicState, queueId: number, count: number, bytes: number): void {
    const { gets } = offsets
    if (gets.times === 0) this.#sampledCounters.set(gets, offsets)
    gets.addIn(queueId, count, bytes)
    if (!topic.isSystem) this.#counters.userFetched += count
    this.chargePull(topic.name, offsets.group, count, bytes)
  }

  /** Counts messages fetched by a client whose group is unknown. */
  fetchedWithoutGroup(topic: Topic, count: number, bytes: number): void {
    if (!topic.isSystem) this.#counters.userFetched += count
    this.withoutGroup.set(topic, (this.withoutGroup.get(topic) ?? 0) + count)
    this.chargePull(topic.name, undefined, count, bytes)
  }

  /** Counts the milliseconds that a request has waited for messages to be read from disk. */
  countDiskWait(offsets: GroupTopicState, queueId: number, ms: number): void {
    this.#counters.loadMsMax = Math.max(this.#counters.loadMsMax, ms)
    offsets.gets.took(queueId, ms)
  }

  /** Counts a message that a group has sent back for a retry. */
  sentBack(offsets: GroupTopicState): void {
    offsets.backs ??= this.#newSampledCounter(offsets)
    offsets.backs.add(1, 0)
  }

  /** Counts a dead letter of a group. */
  deadLettered(offsets: GroupTopicState): void {
    offsets.deadLetters ??= this.#newSampledCounter(offsets)
    offsets.deadLetters.add(1, 0)
  }

  /** Counts an acknowledged message of a pop consumer, or a changed invisible time. */
  acked(offsets: GroupTopicState): void {
    offsets.acks ??= this.#newSampledCounter(offsets)
    offsets.acks.add(1, 0)
    this.#brokerAcks.count++
  }

  /** Counts a check point for popped messages. */
  checkPointed(offsets: GroupTopicState): void {
    offsets.checkPoints ??= this.#newSampledCounter(offsets)
    offsets.checkPoints.add(1, 0)
    this.#brokerCheckPoints.count++
  }

  #newSampledCounter(owner: TrafficOwner): Traffic {
    const traffic = new Traffic()
    this.#sampledCounters.set(traffic, owner)
    return traffic
  }

  /**
   * Finds a statistic by RocketMQ's name and key: `TOPIC_PUT_NUMS` of a topic, `GROUP_GET_NUMS` of
   * `topic@group`, `BROKER_PUT_NUMS` of the cluster, and so on.
   * @returns undefined if nothing was ever counted for it
   */
  find(name: string, key: string): BrokerStatsItems | undefined {
    const [traffic, unit] = this.#trafficOf(name, key)
    if (traffic) return traffic.count > 0 ? traffic.stats(unit, this.#clock.monoMs()) : undefined
    return this.#queueStatOf(name, key)
  }

  /**
   * Finds a statistic of one queue. RocketMQ's QUEUE_GET_NUMS only counts due messages of the delay
   * levels. Here it also counts what groups fetch.
   */
  #queueStatOf(name: string, key: string): BrokerStatsItems | undefined {
    const [first = '', second = '', group = ''] = key.split('@')
    const [firstId, secondId] = [Number.parseInt(first, 10), Number.parseInt(second, 10)]
    const monoMs = this.#clock.monoMs()
    switch (name) {
      case 'QUEUE_PUT_NUMS':
        return this.#topics.get(first)?.puts.queueStats(secondId, 'count', monoMs)
      case 'QUEUE_PUT_SIZE':
        return this.#topics.get(first)?.puts.queueStats(secondId, 'bytes', monoMs)
      case 'QUEUE_GET_NUMS':
        return this.#offsets.find(group, first)?.gets.queueStats(secondId, 'count', monoMs)
      case 'QUEUE_GET_SIZE':
        return this.#offsets.find(group, first)?.gets.queueStats(secondId, 'bytes', monoMs)
      case 'TOPIC_PUT_LATENCY':
        return this.#topics.get(second)?.puts.queueStats(firstId, 'timedMs', monoMs)
      case 'GROUP_GET_LATENCY':
        return this.#offsets.find(group, second)?.gets.queueStats(firstId, 'ms', monoMs)
      default:
        return undefined
    }
  }

  #trafficOf(name: string, key: string): [Traffic | undefined, TrafficUnit] {
    switch (name) {
      case 'TOPIC_PUT_NUMS':
        return [this.#topics.get(key)?.puts, 'count']
      case 'TOPIC_PUT_SIZE':
        return [this.#topics.get(key)?.puts, 'bytes']
      case 'GROUP_GET_NUMS':
        return [this.#offsetsOf(key)?.gets, 'count']
      case 'GROUP_GET_SIZE':
        return [this.#offsetsOf(key)?.gets, 'bytes']
      case 'GROUP_ACK_NUMS':
        return [this.#offsetsOf(key)?.acks, 'count']
      case 'GROUP_CK_NUMS':
        return [this.#offsetsOf(key)?.checkPoints, 'count']
      case 'SNDBCK2DLQ_TIMES':
        return [this.#deadLettersOf(key), 'count']
      case 'SNDBCK_PUT_NUMS':
        return [this.#offsetsOf(key)?.backs, 'count']
      default:
        return [key === this.#clusterName ? this.#brokerTotalOf(name) : undefined, 'count']
    }
  }

  #brokerTotalOf(name: string): Traffic | undefined {
    this.#updateTotals()
    switch (name) {
      case 'BROKER_PUT_NUMS':
        return this.#brokerPuts
      case 'BROKER_GET_NUMS':
        return this.#brokerGets
      case 'BROKER_ACK_NUMS':
        return this.#brokerAcks
      case 'BROKER_CK_NUMS':
        return this.#brokerCheckPoints
      case 'BROKER_PUT_NUMS_WITHOUT_SYSTEM_TOPIC':
        return this.#userPuts
      case 'BROKER_GET_NUMS_WITHOUT_SYSTEM_TOPIC':
        return this.#userGets
      default:
        return undefined
    }
  }

  /** Returns a group's state in a topic. @param key `topic@group` */
  #offsetsOf(key: string): GroupTopicState | undefined {
    const at = key.indexOf('@')
    return at < 0 ? undefined : this.#offsets.find(key.slice(at + 1), key.slice(0, at))
  }

  /** @param key a key of RocketMQ's commercial statistics: `Owner@topic@group@SEND_BACK_TO_DLQ` */
  #deadLettersOf(key: string): Traffic | undefined {
    const [owner, topic = '', group = '', type] = key.split('@')
    const isWanted = owner === 'Owner' && type === 'SEND_BACK_TO_DLQ'
    return isWanted ? this.#offsets.find(group, topic)?.deadLetters : undefined
  }

  #sample(): void {
    const monoMs = this.#clock.monoMs()
    const tick = this.#tick++
    this.#counters.sample(this.#store.copied.count)
    this.#sampleTotals(tick, monoMs)
    void this.#sampleWatched(tick)
    if (tick > 0 && tick % MINUTE_TICKS === 0) this.putLatency.rollOverMinute()
  }

  async #sampleWatched(tick: number): Promise<void> {
    const slices = new WorkSlices(this.#clock, SAMPLES_PER_SLICE)
    let monoMs = this.#clock.monoMs()
    for (const [traffic, owner] of this.#sampledCounters) {
      if (owner.isDeleted) this.#sampledCounters.delete(traffic)
      else traffic.sample(tick, monoMs)
      if (!slices.isDue()) continue
      await slices.pause()
      monoMs = this.#clock.monoMs()
    }
  }

  /** Updates and samples the broker-wide counters. As in RocketMQ, they do not count requests. */
  #sampleTotals(tick: number, monoMs: number): void {
    this.#updateTotals()
    const totals = [this.#brokerPuts, this.#brokerGets, this.#userPuts, this.#userGets]
    for (const traffic of [...totals, this.#brokerAcks, this.#brokerCheckPoints]) traffic.sample(tick, monoMs)
  }

  #updateTotals(): void {
    const { put, fetched, userPut, userFetched } = this.#counters
    this.#brokerPuts.count = put
    this.#brokerGets.count = fetched
    this.#userPuts.count = userPut
    this.#userGets.count = userFetched
  }
}

function countByMessageType(topic: Topic, type: MessageType, count: number, bytes: number): void {
  topic.typedPuts ??= new Map()
  const counted = topic.typedPuts.get(type)
  if (counted) {
    counted.count += count
    counted.bytes += bytes
  } else topic.typedPuts.set(type, { count, bytes })
}
