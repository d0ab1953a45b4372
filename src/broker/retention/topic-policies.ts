import { readInteger, readText } from '../../protocol/json/json-fields.ts'
import { KeyedTable } from '../metadata/keyed-table.ts'
import { jsonEntries } from '../metadata/table-codec.ts'

const DAY_MS = 86_400_000

/** Kafka's minimum of `segment.bytes`. Its older versions accept less. */
const SEGMENT_BYTES_MIN = 1024 * 1024

/** By queue id: the ascending offsets whose records have another timestamp type than the record before them. */
export type TimeSwitches = ReadonlyMap<number, readonly number[]>

/** The settings that a Kafka client has given to a topic. */
export interface TopicPolicy {
  /** All that were given, by Kafka's names. */
  readonly configs: ReadonlyMap<string, string>
  /** Whether the last record of each key is kept. */
  readonly isCompacted: boolean
  /** Whether records are deleted by their age. */
  readonly isDeleting: boolean
  /** Age at which records are deleted; Infinity for no limit. Undefined: they expire with their log files. */
  readonly retentionMs: number | undefined
  /** How long a compacted topic keeps a key whose last value is null. */
  readonly tombstoneMs: number
  /** How long it keeps each record, whatever follows. */
  readonly compactionLagMs: number
  /** Largest batch of a Kafka producer. Undefined: maxMessageSize. */
  readonly batchBytesMax: number | undefined
  /** A second limit of a batch. */
  readonly segmentBytes: number
  /** Whether both limits also apply to a batch without its compression. */
  readonly isUncompressed: boolean
  /** Whether the time of a new record is its store time. For stored records, use `hasAppendTimeAt`. */
  readonly hasAppendTime: boolean
  readonly timeSwitches: TimeSwitches
  /** How far the time of a record may be before and after that of the broker. */
  readonly pastMsMax: number
  readonly futureMsMax: number
  /** Copies for a producer that asks for all. Undefined: the default of its protocol. */
  readonly copiesMin: number | undefined
  /** A queue is synced after this many records, and a record after this time. */
  readonly unsyncedCountMax: number
  readonly unsyncedMsMax: number
}

/** Whether the time of the record at an offset is its store time. */
export function hasAppendTimeAt(policy: TopicPolicy, queueId: number, offset: number): boolean {
  const switches = policy.timeSwitches.size === 0 ? undefined : policy.timeSwitches.get(queueId)
  let { hasAppendTime } = policy
  if (switches) for (const switchedAt of switches) if (switchedAt > offset) hasAppendTime = !hasAppendTime
  return hasAppendTime
}

/** @param configs their values must be valid */
function policyOf(configs: ReadonlyMap<string, string>, timeSwitches: TimeSwitches): TopicPolicy {
  const numberOf = (name: string): number | undefined =>
    configs.has(name) ? Number(configs.get(name)) : undefined
  const cleanup = configs.get('cleanup.policy') ?? 'delete'
  const retentionMs = numberOf('retention.ms')
  const differenceMs = numberOf('message.timestamp.difference.max.ms') ?? Number.POSITIVE_INFINITY
  return {
    configs,
    isCompacted: cleanup.includes('compact'),
    isDeleting: cleanup.includes('delete'),
    retentionMs: retentionMs === -1 ? Number.POSITIVE_INFINITY : retentionMs,
    tombstoneMs: numberOf('delete.retention.ms') ?? DAY_MS,
    compactionLagMs: numberOf('min.compaction.lag.ms') ?? 0,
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

const DEFAULT_POLICY = policyOf(new Map(), new Map())

/** The policies of topics, by their stored names. */
export class TopicPolicies {
  /** Has only the topics with settings of their own, or with time switches. */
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
        ),
      write: ({ configs, timeSwitches }) => ({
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
  /** Called for each setting that has got a new value. */
  onValue: (topic: string, name: string, value: string) => void = () => undefined
  /** Called before the timestamp type of a topic changes. @returns its switches, including this one */
  switchTimeType: (topic: string) => TimeSwitches = () => new Map()

  of(topic: string): TopicPolicy {
    return this.table.get(topic) ?? DEFAULT_POLICY
  }

  /** Replaces all settings of a topic. Their values must be valid. */
  set(topic: string, configs: ReadonlyMap<string, string>): void {
    const before = this.of(topic)
    let next = policyOf(configs, before.timeSwitches)
    if (next.hasAppendTime !== before.hasAppendTime) next = policyOf(configs, this.switchTimeType(topic))
    if (configs.size === 0 && next.timeSwitches.size === 0) this.delete(topic)
    else this.table.set(topic, next)
    for (const [name, value] of configs)
      if (value !== before.configs.get(name)) this.onValue(topic, name, value)
    if (configs.size > 0) this.onSet()
  }

  delete(topic: string): void {
    this.table.delete(topic)
  }
}
