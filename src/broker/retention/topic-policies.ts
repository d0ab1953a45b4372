import { readText } from '../../protocol/json/json-fields.ts'
import { KeyedTable } from '../metadata/keyed-table.ts'
import { jsonEntries } from '../metadata/table-codec.ts'

const DAY_MS = 86_400_000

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
  /** Whether the time of a record is its store time. */
  readonly hasAppendTime: boolean
  /** How far the time of a record may be before and after that of the broker. */
  readonly pastMsMax: number
  readonly futureMsMax: number
  /** Copies for a producer that asks for all. Undefined: the default of its protocol. */
  readonly copiesMin: number | undefined
  /** A queue is synced after this many records, and a record after this time. */
  readonly unsyncedCountMax: number
  readonly unsyncedMsMax: number
}

/** @param configs their values must be valid */
function policyOf(configs: ReadonlyMap<string, string>): TopicPolicy {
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
    hasAppendTime: configs.get('message.timestamp.type') === 'LogAppendTime',
    pastMsMax: numberOf('message.timestamp.before.max.ms') ?? differenceMs,
    futureMsMax: numberOf('message.timestamp.after.max.ms') ?? differenceMs,
    copiesMin: numberOf('min.insync.replicas'),
    unsyncedCountMax: numberOf('flush.messages') ?? Number.POSITIVE_INFINITY,
    unsyncedMsMax: numberOf('flush.ms') ?? Number.POSITIVE_INFINITY,
  }
}

const DEFAULT_POLICY = policyOf(new Map())

/** The policies of topics, by their stored names. */
export class TopicPolicies {
  /** Has only the topics with settings of their own. */
  readonly table = new KeyedTable<TopicPolicy>({
    fileName: 'topicPolicies.json',
    about: 'retention and compaction of topics',
    journalKind: 'C',
    syncsAtOnce: true,
    topicOf: 'key',
    codec: jsonEntries({
      read: (fields) => policyOf(fields.table('configs', readText)),
      write: ({ configs }) => ({ configs }),
    }),
  })

  /** Called when a client has given settings to a topic. */
  onSet: () => void = () => undefined

  of(topic: string): TopicPolicy {
    return this.table.get(topic) ?? DEFAULT_POLICY
  }

  /** Replaces all settings of a topic. Their values must be valid. */
  set(topic: string, configs: ReadonlyMap<string, string>): void {
    if (configs.size === 0) this.delete(topic)
    else this.table.set(topic, policyOf(configs))
    if (configs.size > 0) this.onSet()
  }

  delete(topic: string): void {
    this.table.delete(topic)
  }
}
