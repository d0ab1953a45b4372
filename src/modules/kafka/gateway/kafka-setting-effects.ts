import { SIZE_LIMIT_BYTES_MAX } from '../../../protocol/model/body-limits.ts'
import { KAFKA_SETTINGS, type KafkaSettingName } from '../../../protocol/model/kafka-settings.ts'

/** How far TernMQ honours a Kafka topic setting. `note` continues a sentence that begins with the setting's name. */
type SettingEffect =
  | { readonly kind: 'enforced'; readonly note?: never }
  | { readonly kind: 'partial' | 'none'; readonly note: string }

/** The highest zstd level used. zstd runs on the event loop, and its highest levels need seconds for 1 MiB. */
export const ZSTD_LEVEL_MAX = 9

const noEffect = (reason: string): SettingEffect => ({ kind: 'none', note: `has no effect: ${reason}` })

const ENFORCED: SettingEffect = { kind: 'enforced' }
const NO_EFFECT_SHARED_LOG = noEffect('all topics share the log files')
const NO_EFFECT_SINGLE_FORMAT = noEffect('all batches have format 2')
const NO_REASSIGNMENTS = noEffect('partitions are not reassigned')
const NO_EFFECT_ON_TIERING = noEffect(
  'remote.storage.enable=false ends the uploads of a topic, and keeps its history',
)
const TIERED_ONLY_EFFECT: SettingEffect = {
  kind: 'partial',
  note: 'applies only with tieredStoreUrl, to records that have left the log that all topics share',
}

/** The effect of each Kafka topic setting. A new setting does not compile without an entry here. */
export const KAFKA_EFFECTS: ReadonlyMap<string, SettingEffect> = new Map(
  Object.entries({
    'cleanup.policy': ENFORCED,
    'compression.gzip.level': ENFORCED,
    'compression.lz4.level': noEffect("the broker's LZ4 library has one level"),
    'compression.type': {
      kind: 'partial',
      note: 'compresses only in a topic with ternmq.whole.batches: single records have no compression',
    },
    'compression.zstd.level': ENFORCED,
    'delete.retention.ms': ENFORCED,
    'file.delete.delay.ms': NO_EFFECT_SHARED_LOG,
    'flush.messages': ENFORCED,
    'flush.ms': ENFORCED,
    'follower.replication.throttled.replicas': NO_REASSIGNMENTS,
    'index.interval.bytes': NO_EFFECT_SHARED_LOG,
    'leader.replication.throttled.replicas': NO_REASSIGNMENTS,
    'local.retention.bytes': TIERED_ONLY_EFFECT,
    'local.retention.ms': TIERED_ONLY_EFFECT,
    'max.compaction.lag.ms': ENFORCED,
    'max.message.bytes': ENFORCED,
    'message.downconversion.enable': NO_EFFECT_SINGLE_FORMAT,
    'message.format.version': NO_EFFECT_SINGLE_FORMAT,
    'message.timestamp.after.max.ms': ENFORCED,
    'message.timestamp.before.max.ms': ENFORCED,
    'message.timestamp.difference.max.ms': ENFORCED,
    'message.timestamp.type': ENFORCED,
    'min.cleanable.dirty.ratio': ENFORCED,
    'min.compaction.lag.ms': ENFORCED,
    'min.insync.replicas': ENFORCED,
    preallocate: NO_EFFECT_SHARED_LOG,
    'remote.log.copy.disable': NO_EFFECT_ON_TIERING,
    'remote.log.delete.on.disable': NO_EFFECT_ON_TIERING,
    'remote.storage.enable': ENFORCED,
    'retention.bytes': ENFORCED,
    'retention.ms': ENFORCED,
    'segment.bytes': ENFORCED,
    'segment.index.bytes': NO_EFFECT_SHARED_LOG,
    'segment.jitter.ms': NO_EFFECT_SHARED_LOG,
    'segment.ms': ENFORCED,
    'ternmq.key.index': ENFORCED,
    'ternmq.mqtt.name': ENFORCED,
    'ternmq.mqtt.retain': ENFORCED,
    'ternmq.protected.name': ENFORCED,
    'ternmq.retention.by.record.time': ENFORCED,
    'ternmq.whole.batches': ENFORCED,
    'unclean.leader.election.enable': noEffect('only an operator promotes a replica that may lack records'),
  } satisfies Record<KafkaSettingName, SettingEffect>),
)

/**
 * Explains why a setting's value does less than in Kafka. Undefined if it is enforced, or is the default.
 * @param bytesMax the highest `max.message.bytes` that the broker honours
 */
export function kafkaSettingCaveatOf(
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
