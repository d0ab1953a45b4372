import { RateLimitedLog } from '../../../base/rate-limited-log.ts'
import type { Broker } from '../../../broker/broker.ts'
import { hasIgnoredLocalSetting } from '../../../broker/tables/tier/local-topics.ts'
import { REMOTE_STORAGE } from '../../../protocol/model/remote-storage.ts'
import { kafkaTopicOf } from '../model/names.ts'
import { KAFKA_EFFECTS, kafkaSettingCaveatOf } from './kafka-setting-effects.ts'
import { sizeCeilingOf } from './size-ceiling.ts'

/** Logs each new value of a topic setting that does less than in Kafka. */
export function logSettingCaveats(broker: Broker): void {
  const log = new RateLimitedLog(broker.host.log, broker.host.clock)
  broker.policies.onValue = (topic, name, value) => {
    const isEarly =
      name === REMOTE_STORAGE &&
      broker.store.isTiered &&
      hasIgnoredLocalSetting(broker.policies.of(topic).configs)
    const note = isEarly
      ? 'has no effect below feature level 12. Run ternmq cluster upgrade, and set it again'
      : kafkaSettingCaveatOf(name, value, sizeCeilingOf(broker))
    if (note) log.warn({ topic, value }, `the topic setting ${name} ${note}`)
  }
}

/** Describes the stored topic settings that the broker ignores, for `ternmq doctor`. Undefined if none. */
export function ignoredSettingsWarningOf(broker: Broker): string | undefined {
  if (broker.role.isSlave) return undefined
  const found = new Map<string, { topic: string; note: string; moreCount: number }>()
  for (const [topic, { configs }] of broker.policies.table.all)
    for (const [name, value] of configs) {
      const note = kafkaSettingCaveatOf(name, value, sizeCeilingOf(broker))
      if (!note || KAFKA_EFFECTS.get(name)?.kind === 'partial') continue
      const first = found.get(name) ?? { topic, note, moreCount: -1 }
      first.moreCount++
      found.set(name, first)
    }
  const sentences = Array.from(found, ([name, { moreCount, note, topic }]) => {
    const more = moreCount > 0 ? ` and ${moreCount} more` : ''
    return `${name} of ${kafkaTopicOf(topic) ?? topic}${more} ${note}`
  })
  return sentences.join('. ') || undefined
}
