// Kafka's settings of a topic. All are accepted and reported, because programs set them. `TopicPolicy` has
// those with an effect, and kafka-setting-effects.ts says why the others have none.

import { MqError } from '../../base/errors.ts'
import { REMOTE_STORAGE } from './remote-storage.ts'
import { BY_RECORD_TIME } from './reserve-time.ts'

/** Whether MQTT, AMQP and JMS clients need the topic's permission to use its name at all. */
export const PROTECTED_NAME = 'ternmq.protected.name'

/** What names a producer's record for MQTT subscribers and bindings: its `tag`, or its `key`. */
export const MQTT_NAME = 'ternmq.mqtt.name'

/** Which records become retained MQTT messages: `none`, those with a `header`, or `all`. */
export const MQTT_RETAIN = 'ternmq.mqtt.retain'

/** Kafka's numbers for the types of values. */
export const ConfigType = { BOOLEAN: 1, STRING: 2, INT: 3, LONG: 5, DOUBLE: 6, LIST: 7 } as const

/** The broker settings from which the defaults of topic settings are derived. */
interface BrokerDefaults {
  readonly maxMessageSize: number
  readonly fileReservedHours: number
  readonly kafkaMinInsyncReplicas: number
}

interface Rule {
  readonly type: number
  readonly fallback: string | ((broker: BrokerDefaults) => number)
  /** Describes the valid values, for the error message. */
  readonly expected: string
  isValid(value: string): boolean
}

const LONG_MAX = '9223372036854775807'
const VALUE_LENGTH_MAX = 256

function integerRule(type: number, fallback: Rule['fallback'], min: number): Rule {
  const max = BigInt(type === ConfigType.INT ? 2 ** 31 - 1 : LONG_MAX)
  const isValid = (value: string): boolean =>
    /^-?\d+$/.test(value) && BigInt(value) >= min && BigInt(value) <= max
  return { type, fallback, expected: `a whole number from ${min} to ${max}`, isValid }
}

const int = (fallback: Rule['fallback'], min = 0): Rule => integerRule(ConfigType.INT, fallback, min)
const long = (fallback: Rule['fallback'], min = 0): Rule => integerRule(ConfigType.LONG, fallback, min)

/** Returns the rule for a setting that is one of these words. The first word is the default. */
function enumRule(...words: [string, ...string[]]): Rule {
  const isValid = (value: string): boolean => words.includes(value)
  return { type: ConfigType.STRING, fallback: words[0], expected: words.join(' or '), isValid }
}

function flag(...words: [string, ...string[]]): Rule {
  const isValid = (value: string): boolean => words.includes(value.toLowerCase())
  return { ...enumRule(...words), type: ConfigType.BOOLEAN, isValid }
}

const replicaListRule: Rule = {
  type: ConfigType.LIST,
  fallback: '',
  expected: 'a list of partition:broker, or *',
  isValid: (value) => /^[\d:,* ]*$/.test(value),
}

const RULES = {
  'cleanup.policy': {
    type: ConfigType.LIST,
    fallback: 'delete',
    expected: 'delete, compact or compact,delete, or empty',
    isValid: (value: string) =>
      value === '' || itemsOf(value).every((each) => each === 'delete' || each === 'compact'),
  },
  'compression.gzip.level': int('-1', -1),
  'compression.lz4.level': int('9', 1),
  'compression.type': enumRule('producer', 'uncompressed', 'gzip', 'snappy', 'lz4', 'zstd'),
  'compression.zstd.level': int('3', -131_072),
  'delete.retention.ms': long('86400000'),
  'file.delete.delay.ms': long('60000'),
  'flush.messages': long(LONG_MAX, 1),
  'flush.ms': long(LONG_MAX),
  'follower.replication.throttled.replicas': replicaListRule,
  'index.interval.bytes': int('4096'),
  'leader.replication.throttled.replicas': replicaListRule,
  'local.retention.bytes': long('-2', -2),
  'local.retention.ms': long('-2', -2),
  'max.compaction.lag.ms': long(LONG_MAX, 1),
  'max.message.bytes': int(({ maxMessageSize }) => maxMessageSize),
  'message.downconversion.enable': flag('true', 'false'),
  'message.format.version': {
    type: ConfigType.STRING,
    fallback: '3.0-IV1',
    expected: 'a version of Kafka, such as 2.8',
    isValid: (value: string) => /^\d+(\.\d+)+(-IV\d+)?$/.test(value),
  },
  'message.timestamp.after.max.ms': long(LONG_MAX),
  'message.timestamp.before.max.ms': long(LONG_MAX),
  'message.timestamp.difference.max.ms': long(LONG_MAX),
  'message.timestamp.type': enumRule('CreateTime', 'LogAppendTime'),
  'min.cleanable.dirty.ratio': {
    type: ConfigType.DOUBLE,
    fallback: '0.5',
    expected: 'a number from 0 to 1',
    isValid: (value: string) => value !== '' && Number(value) >= 0 && Number(value) <= 1,
  },
  'min.compaction.lag.ms': long('0'),
  'min.insync.replicas': int(({ kafkaMinInsyncReplicas }) => kafkaMinInsyncReplicas, 1),
  preallocate: flag('false', 'true'),
  'remote.log.copy.disable': flag('false', 'true'),
  'remote.log.delete.on.disable': flag('false', 'true'),
  'remote.storage.enable': flag('false', 'true'),
  'retention.bytes': long('-1', -1),
  'retention.ms': long(({ fileReservedHours }) => Math.round(fileReservedHours * 3_600_000), -1),
  'segment.bytes': int('1073741824', 14),
  'segment.index.bytes': int('10485760', 4),
  'segment.jitter.ms': long('0'),
  'segment.ms': long('604800000', 1),
  // The next six settings are TernMQ's own.
  'ternmq.key.index': flag('true', 'false'),
  [MQTT_NAME]: enumRule('tag', 'key'),
  [MQTT_RETAIN]: enumRule('none', 'header', 'all'),
  [PROTECTED_NAME]: flag('false', 'true'),
  [BY_RECORD_TIME]: flag('false', 'true'),
  'ternmq.whole.batches': flag('false', 'true'),
  'unclean.leader.election.enable': flag('false', 'true'),
} satisfies Record<string, Rule>

export type KafkaSettingName = keyof typeof RULES

export const KAFKA_SETTINGS: ReadonlyMap<string, Rule> = new Map(Object.entries(RULES))

/**
 * Whether a topic setting survives when a request or file replaces all settings and omits it. This applies to two
 * values that are Kafka's defaults, and to the protection of a name, so that an omission never starts uploads, changes
 * retention or gives access.
 */
export function isKeptIfOmitted([name, value]: readonly [string, string]): boolean {
  return (
    value.toLowerCase() ===
    (name === BY_RECORD_TIME || name === PROTECTED_NAME ? 'true' : name === REMOTE_STORAGE && 'false')
  )
}

/** Splits the value of a list setting into its items. */
export function itemsOf(value: string): string[] {
  return value.split(',').map((each) => each.trim())
}

/** @throws MqError invalidParameter if there is no such setting */
export function kafkaRuleOf(name: string): Rule {
  const rule = KAFKA_SETTINGS.get(name)
  if (rule) return rule
  throw new MqError('invalidParameter', `topics have no setting ${JSON.stringify(name.slice(0, 80))}`)
}

/**
 * Returns a value as it is stored.
 * @throws MqError invalidParameter
 */
export function checkedKafkaSetting(name: string, given: string | null): string {
  const rule = kafkaRuleOf(name)
  const value = given?.trim()
  if (value !== undefined && value.length <= VALUE_LENGTH_MAX && rule.isValid(value)) return value
  const shown = JSON.stringify(value?.slice(0, 80) ?? null)
  throw new MqError('invalidParameter', `${name} must be ${rule.expected}, got ${shown}`)
}

/** @throws MqError invalidParameter if the topic settings need tiered storage, for a broker without a bucket */
export function checkWithoutBucket(settings: ReadonlyMap<string, string>): void {
  if (settings.get(REMOTE_STORAGE)?.trim().toLowerCase() === 'true')
    throw new MqError(
      'invalidParameter',
      'remote.storage.enable=true needs the broker setting tieredStoreUrl',
    )
}
