import { forEachInSteps, type Steps } from '../../../../base/steps.ts'
import { WorkSlices } from '../../../../base/work-slices.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { keptMsOf } from '../../../../broker/retention/retention-rule.ts'
import { sortedInSlices } from '../../../../broker/tables/metadata/metadata-page.ts'
import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import type { VisibleNames } from '../../../../broker/tables/metadata/visible-names.ts'
import type { GroupTopicState } from '../../../../broker/topics/offsets/consumer-offsets.ts'
import { storedMsAt } from '../../../../broker/topics/offsets/stored-time.ts'
import { isSubscribed } from '../../../../broker/topics/offsets/unread.ts'
import type {
  BrokerConsumeStats,
  ConsumeStats,
  OffsetWrapper,
} from '../../../../protocol/body/consume-stats.ts'
import type { QueueTimeSpan } from '../../../../protocol/body/consume-time-span.ts'
import type { QueueMove } from '../../../../protocol/body/offset-moves.ts'
import type { MessageQueue } from '../../../../protocol/model/message-queue.ts'
import { poppedTopicOf } from '../../../../protocol/model/names.ts'

/** Higher than all offsets. Means that a group needs no correction (RocketMQ returns Java's Long.MAX_VALUE). */
const OFFSET_INFINITE = 9_223_372_036_854_775_807n

/** Constant progress of a queue that has never had a message. Avoids looking up the queue's folder each time. */
const UNUSED_QUEUE: OffsetWrapper = { brokerOffset: 0, consumerOffset: 0, pullOffset: 0, lastTimestamp: 0 }
const NO_SPAN = { minTimeStamp: -1, maxTimeStamp: -1, consumeTimeStamp: -1, delayTime: 0 } as const

/** Minimum JSON size of one queue's progress, without topic and broker names. */
const QUEUE_BYTES_MIN = 110

interface GroupTopic {
  readonly group: string
  readonly topic: string
}

/** Requests one page of the progress of all consumer groups. */
export interface ProgressRequest {
  /** Whether to include only ordered topics. */
  readonly isOrderOnly: boolean
  /** Where the page begins. Empty names come before all others. */
  readonly from: GroupTopic
  /** Size limit of a page. The page ends as soon as its JSON is certain to exceed it. */
  readonly bytesMax: number
  /** The topics and groups that the caller may see. Default: all. */
  readonly visible?: VisibleNames | undefined
}

interface PageInProgress extends ProgressRequest {
  readonly stats: {
    totalDiff: number
    totalInflightDiff: number
    readonly consumeStats: Map<string, ConsumeStats[]>
  }
  bytes: number
}

export interface ProgressPage {
  /** The progress on this page. The totals cover only this page. */
  readonly stats: BrokerConsumeStats
  /** Where the next page begins; undefined after the last one. */
  readonly next: GroupTopic | undefined
}

/**
 * Progress of consumer groups (docs/protocol/requests.md#administration). Methods that read many
 * queues yield to other work.
 */
export class ConsumeProgress {
  readonly #broker: Broker

  constructor(broker: Broker) {
    this.#broker = broker
  }

  /**
   * Returns the progress of one group.
   * @param topics topics to include, even if the group does not subscribe to them; empty: `topic`,
   *   or all topics in which the group has offsets
   */
  async ofGroup(group: string, topics: readonly string[], topic: string | undefined): Promise<ConsumeStats> {
    const slices = this.#slices()
    const asked = topic === undefined ? this.#broker.offsets.topicsOf(group) : [topic]
    const wanted =
      topics.length > 0 ? topics : asked.filter((name) => isSubscribed(this.#broker, group, name))
    const offsetTable = new Map<MessageQueue, OffsetWrapper>()
    let consumeTps = 0
    for (const name of new Set(wanted)) {
      const known = this.#broker.topics.get(name)
      if (!known) continue
      const offsets = this.#broker.offsets.find(group, name)
      await this.#addQueues(offsetTable, slices, known, offsets, known.readQueueNums)
      consumeTps += offsets?.gets.tps(this.#broker.host.clock.monoMs()) ?? 0
    }
    return { offsetTable: this.#markMissingOffsets(group, offsetTable), consumeTps }
  }

  /**
   * Reports -1 for a segment of a static topic in which the group has no offset. RocketMQ's tools then look
   * at the older segments.
   */
  #markMissingOffsets(
    group: string,
    table: Map<MessageQueue, OffsetWrapper>,
  ): Map<MessageQueue, OffsetWrapper> {
    const { mappings, offsets } = this.#broker
    for (const [queue, wrapper] of table) {
      const { queueId, topic } = queue
      if (mappings.get(topic) && offsets.find(group, topic)?.get(queueId) === undefined)
        table.set(queue, { ...wrapper, consumerOffset: -1 })
    }
    return table
  }

  /** Returns one page of the progress of all groups, sorted by group and topic. */
  async ofBroker(request: ProgressRequest): Promise<ProgressPage> {
    const { groups, settings } = this.#broker
    const slices = this.#slices()
    const brokerAddr = `${settings.advertised.host}:${settings.advertised.port}`
    const stats = { brokerAddr, totalDiff: 0, totalInflightDiff: 0, consumeStats: new Map() }
    const page: PageInProgress = { ...request, stats, bytes: 0 }
    const names = groups.configs().map(({ groupName }) => groupName)
    for (const group of await this.#sortedFrom(request.from.group, names)) {
      if (slices.isDue()) await slices.pause()
      if (page.visible && !page.visible.hasGroup(group)) continue
      const topic = page.bytes > page.bytesMax ? '' : await this.#addGroup(page, group, slices)
      if (topic !== undefined) return { stats, next: { group, topic } }
    }
    return { stats, next: undefined }
  }

  /** @returns the first topic that does not fit into the page; undefined if all do */
  async #addGroup(page: PageInProgress, group: string, slices: WorkSlices): Promise<string | undefined> {
    const { offsets, settings } = this.#broker
    const { from, stats } = page
    const ofGroup: ConsumeStats[] = []
    stats.consumeStats.set(group, ofGroup)
    page.bytes += group.length
    for (const topic of await this.#sortedFrom(
      group === from.group ? from.topic : '',
      offsets.topicsOf(group),
    )) {
      if (slices.isDue()) await slices.pause()
      if (page.visible && !page.visible.hasTopic(poppedTopicOf(group, topic))) continue
      if (page.bytes > page.bytesMax) return topic
      const ofTopic = await this.#topicProgress({ group, topic }, page.isOrderOnly, slices)
      if (!ofTopic) continue
      ofGroup.push(ofTopic)
      page.bytes += ofTopic.offsetTable.size * (QUEUE_BYTES_MIN + settings.brokerName.length + topic.length)
      for (const { brokerOffset, consumerOffset, pullOffset } of ofTopic.offsetTable.values()) {
        stats.totalDiff += brokerOffset - consumerOffset
        stats.totalInflightDiff += pullOffset - consumerOffset
      }
    }
    return undefined
  }

  #sortedFrom(first: string, names: readonly string[]): Promise<string[]> {
    const rest = names.filter((name) => name >= first)
    return sortedInSlices(rest, (name) => name, this.#broker.host.clock)
  }

  /** Returns a group's progress in a topic. Undefined if the report on all groups omits this topic. */
  async #topicProgress(
    { group, topic: name }: GroupTopic,
    isOrderOnly: boolean,
    slices: WorkSlices,
  ): Promise<ConsumeStats | undefined> {
    const { host, offsets, topics } = this.#broker
    const [topic, state] = [topics.get(name), offsets.find(group, name)]
    if (!topic || !state || (isOrderOnly && !topic.config.order) || !isSubscribed(this.#broker, group, name))
      return undefined
    const offsetTable = new Map<MessageQueue, OffsetWrapper>()
    const { config, readQueueNums } = topic
    const open = readQueueNums > config.readQueueNums ? readQueueNums : 0
    await this.#addQueues(offsetTable, slices, topic, state, Math.max(config.writeQueueNums, open))
    return { offsetTable, consumeTps: state.gets.tps(host.clock.monoMs()) }
  }

  /**
   * Returns the age of the messages in a topic's queues, and the delay of a group.
   * @throws MqError topicNotExist
   */
  async timeSpans(group: string, topic: string): Promise<QueueTimeSpan[]> {
    const slices = this.#slices()
    const { config } = this.#broker.topics.require(topic)
    const existing = this.#broker.store.queues.finderOf(topic)
    const spans: QueueTimeSpan[] = []
    for (let queueId = 0; queueId < config.writeQueueNums; queueId++) {
      if (slices.isDue()) await slices.pause()
      const messageQueue = { topic, brokerName: this.#broker.settings.brokerName, queueId }
      spans.push(existing(queueId) ? await this.#timeSpan(group, messageQueue) : { messageQueue, ...NO_SPAN })
    }
    return spans
  }

  /** How long a group can read a topic's records. Undefined: as long as the log keeps them. */
  retentionMs(group: string, topic: string): number | undefined {
    const { policies, store, views } = this.#broker
    const policy = policies.of(topic)
    const applies = policy.ownsExpiry && (policy.isAdopted || views.scopeOf(group) === 'topic')
    return applies ? keptMsOf(policy, store.keptMs) : undefined
  }

  /**
   * Returns the lowest offset of all groups in each queue of a topic, for a group that is to be
   * moved back to it. `OFFSET_INFINITE` if that group already has a lower offset.
   * @param ignoredGroups groups to ignore
   */
  *corrections(
    topic: string,
    compareGroup: string,
    ignoredGroups: ReadonlySet<string>,
  ): Steps<Map<number, number | bigint>> {
    const compared = this.#broker.offsets.find(compareGroup, topic)
    const corrections = new Map<number, number | bigint>()
    yield* forEachInSteps(yield* this.#smallestOffsets(topic, ignoredGroups), ([queueId, offset]) => {
      const isBehind = offset > (compared?.get(queueId) ?? offset)
      corrections.set(queueId, isBehind ? OFFSET_INFINITE : offset)
    })
    return corrections
  }

  /**
   * Copies the offsets of a group to another.
   * @param topic undefined: all topics in which the source has offsets
   * @param isOffline whether to include topics that the source does not subscribe to now
   * @throws MqError groupNotExist, invalidParameter if the target does not exist and may not be
   *   created
   */
  *cloning(source: string, target: string, topic: string | undefined, isOffline: boolean): Steps {
    const { groups, claims, offsetChanges, offsets, features, topics } = this.#broker
    claims.refuseChange(target, 'copy offsets to')
    groups.getOrCreate(target)
    if (claims.scopeOf(source) === 'topic') claims.assignScope(target, 'topic')
    for (const name of topic === undefined ? offsets.topicsOf(source) : [topic]) {
      yield
      const from = offsets.find(source, name)
      if (!from || !topics.get(name) || (!isOffline && !isSubscribed(this.#broker, source, name))) continue
      const to = offsets.of(target, name)
      const moves: QueueMove[] = []
      yield* forEachInSteps(from.offsets.keys(), (queueId) => {
        const [before, after] = [to.get(queueId), from.get(queueId)]
        if (after === undefined) return
        for (const feature of features) feature.offsetReplaced?.(target, { topic: name, queueId })
        if (after !== before) moves.push({ queueId, before, after })
      })
      offsetChanges.record({ kind: 'clone', group: target, topic: name, moves })
      yield* forEachInSteps(moves, ({ queueId, after = 0 }) => {
        // The topic may have been deleted since the previous step.
        if (!from.isDeleted) offsets.of(target, name).commit(queueId, after)
      })
    }
  }

  /** Returns the lowest offset of any group in each queue, ignoring offsets before the queue's first message. */
  *#smallestOffsets(topic: string, ignoredGroups: ReadonlySet<string>): Steps<Map<number, number>> {
    const { offsets, store, views } = this.#broker
    const existing = store.queues.finderOf(topic)
    const smallest = new Map<number, number>()
    for (const group of offsets.groupsOf(topic)) {
      yield
      const each = ignoredGroups.has(group) ? undefined : offsets.find(group, topic)
      if (!each) continue
      yield* forEachInSteps(each.offsets.keys(), (queueId) => {
        const offset = each.get(queueId)
        if (offset === undefined) return
        const queue = existing(queueId)
        if (queue && offset < views.of(queue).start) return
        smallest.set(queueId, Math.min(offset, smallest.get(queueId) ?? offset))
      })
    }
    return smallest
  }

  async #addQueues(
    table: Map<MessageQueue, OffsetWrapper>,
    slices: WorkSlices,
    { name }: Topic,
    offsets: GroupTopicState | undefined,
    queueNums: number,
  ): Promise<void> {
    const { brokerName } = this.#broker.settings
    const existing = this.#broker.store.queues.finderOf(name)
    for (let queueId = 0; queueId < queueNums; queueId++) {
      if (slices.isDue()) await slices.pause()
      const queue = { topic: name, brokerName, queueId }
      const isUnused = !existing(queueId) && !offsets?.get(queueId)
      table.set(queue, isUnused ? UNUSED_QUEUE : await this.#queueProgress(queue, offsets))
    }
  }

  async #queueProgress(queue: MessageQueue, offsets: GroupTopicState | undefined): Promise<OffsetWrapper> {
    const { queries, store, views } = this.#broker
    const brokerOffset = queries.max(queue)
    const committed = offsets?.get(queue.queueId) ?? 0
    const consumerOffset = views.at(queue, views.lagScopeOf(offsets?.group))?.next(committed) ?? committed
    const pulled = Math.min(offsets?.lastPullOffset(queue.queueId) ?? 0, brokerOffset)
    return {
      brokerOffset,
      consumerOffset,
      pullOffset: Math.max(consumerOffset, pulled),
      lastTimestamp: (await storedMsAt(store, queue, consumerOffset - 1)) ?? 0,
    }
  }

  async #timeSpan(group: string, messageQueue: MessageQueue): Promise<QueueTimeSpan> {
    const { offsets, queries, store, views } = this.#broker
    const maxOffset = queries.max(messageQueue)
    const next =
      offsets.find(group, messageQueue.topic)?.get(messageQueue.queueId) ?? queries.min(messageQueue)
    const view = views.at(messageQueue, views.lagScopeOf(group))
    const minTimeStamp = (await view?.estimatedStoredMsFrom()) ?? -1
    const nextMs = await view?.estimatedStoredMsFrom(next)
    return {
      messageQueue,
      minTimeStamp,
      maxTimeStamp: (await storedMsAt(store, messageQueue, maxOffset - 1)) ?? -1,
      consumeTimeStamp: (await storedMsAt(store, messageQueue, next - 1)) ?? minTimeStamp,
      delayTime: nextMs === undefined ? 0 : store.time.ageMs(nextMs),
    }
  }

  #slices(): WorkSlices {
    return new WorkSlices(this.#broker.host.clock)
  }
}
