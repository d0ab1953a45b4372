import { MqError } from '../../base/errors.ts'
import { TOPIC_RULES } from '../../base/release.ts'
import { kafkaRuleOf, MQTT_NAME, MQTT_RETAIN } from '../../protocol/model/kafka-settings.ts'
import { BY_RECORD_TIME } from '../../protocol/model/reserve-time.ts'
import type { FeatureLevel } from '../../store/feature-level.ts'

type Settings = ReadonlyMap<string, string>

export function isByRecordTime(configs: Settings): boolean {
  return configs.get(BY_RECORD_TIME)?.toLowerCase() === 'true'
}

/** Returns the settings for a topic that a Kafka client creates: the given ones, plus retention by record time. */
export function newKafkaTopicSettings(features: FeatureLevel, given: Settings = new Map()): Settings {
  return features.allows(TOPIC_RULES) ? new Map([[BY_RECORD_TIME, 'true'], ...given]) : given
}

/** Lists the settings, as `name=value`, that need `TOPIC_RULES`, because an older release would ignore them. */
export function topicRulesIn(configs: Settings = new Map()): string[] {
  const ofMqtt = [MQTT_NAME, MQTT_RETAIN]
    .filter((name) => configs.has(name) && configs.get(name) !== kafkaRuleOf(name).fallback)
    .map((name) => `${name}=${configs.get(name)}`)
  return isByRecordTime(configs) ? [`${BY_RECORD_TIME}=true`, ...ofMqtt] : ofMqtt
}

/** @throws MqError invalidParameter if an older replica would ignore a new setting */
export function checkTopicRules(features: FeatureLevel, before: Settings | undefined, next: Settings): void {
  if (features.allows(TOPIC_RULES)) return
  const added = topicRulesIn(next).find((rule) => !topicRulesIn(before).includes(rule))
  if (added)
    throw new MqError(
      'invalidParameter',
      `${added} needs feature level ${TOPIC_RULES.level}. Run: ternmq cluster upgrade`,
    )
}
