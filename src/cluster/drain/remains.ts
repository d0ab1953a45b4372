import { utcText } from '../../base/host/utc-text.ts'
import { pushAll } from '../../base/lists.ts'
import { WorkSlices } from '../../base/work-slices.ts'
import { GroupReports } from '../../broker/admin/reports/group-reports.ts'
import type { Broker } from '../../broker/broker.ts'
import { keptMsOf } from '../../broker/retention/retention-rule.ts'
import { TimerKind } from '../../broker/send/timer/index/timer-entry.ts'
import type { Topic } from '../../broker/tables/metadata/topic-table.ts'
import { groupExists, isSubscribed, lagIn } from '../../broker/topics/offsets/unread.ts'
import { shareOf, TOPICS } from '../../protocol/catalogue/topics.ts'
import { DOCTOR_TOPIC } from '../../protocol/model/change-scope.ts'
import { groupOfTopic, isDlqTopic, isSystemGroup } from '../../protocol/model/names.ts'
import type { WantedTopic } from '../../protocol/peer/copy-calls.ts'
import type { DrainFeature, RemainsKind, RemainsSearch } from './drain-feature.ts'
import { countSentence, listSentence } from './sentences.ts'

/** Maximum number of timers to read when searching for the last one. */
const TIMERS_READ_MAX = 100_000

const LEFTOVER_KINDS = {
  backlog: { what: 'backlog', advice: 'Run the consumers, or use ternmq offset skip' },
  retries: { what: 'retries', advice: 'Run the consumers' },
  pops: { what: 'popped messages without an ack', advice: 'Run the consumers' },
  letters: { what: 'dead letters', advice: 'Use ternmq dlq redrive, or export and delete their topic' },
  unread: {
    what: 'messages that no consumer group reads',
    advice:
      'Consume them, wait until they expire, or use ternmq message export and ternmq topic delete --broker',
  },
  kept: {
    what: 'messages that compaction or a long retention keeps after their consumption',
    advice: 'Copy them with ternmq message export if you need them, and use ternmq topic delete --broker',
  },
  local: { what: 'static or disputed topics', advice: 'Remap or delete them, or use ternmq cluster resolve' },
} as const

/** Returns the consumer groups for which a topic's messages wait. Broadcasting groups keep their own offsets. */
export function consumerGroupsOf(broker: Broker, topic: string): string[] {
  const { clients, offsets } = broker
  return [...new Set([...offsets.groupsOf(topic), ...clients.groupsSubscribedTo(topic)])].filter(
    (group) =>
      groupExists(broker, group) &&
      !isSystemGroup(group) &&
      isSubscribed(broker, group, topic) &&
      clients.consumerGroup(group)?.messageModel !== 'BROADCASTING',
  )
}

/** A one-time search for the messages that a drained group still has to deliver. */
export class LeftoverMessageSearch implements RemainsSearch {
  readonly feeds: readonly WantedTopic[]
  readonly slices: WorkSlices
  readonly #broker: Broker
  readonly #features: readonly DrainFeature[]
  readonly #leftoversByKind = new Map<RemainsKind, string[]>()

  constructor(broker: Broker, feeds: readonly WantedTopic[]) {
    this.feeds = feeds
    this.slices = new WorkSlices(broker.host.clock)
    this.#broker = broker
    this.#features = broker.features
  }

  /** Returns one sentence for each kind of leftover message, with advice for the operator. */
  async find(): Promise<string[]> {
    const { topics } = this.#broker
    const waiting = await this.#describeWaiting()
    const fed = new Set(this.feeds.map(({ name }) => name))
    for (const topic of topics.all()) {
      if (this.slices.isDue(8)) await this.slices.pause()
      if (!topic.isSystem && !topic.isDeleted && topic.name !== DOCTOR_TOPIC)
        await this.#countTopic(topic, fed.has(topic.name))
    }
    const ofFeatures = this.#features.flatMap((feature) => feature.remains?.(this) ?? [])
    return [
      ...[...this.#leftoversByKind].flatMap(([{ advice, what }, items]) => listSentence(what, items, advice)),
      // Check again, because a consumer may have sent a message back for retry meanwhile.
      ...(waiting.length > 0 ? waiting : await this.#describeWaiting()),
      ...ofFeatures,
    ]
  }

  async #countTopic(topic: Topic, isFed: boolean): Promise<void> {
    const { name } = topic
    const { catalogue, mappings, store } = this.#broker
    const owner = groupOfTopic(name)
    const isShared =
      shareOf(catalogue.get(TOPICS, name), catalogue.group) && !catalogue.isDisputedHere(TOPICS.name, name)
    if (owner === undefined && (mappings.get(name) || !isShared)) this.#add(LEFTOVER_KINDS.local, name)
    if (!store.queues.has(name)) return
    const ownReaders: string[] = []
    for (const feature of this.#features) {
      const counting = feature.topicRemains?.(topic, this)
      if (counting) pushAll(ownReaders, await counting)
    }
    const readers = consumerGroupsOf(this.#broker, name).filter((group) => !ownReaders.includes(group))
    for (const group of readers) this.#countConsumerLag(name, group)
    if (owner === undefined && this.#keepsHistory(name))
      this.count(LEFTOVER_KINDS.kept, this.#messageCountOf(name), name)
    else if (readers.length + ownReaders.length === 0 && !isFed) await this.#countUnreadTopic(name, owner)
  }

  async #countUnreadTopic(name: string, owner: string | undefined): Promise<void> {
    if (owner !== undefined && isDlqTopic(name)) {
      const { all, open = all } = await GroupReports.of(this.#broker).letters.of(owner)
      this.count(LEFTOVER_KINDS.letters, open, name)
    } else
      this.count(
        owner === undefined ? LEFTOVER_KINDS.unread : LEFTOVER_KINDS.retries,
        this.#messageCountOf(name),
        name,
      )
  }

  #keepsHistory(topic: string): boolean {
    const { policies, store } = this.#broker
    const [policy, brokerMs] = [policies.of(topic), store.keptMs]
    return policy.isCompacted || keptMsOf(policy, brokerMs) > brokerMs
  }

  #messageCountOf(topic: string): number {
    const { store, views } = this.#broker
    return store.queues.allOf(topic).reduce((sum, queue) => sum + views.of(queue, 'all').lag(), 0)
  }

  #countConsumerLag(topic: string, group: string): void {
    const { inFlight, offsets, store } = this.#broker
    const state = offsets.find(group, topic)
    let [lag, held] = [0, 0]
    for (const queue of store.queues.allOf(topic)) {
      lag += lagIn(this.#broker, state, queue)
      if (state) held += inFlight.heldCount(state, queue.queueId)
    }
    this.count(
      groupOfTopic(topic) === undefined ? LEFTOVER_KINDS.backlog : LEFTOVER_KINDS.retries,
      lag,
      `${topic} for ${group}`,
    )
    this.count(LEFTOVER_KINDS.pops, held, `${topic} for ${group}`)
  }

  /** Describes the messages that are not in their queues yet, such as timers. */
  async #describeWaiting(): Promise<string[]> {
    const broker = this.#broker
    const ofFeatures: string[] = []
    for (const feature of this.#features)
      if (feature.waitingRemains) pushAll(ofFeatures, await feature.waitingRemains())
    const { end, indexed } = broker.timers.progress
    const timers = broker.timers
      .counts()
      .all.reduce((sum, { count }) => sum + Math.max(count, 0), end - indexed)
    return [
      ...ofFeatures,
      ...countSentence(
        'timers',
        timers,
        `The last is due at ${await this.#lastTimerText()}. Wait, or recall them: see ternmq delay list`,
      ),
    ]
  }

  async #lastTimerText(): Promise<string> {
    let [count, isRolled, lastMs] = [0, false, this.#broker.host.clock.nowMs()]
    for await (const { dueMs, kind } of this.#broker.timers.upcoming()) {
      lastMs = dueMs
      isRolled ||= kind === TimerKind.ROLL
      if (++count === TIMERS_READ_MAX) break
      if (this.slices.isDue()) await this.slices.pause()
    }
    return `${utcText(lastMs)}${isRolled || count === TIMERS_READ_MAX ? ' or later' : ''}`
  }

  count(kind: RemainsKind, count: number, place: string): void {
    if (count > 0) this.#add(kind, `${count} in ${place}`)
  }

  #add(kind: RemainsKind, item: string): void {
    if (!this.#leftoversByKind.get(kind)?.push(item)) this.#leftoversByKind.set(kind, [item])
  }
}
