import { murmur2 } from '../../../protocol/bytes/murmur2.ts'
import { PropertyName } from '../../../protocol/message/message-properties.ts'
import type { Dialect, NameKind } from '../../../protocol/model/dialect.ts'
import { checkedKafkaSetting, KAFKA_SETTINGS } from '../../../protocol/model/kafka-settings.ts'
import { storedGroupNameOf } from '../../../protocol/model/written-names.ts'
import { kafkaGroupOf, kafkaTopicOf, storedTopicOf } from '../model/names.ts'
import { contentOf, isKeyIndexed, propertiesOfKey } from './dialect-records.ts'
import { kafkaChecks } from './doctor-checks.ts'
import { kafkaSettingCaveatOf } from './kafka-setting-effects.ts'

export const kafkaDialect: Dialect = {
  name: 'kafka',
  title: 'Kafka',
  checks: kafkaChecks,
  numbersPartitions: true,
  names: { aliasOf, nameOf },
  records: { contentOf, isIndexed: isKeyIndexed, propertiesOfKey },
  // Tools choose a key's partition in the same way as Kafka's Java producer.
  partitioner: {
    hashOf(message) {
      const key = message.properties.get(PropertyName.KEYS) ?? contentOf(message)?.key
      return key ? murmur2(Buffer.from(key)) : undefined
    },
    queueOf: (hash, queueCount) => (hash & 0x7fff_ffff) % queueCount,
  },
  topicSettings: {
    prefix: 'kafka',
    of: ({ kafka }) => kafka,
    caveatOf: kafkaSettingCaveatOf,
    changes: {
      names: [...KAFKA_SETTINGS.keys()],
      // These are the commonly used topic settings that have an effect in TernMQ.
      usual: [
        'cleanup.policy',
        'retention.ms',
        'delete.retention.ms',
        'min.compaction.lag.ms',
        'min.insync.replicas',
        'max.message.bytes',
        'message.timestamp.type',
      ],
      check: checkedKafkaSetting,
      replacing: (kafka) => ({ kafka }),
    },
  },
}

function aliasOf(kind: NameKind, name: string): string | undefined {
  const alias = kind === 'topic' ? storedTopicOf(name) : storedGroupNameOf(name)
  return alias === name ? undefined : alias
}

function nameOf(kind: NameKind, alias: string): string | undefined {
  // Names that begin with % are RocketMQ's system names, so they are never decoded as escaped Kafka names.
  if (alias.startsWith('%') || !/[%|]/.test(alias)) return undefined
  return kind === 'topic' ? kafkaTopicOf(alias) : kafkaGroupOf(alias)
}
