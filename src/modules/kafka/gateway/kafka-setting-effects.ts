import { SIZE_LIMIT_BYTES_MAX } from '../../../protocol/model/body-limits.ts'
import { KAFKA_SETTINGS, type KafkaSettingName } from '../../../protocol/model/kafka-settings.ts'

/** What a topic setting does in TernMQ. A note continues a sentence that begins with the setting's name. */
type Effect =
  | { readonly kind: 'enforced'; readonly note?: never }
  | { readonly kind: 'partial' | 'none'; readonly note: string }

/** zstd runs on the event loop, and its highest levels need seconds for 1 MiB. */
export const ZSTD_LEVEL_MAX = 9

const none = (reason: string): Effect => ({ kind: 'none', note: `has no effect: ${reason}` })

const ENFORCED: Effect = { kind: 'enforced' }
const SHARED_LOG = none('all topics share the log files')
const ONE_FORMAT = none('all batches have format 2')
const NO_REASSIGNMENTS = none('partitions are not reassigned')
const ONE_SWITCH = none('remote.storage.enable=false ends the uploads of a topic, and keeps its history')
const LOCAL_LIMIT: Effect = {
  kind: 'partial',
  note: 'applies only with tieredStoreUrl, to records that have left the log that all topics share',
}

/** A new setting does not compile without its entry. */
export const KAFKA_EFFECTS: ReadonlyMap<string, Effect> = new Map(
  Object.entries({
    'cleanup.policy': ENFORCED,
    'compression.gzip.level': ENFORCED,
    'compression.lz4.level': none("the broker's LZ4 library has one level"),
    'compression.type': {
      kind: 'partial',
      note: 'compresses only in a topic with ternmq.whole.batches: single records have no compression',
    },
    'compression.zstd.level': ENFORCED,
    'delete.retention.ms': ENFORCED,
    'file.delete.delay.ms': SHARED_LOG,
    'flush.messages': ENFORCED,
    'flush.ms': ENFORCED,
    'follower.replication.throttled.replicas': NO_REASSIGNMENTS,
    'index.interval.bytes': SHARED_LOG,
    'leader.replication.throttled.replicas': NO_REASSIGNMENTS,
    'local.retention.bytes': LOCAL_LIMIT,
    'local.retention.ms': LOCAL_LIMIT,
    'max.compaction.lag.ms': ENFORCED,
    'max.message.bytes': ENFORCED,
    'message.downconversion.enable': ONE_FORMAT,
    'message.format.version': ONE_FORMAT,
    'message.timestamp.after.max.ms': ENFORCED,
    'message.timestamp.before.max.ms': ENFORCED,
    'message.timestamp.difference.max.ms': ENFORCED,
    'message.timestamp.type': ENFORCED,
    'min.cleanable.dirty.ratio': ENFORCED,
    'min.compaction.lag.ms': ENFORCED,
    'min.insync.replicas': ENFORCED,
    preallocate: SHARED_LOG,
    'remote.log.copy.disable': ONE_SWITCH,
    'remote.log.delete.on.disable': ONE_SWITCH,
    'remote.storage.enable': ENFORCED,
    'retention.bytes': ENFORCED,
    'retention.ms': ENFORCED,
    'segment.bytes': ENFORCED,
    'segment.index.bytes': SHARED_LOG,
    'segment.jitter.ms': SHARED_LOG,
    'segment.ms': ENFORCED,
    'ternmq.key.index': ENFORCED,
    'ternmq.retention.by.record.time': ENFORCED,
    'ternmq.whole.batches': ENFORCED,
    'unclean.leader.election.enable': none('only an operator promotes a replica that may lack records'),
  } satisfies Record<KafkaSettingName, Effect>),
)

/**
 * Says why a value does less than in Kafka. Undefined if it is enforced, or is the default.
 * @param bytesMax the highest `max.message.bytes` that the broker honours
 */
export function kafkaNoteOf(
  name: string,
  value: string,
  bytesMax: number = SIZE_LIMIT_BYTES_MAX,
): string | undefined {
  if (name === 'max.message.bytes' && Number(value) > bytesMax)
    return `counts as ${bytesMax}: a record must fit into one RocketMQ frame and one log file`
  if (name === 'compression.zstd.level' && Number(value) > ZSTD_LEVEL_MAX)
    return `counts as ${ZSTD_LEVEL_MAX}: a higher level would delay all clients of the broker`
  if (name === 'compression.type' && value === 'uncompressed') return undefined
  return value === KAFKA_SETTINGS.get(name)?.fallback ? undefined : KAFKA_EFFECTS.get(name)?.note
}
