import { MqError } from '../../../../base/errors.ts'
import { checkTopicRules, isByRecordTime } from '../../../../broker/retention/topic-rules.ts'
import {
  checkedKafkaSetting,
  checkWithoutBucket,
  KAFKA_SETTINGS,
  kafkaRuleOf,
  MQTT_NAME,
  MQTT_RETAIN,
  PROTECTED_NAME,
} from '../../../../protocol/model/kafka-settings.ts'
import { LOCAL_MARK, REMOTE_STORAGE } from '../../../../protocol/model/remote-storage.ts'
import { BY_RECORD_TIME } from '../../../../protocol/model/reserve-time.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { KAFKA_EFFECTS, kafkaSettingCaveatOf } from '../kafka-setting-effects.ts'
import type { KafkaTopic } from '../kafka-topic.ts'
import { Refusal } from '../refusal.ts'
import { sizeCeilingOf } from '../size-ceiling.ts'

/** Kafka's codes for where a setting's value comes from. */
export const ConfigSource = { TOPIC: 1, BROKER: 4, DEFAULT: 5, GROUP: 8 } as const

/** Kafka's valid ranges of compression levels. Stored values may lie outside, as older releases allowed more. */
const LEVEL_RANGES = [
  ['compression.gzip.level', 1, 9],
  ['compression.lz4.level', 1, 17],
  ['compression.zstd.level', -131_072, 22],
] as const

export interface ConfigEntry {
  readonly name: string
  readonly value: string
  readonly source: number
  readonly type: number
  readonly isReadOnly?: boolean
}

/** Runs a check, and rethrows an MqError as a Refusal with INVALID_CONFIG. */
export function asInvalidConfig<Result>(check: () => Result): Result {
  try {
    return check()
  } catch (error) {
    return throwInvalidConfig(error)
  }
}

export function throwInvalidConfig(error: unknown): never {
  throw error instanceof MqError ? new Refusal(ErrorCode.INVALID_CONFIG, error.message) : error
}

/**
 * Validates a topic setting, and returns its value in stored form.
 * @throws Refusal
 */
export function checkedConfig(name: string, given: string | null): string {
  return asInvalidConfig(() => checkedKafkaSetting(name, given))
}

/** Returns a topic setting's effective value and source. @throws Refusal if there is no such setting */
export function configOf(
  { broker, settings }: GatewayParts,
  own: ReadonlyMap<string, string>,
  name: string,
): ConfigEntry {
  const { fallback, type } = asInvalidConfig(() => kafkaRuleOf(name))
  const value = own.get(name)
  if (
    name === REMOTE_STORAGE &&
    broker.store.isTiered &&
    !own.has(LOCAL_MARK) &&
    value?.toLowerCase() !== 'true'
  )
    return { name, value: 'true', type, source: ConfigSource.DEFAULT }
  // Show this setting as a default: new topics get it automatically, and Terraform would try to remove it.
  if (name === BY_RECORD_TIME && isByRecordTime(own))
    return { name, value: 'true', type, source: ConfigSource.DEFAULT }
  if (value !== undefined) return { name, value, type, source: ConfigSource.TOPIC }
  // The broker's retention time does not apply to a topic that is compacted, or is never cleaned.
  if (name === 'retention.ms' && /compact|^$/.test(own.get('cleanup.policy') ?? 'delete'))
    return { name, value: '-1', type, source: ConfigSource.DEFAULT }
  const [{ maxMessageSize }, fileReservedHours] = [broker.settings, broker.store.keptMs / 3_600_000]
  const { kafkaMinInsyncReplicas } = settings
  const byDefault =
    typeof fallback === 'string'
      ? fallback
      : String(fallback({ maxMessageSize, fileReservedHours, kafkaMinInsyncReplicas }))
  return { name, value: byDefault, type, source: ConfigSource.DEFAULT }
}

/**
 * Refuses a changed setting that this broker cannot honour, or that Kafka refuses. Unchanged values pass, so that other
 * settings can still change.
 * @throws Refusal
 */
export function checkConfigsSupported(
  { broker }: GatewayParts,
  next: ReadonlyMap<string, string>,
  before?: ReadonlyMap<string, string>,
): void {
  asInvalidConfig(() => checkTopicRules(broker.store.features, before, next))
  if (!broker.store.isTiered) asInvalidConfig(() => checkWithoutBucket(next))
  const bytesMax = sizeCeilingOf(broker)
  const value = next.get('max.message.bytes')
  if (Number(value) > bytesMax && value !== before?.get('max.message.bytes'))
    throw new Refusal(
      ErrorCode.INVALID_CONFIG,
      `max.message.bytes must be at most ${bytesMax}, got ${value}. A record must fit into one RocketMQ frame and one log file`,
    )
  for (const [name, min, max] of LEVEL_RANGES) {
    const level = next.get(name)
    // Skip unchanged and default levels: the gzip default is outside Kafka's own range.
    if (level === before?.get(name) || level === kafkaRuleOf(name).fallback) continue
    if (Number(level) < min || Number(level) > max)
      throw new Refusal(ErrorCode.INVALID_CONFIG, `${name} must be from ${min} to ${max}, got ${level}`)
  }
}

/** The settings that are set on a topic itself, without defaults. */
export function ownConfigsOf(
  { broker }: GatewayParts,
  { entry, local, name }: KafkaTopic,
): ReadonlyMap<string, string> {
  return local ? broker.policies.of(name).configs : new Map(Object.entries(entry?.configs ?? {}))
}

/** The `documentation` text on how a setting differs in TernMQ. Null for a value that is enforced. */
export function documentationOf({ broker }: GatewayParts, { name, value }: ConfigEntry): string | null {
  const note = KAFKA_EFFECTS.get(name)?.note ?? kafkaSettingCaveatOf(name, value, sizeCeilingOf(broker))
  return note ? `In TernMQ, ${name} ${note}.` : null
}

/**
 * Returns all settings of a topic: `own` plus the defaults.
 * @param topic its stored name; undefined if it is about to be created
 */
export function allConfigsOf(
  parts: GatewayParts,
  own: ReadonlyMap<string, string>,
  topic?: string,
): ConfigEntry[] {
  const { settings, state } = parts
  const added = new Map<string, boolean | string>([
    ['ternmq.key.index', settings.kafkaKeyIndex],
    [MQTT_NAME, 'tag'],
    [MQTT_RETAIN, 'none'],
    [PROTECTED_NAME, false],
    [BY_RECORD_TIME, false],
    ['ternmq.whole.batches', state.topicForms.isWholeByDefault(topic, settings)],
  ])
  return Array.from(KAFKA_SETTINGS.keys(), (name) => {
    const entry = configOf(parts, own, name)
    if (!added.has(name)) return entry
    // Mark TernMQ's own settings read-only: MirrorMaker copies all others, and Kafka refuses these names.
    return { ...entry, value: own.get(name) ?? String(added.get(name)), isReadOnly: true }
  })
}

/**
 * Validates a list of topic settings.
 * @throws Refusal
 */
export function checkedConfigs(
  given: readonly { readonly name: string; readonly value: string | null }[],
): Map<string, string> {
  return new Map(given.map(({ name, value }) => [name, checkedConfig(name, value)]))
}
