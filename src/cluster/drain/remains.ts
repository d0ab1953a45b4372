import { utcText } from '../../base/host/utc-text.ts'
import { WorkSlices } from '../../base/work-slices.ts'
import { levelsOf } from '../../modules/rocketmq/model/admin/pending-delays.ts'
import type { GroupBridge } from '../../modules/bridge/model/groups/group-bridge.ts'
import type { Broker } from '../../broker/broker.ts'
import type { Topic } from '../../broker/tables/metadata/topic-table.ts'
import { groupExists, isSubscribed, lagIn } from '../../broker/topics/offsets/unread.ts'
import { GroupReports } from '../../broker/admin/reports/group-reports.ts'
import { ParkedCount } from '../../modules/rocketmq/model/admin/parked-count.ts'
import { keptMsOf } from '../../broker/retention/retention-rule.ts'
import { TimerKind } from '../../broker/send/timer/index/timer-entry.ts'
import { shareOf, TOPICS } from '../../protocol/catalogue/topics.ts'
import { DOCTOR_TOPIC } from '../../protocol/model/change-scope.ts'
import { isLiteParent, liteRulesOf } from '../../protocol/model/lite-attributes.ts'
import { groupOfTopic, isDlqTopic, isSystemGroup } from '../../protocol/model/names.ts'
import type { WantedTopic } from '../../protocol/peer/copy-calls.ts'
import { counted, listed } from './sentences.ts'

/** The search for the last timer ends here. */
const TIMERS_READ_MAX = 100_000

const KINDS = {
  backlog: ['backlog', 'Run the consumers, or use ternmq offset skip'],
  retries: ['retries', 'Run the consumers'],
  pops: ['popped messages without an ack', 'Run the consumers'],
  letters: ['dead letters', 'Use ternmq dlq redrive, or export and delete their topic'],
  lite: ['backlog of lite topics', 'Run the consumers, or wait until the lite topics expire'],
  unread: [
    'messages that no consumer group reads',
    'Consume them, wait until they expire, or use ternmq message export and ternmq topic delete --broker',
  ],
  kept: [
    'messages that compaction or a long retention keeps after their consumption',
    'Copy them with ternmq message export if you need them, and use ternmq topic delete --broker',
  ],
  feeds: ['messages that bindings or sessions have not copied', 'The topic must be readable'],
  outboxes: ['messages in outboxes', 'The groups of their topics must run'],
  local: ['static or disputed topics', 'Remap or delete them, or use ternmq cluster resolve'],
} as const

type Kind = keyof typeof KINDS

/** The consumer groups for which the messages of a topic wait. Those that broadcast keep their own offsets. */
export function readersOf(broker: Broker, topic: string): string[] {
  const { clients, offsets } = broker
  return [...new Set([...offsets.groupsOf(topic), ...clients.groupsSubscribedTo(topic)])].filter(
    (group) =>
      groupExists(broker, group) &&
      !isSystemGroup(group) &&
      isSubscribed(broker, group, topic) &&
      clients.consumerGroup(group)?.messageModel !== 'BROADCASTING',
  )
}

/** Finds, once, what a group still has to deliver. */
export class Remains {
  readonly #broker: Broker
  readonly #slices: WorkSlices
  readonly #found = new Map<Kind, string[]>()

  constructor(broker: Broker) {
    this.#broker = broker
    this.#slices = new WorkSlices(broker.host.clock)
  }

  /** One sentence for each kind, with what the operator can do. */
  async find({ outboxes, source }: GroupBridge, feeds: readonly WantedTopic[]): Promise<string[]> {
    const { hostDirectory, topics } = this.#broker
    const waiting = await this.#waiting()
    const fed = new Set(feeds.map(({ name }) => name))
    for (const topic of topics.all()) {
      if (this.#slices.isDue(8)) await this.#slices.pause()
      if (!topic.isSystem && !topic.isDeleted && topic.name !== DOCTOR_TOPIC)
        await this.#visit(topic, fed.has(topic.name))
    }
    for (const feed of feeds) this.#count('feeds', source.lagOf(feed), feed.name)
    for (const { count, target } of outboxes.all) this.#count('outboxes', count, target.topic)
    return [
      ...[...this.#found].flatMap(([kind, items]) => listed(KINDS[kind][0], items, KINDS[kind][1])),
      // a consumer may have returned a message meanwhile
      ...(waiting.length > 0 ? waiting : await this.#waiting()),
      ...listed('virtual hosts with queues or sessions', hostDirectory.blocking(), 'Empty and delete those'),
    ]
  }

  async #visit({ config, name }: Topic, isFed: boolean): Promise<void> {
    const { catalogue, mappings, store } = this.#broker
    const owner = groupOfTopic(name)
    const isShared =
      shareOf(catalogue.get(TOPICS, name), catalogue.group) && !catalogue.isDisputedHere(TOPICS.name, name)
    if (owner === undefined && (mappings.get(name) || !isShared)) this.#add('local', name)
    if (!store.queues.has(name)) return
    const liteReaders = isLiteParent(config) ? await this.#visitLite(name) : []
    const readers = readersOf(this.#broker, name).filter((group) => !liteReaders.includes(group))
    for (const group of readers) this.#visitReader(name, group)
    if (owner === undefined && this.#keepsHistory(name)) this.#count('kept', this.#sizeOf(name), name)
    else if (readers.length + liteReaders.length === 0 && !isFed) await this.#visitUnread(name, owner)
  }

  async #visitUnread(name: string, owner: string | undefined): Promise<void> {
    if (owner !== undefined && isDlqTopic(name)) {
      const { all, open = all } = await GroupReports.of(this.#broker).letters.of(owner)
      this.#count('letters', open, name)
    } else this.#count(owner === undefined ? 'unread' : 'retries', this.#sizeOf(name), name)
  }

  #keepsHistory(topic: string): boolean {
    const { policies, store } = this.#broker
    const [policy, brokerMs] = [policies.of(topic), store.keptMs]
    return policy.isCompacted || keptMsOf(policy, brokerMs) > brokerMs
  }

  #sizeOf(topic: string): number {
    const { store, views } = this.#broker
    return store.queues.allOf(topic).reduce((sum, queue) => sum + views.of(queue, 'all').lag(), 0)
  }

  #visitReader(topic: string, group: string): void {
    const { offsets, pops, store } = this.#broker
    const state = offsets.find(group, topic)
    let [lag, held] = [0, 0]
    for (const queue of store.queues.allOf(topic)) {
      lag += lagIn(this.#broker, state, queue)
      if (state) held += pops.heldCount(state, queue.queueId)
    }
    this.#count(groupOfTopic(topic) === undefined ? 'backlog' : 'retries', lag, `${topic} for ${group}`)
    this.#count('pops', held, `${topic} for ${group}`)
  }

  /** @returns the consumer groups of the lite topics */
  async #visitLite(topic: string): Promise<string[]> {
    const { groups, lite } = this.#broker
    const bound = groups
      .configs()
      .flatMap((each) => (liteRulesOf(each).parent === topic ? each.groupName : []))
    for (const group of bound)
      this.#count('lite', Number((await lite.reports.lags(group, 1)).totalLagCount), `${topic} for ${group}`)
    const family = lite.index.familyOf(topic)
    let unread = 0
    // a lag leaves out the lite topics that nobody has subscribed to
    for (const { end, first, name } of bound.length > 0 ? family.queues.values() : []) {
      if (bound.every((group) => family.offsetOf(group, name) === undefined)) unread += end - first
      if (this.#slices.isDue()) await this.#slices.pause()
    }
    this.#count('lite', unread, topic)
    return bound
  }

  /** The messages that are not in their queues yet. */
  async #waiting(): Promise<string[]> {
    const broker = this.#broker
    const delayed = (await levelsOf(broker)).reduce((sum, { next, queue }) => sum + queue.maxOffset - next, 0)
    const { end, indexed } = broker.timers.progress
    const timers = broker.timers
      .counts()
      .all.reduce((sum, { count }) => sum + Math.max(count, 0), end - indexed)
    return [
      ...counted(
        'half messages',
        broker.transactions.count,
        'Run their producers: see ternmq transaction pending',
      ),
      ...counted(
        'parked half messages',
        await new ParkedCount(broker).read(),
        'Use ternmq transaction resume',
      ),
      ...counted('retries and messages with a delay level', delayed, 'Wait: see ternmq delay summary'),
      ...counted(
        'timers',
        timers,
        `The last is due at ${await this.#lastTimer()}. Wait, or recall them: see ternmq delay list`,
      ),
    ]
  }

  async #lastTimer(): Promise<string> {
    let [count, isRolled, lastMs] = [0, false, this.#broker.host.clock.nowMs()]
    for await (const { dueMs, kind } of this.#broker.timers.upcoming()) {
      lastMs = dueMs
      isRolled ||= kind === TimerKind.ROLL
      if (++count === TIMERS_READ_MAX) break
      if (this.#slices.isDue()) await this.#slices.pause()
    }
    return `${utcText(lastMs)}${isRolled || count === TIMERS_READ_MAX ? ' or later' : ''}`
  }

  #count(kind: Kind, count: number, place: string): void {
    if (count > 0) this.#add(kind, `${count} in ${place}`)
  }

  #add(kind: Kind, item: string): void {
    if (!this.#found.get(kind)?.push(item)) this.#found.set(kind, [item])
  }
}
