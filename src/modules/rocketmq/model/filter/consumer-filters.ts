import { MqError } from '../../../../base/errors.ts'
import type { Clock } from '../../../../base/host.ts'
import { PacedWork } from '../../../../base/paced-work.ts'
import { forEachInSteps, type Steps } from '../../../../base/steps.ts'
import type { Role } from '../../../../broker/role.ts'
import type { BrokerFeature } from '../../../../broker/tables/lifecycle/broker-feature.ts'
import type { LargeMetadataTable } from '../../../../broker/tables/metadata/metadata.ts'
import { type FastJsonObject, readFastJson } from '../../../../protocol/json/fastjson.ts'
import { writeFastJson } from '../../../../protocol/json/fastjson-writer.ts'
import { JsonFields } from '../../../../protocol/json/json-fields.ts'
import { ExpressionType, type SubscriptionData } from '../../../../protocol/model/subscription-data.ts'
import { compileSql, EXPRESSION_LENGTH_MAX } from '../../../../protocol/sql/compiled-sql.ts'
import { bloomFilterData } from './bloom-filter.ts'
import {
  type ConsumerFilterData,
  consumerFilterJson,
  consumerFiltersJson,
  isDead,
  readConsumerFilter,
  readingConsumerFilters,
} from './consumer-filter-data.ts'
import { SqlMessageFilter } from './message-filter.ts'

/** How long an unused filter is kept (filterDataCleanTimeSpan). */
const DEAD_MS_MAX = 24 * 3600 * 1000

/**
 * Filters that were in use when the broker stopped count as unused since this long before the
 * start, as in RocketMQ.
 */
const DEAD_BEFORE_START_MS = 30_000

/**
 * Maximum total length of all filters, so that their file can always be read again. Enough for some
 * 20,000 normal filters.
 */
const TABLE_LENGTH_MAX = 8_000_000

/** Characters counted per filter against `TABLE_LENGTH_MAX`, in addition to its expression. */
const FILTER_OVERHEAD_LENGTH = 400

/** Compiling this many characters of an expression counts as one unit of the per-turn work budget. */
const CHARS_PER_WORK_UNIT = 64

/** A filter, compiled at its first use. */
interface FilterEntry {
  data: ConsumerFilterData
  filter: SqlMessageFilter | undefined
  /** Why the filter's expression cannot be compiled. */
  error?: MqError
}

/**
 * SQL92 filters of consumer groups, from their heartbeats, as in RocketMQ's ConsumerFilterManager
 * and consumerFilter.json. Filters survive a restart, and are kept for a day after the last
 * consumer of the group has left.
 */
export class ConsumerFilters implements LargeMetadataTable, BrokerFeature {
  readonly tables = [this]
  readonly fileName = 'consumerFilter.json'
  readonly about = 'SQL filters of groups'
  readonly journalKind = 'f'
  readonly syncsAtOnce = false
  onChange: (text: string) => void = () => undefined
  readonly #role: Role | undefined
  readonly #clock: Clock
  readonly #compileBudget: PacedWork
  readonly #markingWork: PacedWork
  /** The filters that `unregister` is still marking as unused, by group. A heartbeat cancels the marking. */
  readonly #beingUnregistered = new Map<string, readonly FilterEntry[]>()
  /** The filters by consumer group, then by topic. */
  #groups = new Map<string, Map<string, FilterEntry>>()
  #totalLength = 0

  /** @param role the broker's role; a slave learns from its master which filters are in use */
  constructor(clock: Clock, role?: Role) {
    this.#role = role
    this.#clock = clock
    this.#compileBudget = new PacedWork(clock)
    this.#markingWork = new PacedWork(clock)
  }

  /**
   * Stores the subscriptions of a heartbeat. Replaces an expression only by a newer one. If the new
   * expression cannot be compiled, deletes the filter, so that the group's pulls fail. Marks the
   * filters of topics that the group no longer subscribes to as unused.
   */
  *registering(group: string, subscriptions: readonly SubscriptionData[]): Steps {
    this.#beingUnregistered.delete(group)
    yield* forEachInSteps(subscriptions, (subscription) => {
      const isSql = subscription.expressionType === ExpressionType.SQL92
      if (isSql && subscription.subString !== '') this.#register(group, subscription)
    })
    if (!this.#groups.has(group)) return
    const unused = new Set(this.#groups.get(group)?.keys())
    yield* forEachInSteps(subscriptions, ({ topic }) => unused.delete(topic))
    yield* forEachInSteps(unused, (topic) => {
      const entry = this.#find(group, topic)
      if (entry) this.#markUnused(entry)
    })
  }

  /** Marks a group's filters as unused after its last consumer has left. Hundreds of filters take several turns. */
  unregister(group: string): void {
    const used = [...(this.#groups.get(group)?.values() ?? [])].filter(({ data }) => !isDead(data))
    if (used.length === 0) return
    this.#beingUnregistered.set(group, used)
    for (const entry of used)
      this.#markingWork.run(() => {
        if (this.#beingUnregistered.get(group) !== used) return
        if (entry === used.at(-1)) this.#beingUnregistered.delete(group)
        if (this.#find(group, entry.data.topic) === entry) this.#markUnused(entry)
      })
  }

  /** Deletes the unused filters of deleted groups and topics, and those that were unused for a day. */
  expire(exist: (group: string, topic: string) => boolean, isConnected: (group: string) => boolean): void {
    const nowMs = this.#clock.nowMs()
    // Mark the filters of unconnected groups as unused: a new leader inherits filters of consumers it never saw.
    for (const group of [...this.#groups.keys()]) if (!isConnected(group)) this.unregister(group)
    for (const data of this.all()) {
      if (!isDead(data)) continue
      if (nowMs - data.deadMs >= DEAD_MS_MAX || !exist(data.consumerGroup, data.topic)) this.#remove(data)
    }
  }

  /** Returns a group's filter for a topic. Undefined if it has none. */
  get(group: string, topic: string): ConsumerFilterData | undefined {
    return this.#find(group, topic)?.data
  }

  all(): ConsumerFilterData[] {
    return [...this.#groups.values()].flatMap((entries) => Array.from(entries.values(), ({ data }) => data))
  }

  /**
   * Returns a group's compiled filter for a topic.
   * @throws MqError subscriptionParseFailed if an expression is invalid that was not compiled when it
   *   was stored
   */
  filter(group: string, topic: string): SqlMessageFilter | undefined {
    const entry = this.#find(group, topic)
    const filter = entry && filterOf(entry)
    if (entry?.error) throw entry.error
    return filter
  }

  /** Like `filter`, but undefined if the expression is invalid. */
  validFilter(group: string, topic: string): SqlMessageFilter | undefined {
    const entry = this.#find(group, topic)
    return entry && filterOf(entry)
  }

  /**
   * Returns the filter for a pull.
   * @param subVersion version of the subscription that the client uses for its pull
   * @throws MqError filterDataNotExist, filterDataNotLatest, subscriptionParseFailed
   */
  require(group: string, topic: string, subVersion: number): SqlMessageFilter {
    const filter = this.filter(group, topic)
    if (!filter) {
      throw new MqError(
        'filterDataNotExist',
        `group ${group} has no SQL92 filter for topic ${topic}; check its expression`,
      )
    }
    if (Number(this.get(group, topic)?.clientVersion) < subVersion) {
      throw new MqError(
        'filterDataNotLatest',
        `the filter of group ${group} for topic ${topic} is older than that of the pull`,
      )
    }
    return filter
  }

  /** Called when the wall clock has jumped. Preserves the time until unused filters expire. */
  clockSet(byMs: number): void {
    for (const entries of this.#groups.values()) {
      for (const { data, filter } of [...entries.values()]) {
        if (isDead(data)) this.#put({ ...data, deadMs: data.deadMs + byMs }, filter)
      }
    }
  }

  *prepare(content: Buffer): Steps<() => void> {
    const loaded = new ConsumerFilters(this.#clock)
    yield* forEachInSteps(yield* readingConsumerFilters(content), (data) =>
      loaded.#set(this.#markedUnusedAtStart(data), undefined),
    )
    return () => {
      this.#groups = loaded.#groups
      this.#totalLength = loaded.#totalLength
    }
  }

  replay(text: string): void {
    const value = readFastJson(text.slice(1))
    if (text[0] === '+')
      this.#set(this.#markedUnusedAtStart(readConsumerFilter(new JsonFields(value, 'filter'))), undefined)
    else {
      const fields = new JsonFields(value, 'filter')
      this.#delete(fields.text('consumerGroup'), fields.text('topic'))
    }
  }

  content(): FastJsonObject {
    return consumerFiltersJson(this.all())
  }

  #register(group: string, { topic, subString, subVersion, expressionType }: SubscriptionData): void {
    const known = this.#find(group, topic)
    if (known && subVersion <= known.data.clientVersion) {
      if (subVersion === known.data.clientVersion && isDead(known.data))
        this.#put({ ...known.data, deadMs: 0 }, known.filter)
      return
    }
    if (known?.data.expression === subString) {
      this.#put({ ...known.data, clientVersion: subVersion, deadMs: 0 }, known.filter)
      return
    }
    const fits = this.#totalLength <= TABLE_LENGTH_MAX && subString.length <= EXPRESSION_LENGTH_MAX
    // If this turn's work budget is spent, compile the filter at its first use instead.
    const filter = fits && !this.#compileBudget.isSliceUsedUp ? compileOrError(subString) : undefined
    this.#compileBudget.count(subString.length / CHARS_PER_WORK_UNIT)
    if (!fits || filter instanceof MqError) {
      if (known) this.#remove(known.data)
      return
    }
    const data: ConsumerFilterData = {
      topic,
      consumerGroup: group,
      expression: subString,
      expressionType,
      clientVersion: subVersion,
      bornMs: this.#clock.nowMs(),
      deadMs: 0,
      bloomFilterData: bloomFilterData(group, topic),
    }
    this.#put(data, filter)
  }

  #markUnused({ data, filter }: FilterEntry): void {
    if (!isDead(data)) this.#put({ ...data, deadMs: Math.max(this.#clock.nowMs(), data.bornMs) }, filter)
  }

  /** Marks a filter as unused, because no client is connected when the broker starts. */
  #markedUnusedAtStart(data: ConsumerFilterData): ConsumerFilterData {
    if (data.deadMs !== 0 || this.#role?.isSlave) return data
    return { ...data, deadMs: Math.max(this.#clock.nowMs() - DEAD_BEFORE_START_MS, data.bornMs) }
  }

  #find(group: string, topic: string): FilterEntry | undefined {
    return this.#groups.get(group)?.get(topic)
  }

  #put(data: ConsumerFilterData, filter: SqlMessageFilter | undefined): void {
    this.#set(data, filter)
    this.onChange(`+${writeFastJson(consumerFilterJson(data))}`)
  }

  #remove({ consumerGroup, topic }: ConsumerFilterData): void {
    this.#delete(consumerGroup, topic)
    this.onChange(`-${writeFastJson({ consumerGroup, topic })}`)
  }

  #set(data: ConsumerFilterData, filter: SqlMessageFilter | undefined): void {
    const { consumerGroup, topic } = data
    this.#delete(consumerGroup, topic)
    const entries = this.#groups.get(consumerGroup) ?? new Map<string, FilterEntry>()
    this.#groups.set(consumerGroup, entries.set(topic, { data, filter }))
    this.#totalLength += lengthOf(data)
  }

  #delete(group: string, topic: string): void {
    const entries = this.#groups.get(group)
    const entry = entries?.get(topic)
    if (!entries || !entry) return
    this.#totalLength -= lengthOf(entry.data)
    entries.delete(topic)
    if (entries.size === 0) this.#groups.delete(group)
  }
}

function lengthOf(data: ConsumerFilterData): number {
  return data.expression.length + FILTER_OVERHEAD_LENGTH
}

function filterOf(entry: FilterEntry): SqlMessageFilter | undefined {
  const filter = entry.filter ?? entry.error ?? compileOrError(entry.data.expression)
  if (filter instanceof MqError) entry.error = filter
  else entry.filter = filter
  return entry.filter
}

/** Returns an error instead of throwing. Heartbeats ignore it; clients learn of it through CHECK_CLIENT_CONFIG. */
function compileOrError(expression: string): SqlMessageFilter | MqError {
  try {
    return new SqlMessageFilter(compileSql(expression))
  } catch (error) {
    if (error instanceof MqError) return error
    throw error
  }
}
