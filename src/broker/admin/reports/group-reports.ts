import { shownKindOf } from '../../../protocol/body/client-kind.ts'
import {
  addBacklog,
  type Backlog,
  type GroupReport,
  hasDetail,
  type MemberReport,
  noBacklog,
  noBacklogIn,
  type QueueBacklog,
  type ReportDetail,
  type TopicBacklog,
} from '../../../protocol/body/reports.ts'
import { languageName } from '../../../protocol/frame/language.ts'
import { groupOfTopic, isSystemGroup, poppedTopicOf, retryTopicOf } from '../../../protocol/model/names.ts'
import type { SubscriptionGroupConfig } from '../../../protocol/model/subscription-group-config.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { Broker } from '../../broker.ts'
import type { Topic } from '../../tables/metadata/topic-table.ts'
import type { VisibleNames } from '../../tables/metadata/visible-names.ts'
import type { Client, ConsumerGroup } from '../../topics/clients/consumer-group.ts'
import type { GroupTopicState } from '../../topics/offsets/consumer-offsets.ts'
import { isLagKnown, isSubscribed, shownLagIn } from '../../topics/offsets/unread.ts'
import { ownLagIn } from '../../topics/retries/retry-lags.ts'
import { DeadLetterCounts } from './dead-letter-counts.ts'
import { type ReportPage, ReportSlices, reportPage, roundedRate } from './report-page.ts'
import { StoreTimeCache } from './stored-times.ts'

const UNSUBSCRIBED_TOPICS_MAX = 20

interface GroupsRequest {
  /** The consumer group to report on. Undefined: all groups. */
  readonly group: string | undefined
  /** Limits the report to the groups that consume this topic, and to their backlog in it and its retry topics. */
  readonly topic: string | undefined
  readonly detail: ReportDetail
  /** Index of the first consumer group of the page. */
  readonly seq: number
  /** The topic and group names that the caller may see. Default: all. */
  readonly visible?: VisibleNames | undefined
  /** Whether the report may name this user of a member. Default: none. */
  readonly showsUser?: ((user: string) => boolean) | undefined
}

/** What the reports of all groups in one request share. */
interface GroupReportParts {
  readonly broker: Broker
  readonly request: GroupsRequest
  /** Cached store times of the first unread messages, keyed by a group's offsets, or by the topic if it has none. */
  readonly times: StoreTimeCache<GroupTopicState | Topic>
  readonly letters: DeadLetterCounts
}

/** Reports on the consumer groups of a broker (docs/protocol/requests.md#administration). */
export class GroupReports {
  static readonly #byBroker = new WeakMap<Broker, GroupReports>()
  readonly #parts: Omit<GroupReportParts, 'request'>

  /** Returns the broker's single instance. There must be only one, as only one listener learns of redriven messages. */
  static of(broker: Broker): GroupReports {
    const reports = GroupReports.#byBroker.get(broker) ?? new GroupReports(broker)
    GroupReports.#byBroker.set(broker, reports)
    return reports
  }

  private constructor(broker: Broker) {
    this.#parts = { broker, times: new StoreTimeCache(broker), letters: new DeadLetterCounts(broker) }
  }

  get letters(): DeadLetterCounts {
    return this.#parts.letters
  }

  page(request: GroupsRequest): Promise<ReportPage> {
    const { broker } = this.#parts
    const parts = { ...this.#parts, request }
    const items = request.group === undefined ? broker.groups.configs() : [broker.groups.get(request.group)]
    return reportPage(broker, { items, seq: request.seq }, async (config, slices) =>
      config && request.visible?.hasGroup(config.groupName) !== false
        ? new GroupReportBuilder(parts, config, slices).read()
        : undefined,
    )
  }

  /** Yields the reports of all non-system groups, with message ages, in time slices. For in-process callers. */
  async *each(isWanted: (group: string) => boolean): AsyncGenerator<GroupReport> {
    const { broker } = this.#parts
    const request = { group: undefined, topic: undefined, detail: 'ages', seq: 0 } as const
    const [parts, slices] = [{ ...this.#parts, request }, new ReportSlices(broker)]
    for (const config of broker.groups.configs()) {
      if (slices.isDue()) await slices.pause()
      if (isSystemGroup(config.groupName) || !isWanted(config.groupName)) continue
      const report = await new GroupReportBuilder(parts, config, slices).read()
      if (report) yield report
    }
  }
}

/** Builds the report of one consumer group. */
class GroupReportBuilder {
  readonly #parts: GroupReportParts
  readonly #config: SubscriptionGroupConfig
  readonly #slices: ReportSlices
  readonly #onlineGroup: ConsumerGroup | undefined
  readonly #members: MemberReport[] = []
  /** Index in `#members` by connection id. */
  readonly #memberIndexes = new Map<number, number>()
  readonly #queues: QueueBacklog[] = []
  /** The group's states by topic. Looking each up in the table of all groups would cost more. */
  readonly #states = new Map<string, GroupTopicState>()
  readonly #withAges: boolean
  readonly #withQueues: boolean
  #outPerSecond = 0
  #inFlight = 0
  #inFlightMs = 0
  readonly #nowMs: number

  constructor(parts: GroupReportParts, config: SubscriptionGroupConfig, slices: ReportSlices) {
    this.#parts = parts
    this.#config = config
    this.#slices = slices
    this.#nowMs = parts.broker.host.clock.nowMs()
    this.#onlineGroup = parts.broker.clients.consumerGroup(config.groupName)
    this.#withAges = hasDetail(parts.request.detail, 'ages')
    this.#withQueues = hasDetail(parts.request.detail, 'queues')
  }

  /** @returns undefined if the request leaves the group out */
  async read(): Promise<GroupReport | undefined> {
    const { broker, letters, request } = this.#parts
    const { consumeEnable, groupName: group } = this.#config
    const online = this.#onlineGroup
    const names = request.detail === 'members' ? new Set<string>() : await this.#topicNames()
    const isOther = request.topic !== undefined && !names.has(request.topic)
    if (request.group === undefined && (isOther || (request.detail === 'members' && !online)))
      return undefined
    if (online) await this.#addMembers(online)
    const topics = request.detail === 'members' ? [] : await this.#backlogsIn(names)
    const counts = this.#withAges ? await letters.of(group) : undefined
    return {
      group,
      isEnabled: consumeEnable,
      isBroadcasting: online?.isBroadcasting ?? false,
      outPerSecond: roundedRate(this.#outPerSecond),
      inFlight: this.#inFlight,
      inFlightMs: Math.round(this.#inFlightMs),
      deadLetters: counts?.all,
      deadLettersOpen: counts?.open,
      topics,
      unsubscribed: online && this.#withAges ? await this.#unsubscribedBacklogs(names) : undefined,
      queues: this.#queues,
      members: this.#members,
      // Hide subscription conflicts from restricted callers, because their texts name topics.
      contradictions: online && !request.visible ? online.contradictions(broker.host.clock.nowMs()) : [],
    }
  }

  #isVisible(topic: string): boolean {
    return this.#parts.request.visible?.hasTopic(poppedTopicOf(this.#config.groupName, topic)) ?? true
  }

  /** The topics that the group consumes. */
  async #topicNames(): Promise<Set<string>> {
    const { broker, request } = this.#parts
    const group = this.#config.groupName
    const names = new Set<string>()
    const add = (name: string): void => {
      if (!this.#isVisible(name)) return
      if (request.topic === undefined || poppedTopicOf(group, name) === request.topic) names.add(name)
    }
    for (const state of broker.offsets.statesOfGroup(group)) {
      if (this.#slices.isDue()) await this.#slices.pause()
      this.#states.set(state.topic, state)
      if (state.hasBegun && isSubscribed(broker, group, state.topic)) add(state.topic)
    }
    // Read each member's own subscriptions, because conflicting members keep overwriting the group's.
    for (const { connectionId } of this.#onlineGroup?.clients ?? [])
      for (const name of this.#onlineGroup?.declarationOf(connectionId)?.filters.keys() ?? []) {
        if (this.#slices.isDue()) await this.#slices.pause()
        add(name)
      }
    return names
  }

  /** Returns the group's backlog in each of these topics, and in their retry topics. */
  async #backlogsIn(names: Set<string>): Promise<TopicBacklog[]> {
    const { groups, inFlight, retryOwners, topics } = this.#parts.broker
    const group = this.#config.groupName
    const backlogs: TopicBacklog[] = []
    const mayHavePopRetries = topics.mayHavePopRetries(group)
    // The loop also visits the retry topics that it adds to the set.
    for (const name of names.add(retryTopicOf(group))) {
      const topic = topics.get(name)
      if (!topic) continue
      backlogs.push(await this.#backlogIn(topic))
      if (topic.isRetry || !mayHavePopRetries) continue
      // A pop retry topic with a version 1 name (`%RETRY%group_topic`) can also belong to another group.
      for (const retry of retryOwners.popRetryTopicsOf(group, name))
        if (topics.get(retry) && (!groups.get(groupOfTopic(retry) ?? '') || inFlight.hasPopped(group, name)))
          names.add(retry)
    }
    return backlogs
  }

  /** Finds backlog in topics that no member subscribes to, but in which this group alone has offsets. */
  async #unsubscribedBacklogs(subscribed: ReadonlySet<string>): Promise<TopicBacklog[] | undefined> {
    const { broker, request } = this.#parts
    const group = this.#config.groupName
    if (request.topic !== undefined) return undefined
    const backlogs: TopicBacklog[] = []
    for (const name of broker.offsets.topicsOf(group)) {
      if (this.#slices.isDue()) await this.#slices.pause()
      const topic = subscribed.has(name) || !this.#isVisible(name) ? undefined : broker.topics.get(name)
      if (!topic || topic.isRetry || broker.offsets.groupsOf(name).length > 1) continue
      const backlog = await this.#plainLagIn(topic)
      if (backlog.lag && backlogs.push(backlog) === UNSUBSCRIBED_TOPICS_MAX) break
    }
    return backlogs.length > 0 ? backlogs : undefined
  }

  /** Returns only the lag in a topic, without adding anything to the group's totals. */
  async #plainLagIn(topic: Topic): Promise<TopicBacklog> {
    const { store } = this.#parts.broker
    const offsets = this.#states.get(topic.name)
    const [sum, existing] = [noBacklogIn(topic.name), store.queues.finderOf(topic.name)]
    for (let queueId = 0; queueId < topic.readQueueNums; queueId++) {
      if (this.#slices.isDue()) await this.#slices.pause()
      addBacklog(sum, this.#lagIn({ topic, queueId, queue: existing(queueId), offsets }))
    }
    return sum
  }

  async #addMembers(online: ConsumerGroup): Promise<void> {
    const byId = new Map<string, number>()
    for (const client of online.clients) {
      if (this.#slices.isDue()) await this.#slices.pause()
      byId.set(client.clientId, this.#members.length)
      this.#memberIndexes.set(client.connectionId, this.#members.length)
      this.#members.push(this.#memberOf(online, client))
    }
    // In a Raft group, a client can also pull through another broker, so match its connections by client id.
    for (const { clientId, connectionId } of online.connections) {
      const index = this.#memberIndexes.get(connectionId) ?? byId.get(clientId)
      if (index !== undefined) this.#memberIndexes.set(connectionId, index)
    }
  }

  #memberOf(online: ConsumerGroup, client: Client): MemberReport {
    const { address, channel, clientId, connectionId, language, user } = client
    const { inFlight } = this.#parts.broker
    const declaration = online.declarationOf(connectionId)
    const filters = declaration?.filters ?? new Map<string, string>()
    const isPopping =
      channel.popper !== undefined ||
      declaration?.consumeType === 'CONSUME_POP' ||
      (!online.isManaged && [...filters.keys()].some((topic) => inFlight.isPopping(online.name, topic)))
    return {
      client: clientId,
      address,
      ...shownKindOf({ ...client, language: languageName(language) }),
      protocol: channel.protocol,
      user: user !== undefined && this.#parts.request.showsUser?.(user) ? user : undefined,
      heartbeatMs: online.heartbeatMsOf(connectionId),
      queues: isPopping || online.isBroadcasting ? undefined : 0,
      isPopping,
      ...(isPopping && this.#withAges && { inFlight: 0, inFlightMs: 0 }),
      filters: this.#withQueues
        ? Object.fromEntries([...filters].filter(([topic]) => this.#isVisible(topic)))
        : undefined,
      ...noBacklog(),
    }
  }

  async #backlogIn(topic: Topic): Promise<TopicBacklog> {
    const { host, store } = this.#parts.broker
    const offsets = this.#states.get(topic.name)
    const monoMs = host.clock.monoMs()
    this.#outPerSecond += offsets?.gets.tps(monoMs) ?? 0
    const sum: TopicBacklog = noBacklogIn(topic.name)
    const existing = store.queues.finderOf(topic.name)
    for (let queueId = 0; queueId < topic.readQueueNums; queueId++) {
      if (this.#slices.isDue()) await this.#slices.pause()
      const place = { topic, queueId, queue: existing(queueId), offsets }
      const backlog = this.#lagIn(place)
      const counting =
        place.queue && ownLagIn(this.#parts.broker, this.#config.groupName, place.queue, backlog.lag ?? 0)
      const own = counting && (await counting)
      if (own) backlog.lag = own.lag
      const reading = this.#withAges ? this.#addAges(place, backlog, monoMs, own?.next) : undefined
      if (reading) await reading
      addBacklog(sum, backlog)
      this.#addQueue(place, backlog, monoMs)
    }
    return sum
  }

  #lagIn({ offsets, queue, queueId, topic }: GroupQueue): Backlog {
    const backlog = noBacklog()
    // Broadcasting consumers keep their own offsets, so the broker knows no lag for them.
    if (
      !this.#onlineGroup?.isBroadcasting &&
      (topic.isRetry || isLagKnown(this.#parts.broker, offsets, queueId))
    )
      backlog.lag = queue ? shownLagIn(this.#parts.broker, offsets, queue) : 0
    return backlog
  }

  /** Sets a backlog's age and how long it has been stalled. @returns undefined if no disk read was needed */
  #addAges(
    place: GroupQueue,
    backlog: Backlog,
    monoMs: number,
    firstOwn?: number,
  ): Promise<void> | undefined {
    const { offsets, queue, queueId, topic } = place
    if (backlog.lag === 0) backlog.ageMs = 0
    if (!queue || !backlog.lag) return undefined
    const { times } = this.#parts
    const [owner, next] = [offsets ?? topic, firstOwn ?? queue.maxOffset - backlog.lag]
    const unmovedMs = offsets?.activity.msSinceOffsetChange(queueId, monoMs)
    const known = times.cached(owner, queue, next)
    if (known === undefined)
      return times.read(owner, queue, next).then((storedMs) => this.#setAges(backlog, storedMs, unmovedMs))
    this.#setAges(backlog, known, unmovedMs)
    return undefined
  }

  #setAges(backlog: Backlog, storedMs: number | undefined, unmovedMs = Number.POSITIVE_INFINITY): void {
    if (storedMs === undefined) return
    backlog.ageMs = Math.max(Math.round(this.#parts.broker.store.time.ageMs(storedMs)), 0)
    backlog.stalledMs = Math.round(Math.min(backlog.ageMs, unmovedMs))
  }

  /** @returns the number of messages of this queue that are in flight */
  #addInFlight({ offsets, queue, queueId, topic }: GroupQueue, { lag }: Backlog): number {
    if (!offsets || !queue?.maxOffset) return 0
    const { inFlight } = this.#parts.broker
    const [group, nowMs] = [this.#config.groupName, this.#nowMs]
    const ordered = lag ? inFlight.orderedCount(group, { topic: topic.name, queueId }, nowMs) : 0
    const count = inFlight.heldCount(offsets, queueId) + ordered
    this.#inFlight += count
    this.#inFlightMs = Math.max(this.#inFlightMs, nowMs - (inFlight.heldSinceMs(offsets, queueId) ?? nowMs))
    if (count > 0 && this.#withAges) inFlight.forEachHeld(offsets, queueId, this.#addMemberInFlight)
    return count
  }

  readonly #addMemberInFlight = (connectionId: number, count: number, sinceMs: number): void => {
    const member = this.#members[this.#memberIndexes.get(connectionId) ?? -1]
    if (member?.inFlight === undefined) return
    member.inFlight += count
    member.inFlightMs = Math.max(member.inFlightMs ?? 0, Math.round(this.#nowMs - sinceMs))
  }

  #addQueue(place: GroupQueue, backlog: Backlog, monoMs: number): void {
    const { offsets, queue, queueId, topic } = place
    const inFlight = this.#addInFlight(place, backlog)
    const index = this.#memberIndexes.get(offsets?.activity.pullerOf(queueId) ?? -1)
    const member = index === undefined ? undefined : this.#members[index]
    if (member && !topic.isRetry && !this.#onlineGroup?.isBroadcasting) {
      member.queues = (member.queues ?? 0) + 1
      addBacklog(member, backlog)
    }
    if (!this.#withQueues) return
    const unmovedMs = offsets?.activity.msSinceOffsetChange(queueId, monoMs) ?? Number.POSITIVE_INFINITY
    this.#queues.push({
      inFlight,
      unmovedMs: Number.isFinite(unmovedMs) ? Math.max(Math.round(unmovedMs), 0) : undefined,
      topic: topic.name,
      queue: queueId,
      committed: offsets?.get(queueId),
      maxOffset: queue?.maxOffset ?? 0,
      member: this.#onlineGroup?.isBroadcasting ? undefined : index,
      ...backlog,
    })
  }
}

/** One queue of a topic, with the consumer group's offsets in that topic. */
interface GroupQueue {
  readonly topic: Topic
  readonly queueId: number
  /** The stored queue. Undefined if it has never had a message. */
  readonly queue: ConsumeQueue | undefined
  readonly offsets: GroupTopicState | undefined
}
