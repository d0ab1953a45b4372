import { type FormatFeature, LOCAL_TOPICS, TOPIC_RULES } from '../../base/release.ts'
import { readInteger, readText } from '../../protocol/json/json-fields.ts'
import { LOCAL_MARK } from '../../protocol/model/remote-storage.ts'
import { RETENTION_MS } from '../../protocol/model/reserve-time.ts'
import type { FeatureLevel } from '../../store/feature-level.ts'
import type { LocalRetentionLimit } from '../../store/retention/retention-rules.ts'
import { KeyedTable } from '../tables/metadata/keyed-table.ts'
import { jsonEntries } from '../tables/metadata/table-codec.ts'
import {
  ADOPTABLE,
  ADOPTION_LEVEL,
  localLimitOf,
  type RetentionRule,
  retentionRuleOf,
} from './retention-rule.ts'
import { isByRecordTime, topicRulesIn } from './topic-rules.ts'

const DAY_MS = 86_400_000

/** Kafka's minimum of `segment.bytes`. Its older versions accept less. */
const SEGMENT_BYTES_MIN = 1024 * 1024

/** By queue id: the ascending offsets whose records have another timestamp type than the record before them. */
export type TimeSwitches = ReadonlyMap<number, readonly number[]>

/** The settings of a topic. */
export interface TopicPolicy extends RetentionRule {
  /** All settings that were given for the topic, by their Kafka names. */
  readonly configs: ReadonlyMap<string, string>
  /** The retention settings that apply to all protocols, as 0.12.0 or later has set them. Older releases drop this. */
  readonly adopted: readonly string[]
  /** How much of the topic's data in the bucket also stays on the disk. Undefined: the broker decides. */
  readonly localLimit: LocalRetentionLimit | undefined
  /** Whether `retentionMs` counts from the records' own timestamps instead of their store time. */
  readonly countsFromRecords: boolean
  /** Whether the topic's records must never be uploaded to a bucket. */
  readonly isLocal: boolean
  /** How long a compacted topic keeps a key whose last value is null. */
  readonly tombstoneMs: number
  /** How long compaction keeps each record, even if its key gets a newer value (`min.compaction.lag.ms`). */
  readonly compactionLagMs: number
  /** Age from which a record makes its queue due for compaction. */
  readonly compactionLagMsMax: number
  /** Fraction of uncompacted bytes at which a queue is due for compaction. */
  readonly dirtyRatioMin: number
  /** How long the newest records of a queue are left out of a compaction. */
  readonly segmentMs: number
  /** Largest batch of a Kafka producer. Undefined: maxMessageSize. */
  readonly batchBytesMax: number | undefined
  /** Kafka's `segment.bytes`, which also limits the size of a batch. */
  readonly segmentBytes: number
  /** Whether the batch size limits also apply to the uncompressed size (`compression.type=uncompressed`). */
  readonly isUncompressed: boolean
  /** Whether new records get their store time as timestamp. For stored records, use `hasAppendTimeAt`. */
  readonly hasAppendTime: boolean
  readonly timeSwitches: TimeSwitches
  /** How far a record's timestamp may be before, and after, the broker's time. */
  readonly pastMsMax: number
  readonly futureMsMax: number
  /** The copies required for a send with acks=all (`min.insync.replicas`). Undefined: the protocol's default. */
  readonly copiesMin: number | undefined
  /** A queue is synced after this many records (`flush.messages`), and a record after this time (`flush.ms`). */
  readonly unsyncedCountMax: number
  readonly unsyncedMsMax: number
}

/** Whether the record at an offset has its store time as timestamp (Kafka's LogAppendTime). */
export function hasAppendTimeAt(policy: TopicPolicy, queueId: number, offset: number): boolean {
  const switches = policy.timeSwitches.size === 0 ? undefined : policy.timeSwitches.get(queueId)
  let { hasAppendTime } = policy
  if (switches) for (const switchedAt of switches) if (switchedAt > offset) hasAppendTime = !hasAppendTime
  return hasAppendTime
}

/**
 * Whether new records need a sync. `flush.messages` counts by offsets. A `flush.ms` below the broker's flush interval
 * syncs every record.
 */
export function isSyncDue(
  { unsyncedCountMax, unsyncedMsMax }: TopicPolicy,
  offset: number,
  count: number,
  settings: { readonly flushIntervalMs: number },
): boolean {
  return (offset % unsyncedCountMax) + count >= unsyncedCountMax || unsyncedMsMax < settings.flushIntervalMs
}

/** @param configs the topic's settings, already validated */
function policyOf(
  configs: ReadonlyMap<string, string>,
  timeSwitches: TimeSwitches,
  adopted: readonly string[],
): TopicPolicy {
  const numberOf = (name: string): number | undefined =>
    configs.has(name) ? Number(configs.get(name)) : undefined
  const differenceMs = numberOf('message.timestamp.difference.max.ms') ?? Number.POSITIVE_INFINITY
  return {
    configs,
    adopted,
    ...retentionRuleOf(configs, adopted),
    localLimit: localLimitOf(configs),
    countsFromRecords: isByRecordTime(configs) && configs.has(RETENTION_MS),
    isLocal: configs.has(LOCAL_MARK),
    tombstoneMs: numberOf('delete.retention.ms') ?? DAY_MS,
    compactionLagMs: numberOf('min.compaction.lag.ms') ?? 0,
    compactionLagMsMax: numberOf('max.compaction.lag.ms') ?? Number.POSITIVE_INFINITY,
    dirtyRatioMin: numberOf('min.cleanable.dirty.ratio') ?? 0.5,
    segmentMs: numberOf('segment.ms') ?? 7 * DAY_MS,
    batchBytesMax: numberOf('max.message.bytes'),
    segmentBytes: Math.max(numberOf('segment.bytes') ?? Number.POSITIVE_INFINITY, SEGMENT_BYTES_MIN),
    isUncompressed: configs.get('compression.type') === 'uncompressed',
    timeSwitches,
    hasAppendTime: configs.get('message.timestamp.type') === 'LogAppendTime',
    pastMsMax: numberOf('message.timestamp.before.max.ms') ?? differenceMs,
    futureMsMax: numberOf('message.timestamp.after.max.ms') ?? differenceMs,
    copiesMin: numberOf('min.insync.replicas'),
    unsyncedCountMax: numberOf('flush.messages') ?? Number.POSITIVE_INFINITY,
    unsyncedMsMax: numberOf('flush.ms') ?? Number.POSITIVE_INFINITY,
  }
}

const DEFAULT_POLICY = policyOf(new Map(), new Map(), [])
const ADOPTED_DEFAULT = policyOf(new Map(), new Map(), ADOPTABLE)

/** The policies of topics, by their stored names. */
export class TopicPolicies {
  /** The stored policies. Topics with only defaults have no entry, so use `of` for the effective policy. */
  readonly table = new KeyedTable<TopicPolicy>({
    fileName: 'topicPolicies.json',
    about: 'retention and compaction of topics',
    journalKind: 'C',
    syncsAtOnce: true,
    topicOf: 'key',
    codec: jsonEntries({
      read: (fields) =>
        policyOf(
          fields.table('configs', readText),
          new Map(
            fields.objects(
              'timeSwitches',
              (each) => [each.integer('queueId'), each.list('offsets', readInteger)] as const,
            ),
          ),
          fields.texts('adopted'),
        ),
      write: ({ adopted, configs, timeSwitches }) => ({
        adopted: adopted.length > 0 ? adopted : undefined,
        configs,
        timeSwitches:
          timeSwitches.size > 0
            ? Array.from(timeSwitches, ([queueId, offsets]) => ({ queueId, offsets }))
            : undefined,
      }),
    }),
  })

  /** Called when a client has given settings to a topic. */
  onSet: () => void = () => undefined
  /** Called after `set` with the topic's name. */
  onChanged: (topic: string) => void = () => undefined
  /** Called for each setting whose value has changed. */
  onValue: (topic: string, name: string, value: string) => void = () => undefined
  /** Called before a topic's timestamp type changes. @returns the topic's switch offsets, including the new ones */
  switchTimeType: (topic: string) => TimeSwitches = () => new Map()
  /** Called after a retention setting (one of `ADOPTABLE`) was set or removed. */
  onRetentionSet: (topic: string, name: string) => void = () => undefined
  readonly #features: FeatureLevel | undefined
  readonly #adoptedPolicies = new WeakMap<TopicPolicy, TopicPolicy>()

  /** @param features the store's feature level. Default: level 1 */
  constructor(features?: FeatureLevel) {
    this.#features = features
  }

  #level(): number {
    return this.#features?.state.level ?? 1
  }

  /** Records a format feature's use if the level allows it. The catalogue can have settings from a higher level. */
  #useFeatureIfAllowed(feature: FormatFeature): void {
    if (this.#features?.allows(feature)) this.#features.use(feature)
  }

  get isUsed(): boolean {
    return this.table.all.size > 0
  }

  /** The topics that may have settings. */
  topics(): Set<string> {
    return new Set(this.table.all.keys())
  }

  /** The topics that must never be uploaded, including deleted ones under their `deletedNameOf` names. */
  localTopics(): Set<string> {
    const topics = new Set<string>()
    for (const [topic, { isLocal }] of this.table.all) if (isLocal) topics.add(topic)
    return topics
  }

  /** Returns a topic's effective policy. The object stays the same until the policy changes. */
  of(topic: string): TopicPolicy {
    const stored = this.table.get(topic)
    if (this.#level() < ADOPTION_LEVEL) return stored ?? DEFAULT_POLICY
    if (!stored) return ADOPTED_DEFAULT
    const known = this.#adoptedPolicies.get(stored)
    if (known) return known
    const policy = policyOf(stored.configs, stored.timeSwitches, ADOPTABLE)
    this.#adoptedPolicies.set(stored, policy)
    return policy
  }

  /** Makes a retention setting from an older release apply to all protocols. Always writes and syncs the policy. */
  adopt(topic: string, name: string): void {
    const policy = this.table.get(topic) ?? DEFAULT_POLICY
    const { adopted, configs, timeSwitches } = policy
    this.table.set(
      topic,
      adopted.includes(name) ? policy : policyOf(configs, timeSwitches, [...adopted, name]),
    )
  }

  /**
   * Replaces all settings of a topic, and adopts those with a new value. The values must be valid.
   * @param named the settings that the user has named. They are adopted even if their value is unchanged
   */
  set(topic: string, configs: ReadonlyMap<string, string>, named: readonly string[] = []): void {
    const before = this.table.get(topic) ?? DEFAULT_POLICY
    const given = ADOPTABLE.filter(
      (name) => named.includes(name) || configs.get(name) !== before.configs.get(name),
    )
    // A removed setting still counts as applying to all protocols, because the start offsets that it has moved stay.
    const adopted = [...new Set([...before.adopted, ...given.filter((name) => configs.has(name))])]
    let next = policyOf(configs, before.timeSwitches, adopted)
    if (next.isLocal) this.#useFeatureIfAllowed(LOCAL_TOPICS)
    if (topicRulesIn(configs).length > 0) this.#useFeatureIfAllowed(TOPIC_RULES)
    if (next.hasAppendTime !== before.hasAppendTime)
      next = policyOf(configs, this.switchTimeType(topic), adopted)
    if (configs.size + next.timeSwitches.size + adopted.length === 0) this.delete(topic)
    else this.table.set(topic, next)
    for (const [name, value] of configs)
      if (value !== before.configs.get(name)) this.onValue(topic, name, value)
    for (const name of given) this.onRetentionSet(topic, name)
    if (configs.size > 0) this.onSet()
    this.onChanged(topic)
  }

  delete(topic: string): void {
    this.table.delete(topic)
  }
}
