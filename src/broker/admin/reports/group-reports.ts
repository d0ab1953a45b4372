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
import { hasLag, isSubscribed, lagIn } from '../../topics/offsets/unread.ts'
import { ownLagIn } from '../../topics/retries/retry-lags.ts'
import { DeadLetterCounts } from './dead-letter-counts.ts'
import { type ReportPage, ReportSlices, rateOf, reportPage } from './report-page.ts'
import { StoredTimes } from './stored-times.ts'

const UNSUBSCRIBED_MAX = 20

interface GroupsRequest {
  /** Undefined: all groups. */
  readonly group: string | undefined
  /** Only the groups of this topic, and only their backlog in it and in their retry topics. */
  readonly topic: string | undefined
  readonly detail: ReportDetail
  /** Index of the first group. */
  readonly seq: number
  /** Default: all names. */
  readonly visible?: VisibleNames | undefined
}

/** What all readings of one request share. */
interface Parts {
  readonly broker: Broker
  readonly request: GroupsRequest
  /** Of first unread messages. Groups without offsets have the topic as their owner. */
  readonly times: StoredTimes<GroupTopicState | Topic>
  readonly letters: DeadLetterCounts
}

/** Reports on the consumer groups of a broker (docs/protocol/requests.md#administration). */
export class GroupReports {
  static readonly #byBroker = new WeakMap<Broker, GroupReports>()
  readonly #parts: Omit<Parts, 'request'>

  /** A broker has one, because its sender reports copies of dead letters to one listener. */
  static of(broker: Broker): GroupReports {
    const reports = GroupReports.#byBroker.get(broker) ?? new GroupReports(broker)
    GroupReports.#byBroker.set(broker, reports)
    return reports
  }

  private constructor(broker: Broker) {
    this.#parts = { broker, times: new StoredTimes(broker), letters: new DeadLetterCounts(broker) }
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
        ? new GroupReading(parts, config, slices).read()
        : undefined,
    )
  }

  /** The reports with ages of the groups of applications, read in slices, for callers in this process. */
  async *each(isWanted: (group: string) => boolean): AsyncGenerator<GroupReport> {
    const { broker } = this.#parts
    const request = { group: undefined, topic: undefined, detail: 'ages', seq: 0 } as const
    const [parts, slices] = [{ ...this.#parts, request }, new ReportSlices(broker)]
    for (const config of broker.groups.configs()) {
      if (slices.isDue()) await slices.pause()
      if (isSystemGroup(config.groupName) || !isWanted(config.groupName)) continue
      const report = await new GroupReading(parts, config, slices).read()
      if (report) yield report
    }
  }
}

/** Reads the report of one group. */
class GroupReading {
  readonly #parts: Parts
  readonly #config: SubscriptionGroupConfig
  readonly #slices: ReportSlices
  readonly #online: ConsumerGroup | undefined
  readonly #members: MemberReport[] = []
  /** Index in `#members` by connection id. */
  readonly #indexes = new Map<number, number>()
  readonly #queues: QueueBacklog[] = []
  readonly #withAges: boolean
  readonly #withQueues: boolean
  #outPerSecond = 0
  #inFlight = 0
  #inFlightMs = 0
  readonly #nowMs: number

  constructor(parts: Parts, config: SubscriptionGroupConfig, slices: ReportSlices) {
    this.#parts = parts
    this.#config = config
    this.#slices = slices
    this.#nowMs = parts.broker.host.clock.nowMs()
    this.#online = parts.broker.clients.consumerGroup(config.groupName)
    this.#withAges = hasDetail(parts.request.detail, 'ages')
    this.#withQueues = hasDetail(parts.request.detail, 'queues')
  }

  /** @returns undefined if the request leaves the group out */
  async read(): Promise<GroupReport | undefined> {
    const { broker, letters, request } = this.#parts
    const { consumeEnable, groupName: group } = this.#config
    const online = this.#online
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
      outPerSecond: rateOf(this.#outPerSecond),
      inFlight: this.#inFlight,
      inFlightMs: Math.round(this.#inFlightMs),
      deadLetters: counts?.all,
      deadLettersOpen: counts?.open,
      topics,
      unsubscribed: online && this.#withAges ? await this.#unsubscribed(names) : undefined,
      queues: this.#queues,
      members: this.#members,
      // their texts name topics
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
    for (const name of broker.offsets.topicsOf(group)) {
      if (this.#slices.isDue()) await this.#slices.pause()
      if (isSubscribed(broker, group, name)) add(name)
    }
    // members that contradict each other replace the group's subscriptions in turn
    for (const { connectionId } of this.#online?.clients ?? [])
      for (const name of this.#online?.declarationOf(connectionId)?.filters.keys() ?? []) {
        if (this.#slices.isDue()) await this.#slices.pause()
        add(name)
      }
    return names
  }

  /** Adds the backlog in each topic, and in the retry topics that belong to it. */
  async #backlogsIn(names: Set<string>): Promise<TopicBacklog[]> {
    const { groups, inFlight, retryOwners, topics } = this.#parts.broker
    const group = this.#config.groupName
    const backlogs: TopicBacklog[] = []
    // the loop also reaches the names that it adds
    for (const name of names.add(retryTopicOf(group))) {
      const topic = topics.get(name)
      if (!topic) continue
      backlogs.push(await this.#backlogIn(topic))
      if (topic.isRetry) continue
      // the name of the first version can also be that of the retry topic of another group
      for (const retry of retryOwners.namesOf(group, name))
        if (topics.get(retry) && (!groups.get(groupOfTopic(retry) ?? '') || inFlight.hasPopped(group, name)))
          names.add(retry)
    }
    return backlogs
  }

  /** See `GroupReport.unsubscribed`. The target of a rescue is such a topic until the consumers are changed. */
  async #unsubscribed(subscribed: ReadonlySet<string>): Promise<TopicBacklog[] | undefined> {
    const { broker, request } = this.#parts
    const group = this.#config.groupName
    if (request.topic !== undefined) return undefined
    const backlogs: TopicBacklog[] = []
    for (const name of broker.offsets.topicsOf(group)) {
      if (this.#slices.isDue()) await this.#slices.pause()
      const topic = subscribed.has(name) || !this.#isVisible(name) ? undefined : broker.topics.get(name)
      if (!topic || topic.isRetry || broker.offsets.groupsOf(name).length > 1) continue
      const backlog = await this.#plainLagIn(topic)
      if (backlog.lag && backlogs.push(backlog) === UNSUBSCRIBED_MAX) break
    }
    return backlogs.length > 0 ? backlogs : undefined
  }

  /** Only the lag, which does not count for the group. */
  async #plainLagIn(topic: Topic): Promise<TopicBacklog> {
    const { offsets: table, store } = this.#parts.broker
    const offsets = table.find(this.#config.groupName, topic.name)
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
      this.#indexes.set(client.connectionId, this.#members.length)
      this.#members.push(this.#memberOf(online, client))
    }
    // a client of a Raft group can also pull through another member
    for (const { clientId, connectionId } of online.connections) {
      const index = this.#indexes.get(connectionId) ?? byId.get(clientId)
      if (index !== undefined) this.#indexes.set(connectionId, index)
    }
  }

  #memberOf(online: ConsumerGroup, client: Client): MemberReport {
    const { address, channel, clientId, connectionId, language } = client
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
    const { host, offsets: table, store } = this.#parts.broker
    const offsets = table.find(this.#config.groupName, topic.name)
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

  #lagIn({ offsets, queue, queueId, topic }: Place): Backlog {
    const backlog = noBacklog()
    // members that broadcast keep their offsets themselves
    if (!this.#online?.isBroadcasting && (topic.isRetry || hasLag(this.#parts.broker, offsets, queueId)))
      backlog.lag = queue ? lagIn(this.#parts.broker, offsets, queue) : 0
    return backlog
  }

  /** @returns undefined if it is done already */
  #addAges(place: Place, backlog: Backlog, monoMs: number, firstOwn?: number): Promise<void> | undefined {
    const { offsets, queue, queueId, topic } = place
    if (backlog.lag === 0) backlog.ageMs = 0
    if (!queue || !backlog.lag) return undefined
    const { times } = this.#parts
    const [owner, next] = [offsets ?? topic, firstOwn ?? queue.maxOffset - backlog.lag]
    const unmovedMs = offsets?.activity.unmovedMs(queueId, monoMs)
    const known = times.known(owner, queue, next)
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
  #addInFlight({ offsets, queueId, topic }: Place, { lag }: Backlog): number {
    if (!offsets) return 0
    const { inFlight } = this.#parts.broker
    const [group, nowMs] = [this.#config.groupName, this.#nowMs]
    const ordered = lag ? inFlight.orderedCount(group, { topic: topic.name, queueId }, nowMs) : 0
    const count = inFlight.heldCount(offsets, queueId) + ordered
    this.#inFlight += count
    this.#inFlightMs = Math.max(this.#inFlightMs, nowMs - (inFlight.heldSinceMs(offsets, queueId) ?? nowMs))
    if (count > 0 && this.#withAges) inFlight.forEachHeld(offsets, queueId, this.#addHeld)
    return count
  }

  readonly #addHeld = (connectionId: number, count: number, sinceMs: number): void => {
    const member = this.#members[this.#indexes.get(connectionId) ?? -1]
    if (member?.inFlight === undefined) return
    member.inFlight += count
    member.inFlightMs = Math.max(member.inFlightMs ?? 0, Math.round(this.#nowMs - sinceMs))
  }

  #addQueue(place: Place, backlog: Backlog, monoMs: number): void {
    const { offsets, queue, queueId, topic } = place
    const inFlight = this.#addInFlight(place, backlog)
    const index = this.#indexes.get(offsets?.activity.pullerOf(queueId) ?? -1)
    const member = index === undefined ? undefined : this.#members[index]
    if (member && !topic.isRetry && !this.#online?.isBroadcasting) {
      member.queues = (member.queues ?? 0) + 1
      addBacklog(member, backlog)
    }
    if (!this.#withQueues) return
    const unmovedMs = offsets?.activity.unmovedMs(queueId, monoMs) ?? Number.POSITIVE_INFINITY
    this.#queues.push({
      inFlight,
      unmovedMs: Number.isFinite(unmovedMs) ? Math.max(Math.round(unmovedMs), 0) : undefined,
      topic: topic.name,
      queue: queueId,
      committed: offsets?.get(queueId),
      maxOffset: queue?.maxOffset ?? 0,
      member: this.#online?.isBroadcasting ? undefined : index,
      ...backlog,
    })
  }
}

/** A queue of a group. */
interface Place {
  readonly topic: Topic
  readonly queueId: number
  /** Undefined if it has never had a message. */
  readonly queue: ConsumeQueue | undefined
  readonly offsets: GroupTopicState | undefined
}
