import { MqError } from '../../base/errors.ts'
import { TOPIC_RULES } from '../../base/release.ts'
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

/** @throws MqError invalidParameter if an older replica would keep the topic's records by another rule */
export function checkRecordTime(features: FeatureLevel, before: Settings | undefined, next: Settings): void {
  const isNew = isByRecordTime(next) && !(before && isByRecordTime(before))
  if (isNew && !features.allows(TOPIC_RULES))
    throw new MqError(
      'invalidParameter',
      `${BY_RECORD_TIME}=true needs feature level ${TOPIC_RULES.level}. Run: ternmq cluster upgrade`,
    )
}
