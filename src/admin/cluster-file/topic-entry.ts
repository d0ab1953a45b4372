import { topicAttributeRules } from '../../protocol/model/attributes.ts'
import type { Dialect } from '../../protocol/model/dialect.ts'
import { isKeptIfOmitted } from '../../protocol/model/kafka-settings.ts'
import { PUBLIC_STREAM_PREFIX } from '../../protocol/model/names.ts'
import { permissionOf } from '../../protocol/model/permission.ts'
import {
  longerRetention,
  RESERVE_TIME,
  RETENTION_MS,
  retentionOfHours,
} from '../../protocol/model/reserve-time.ts'
import {
  TOPIC_QUEUES_MAX,
  type TopicConfig,
  type TopicFilterType,
  topicConfig,
} from '../../protocol/model/topic-config.ts'
import type { YamlValue } from '../formats/yaml/yaml-value.ts'
import {
  attributeChanges,
  type ByName,
  checkNewName,
  INT32,
  readAttributes,
  sortedTable,
} from './file-entries.ts'

/** A topic in a cluster file. */
export interface FileTopic {
  readonly readQueues: number
  readonly writeQueues: number
  readonly perm: number
  readonly order: boolean
  readonly filterType: TopicFilterType
  readonly sysFlag: number
  readonly attributes: ByName<string>
  /** The Kafka topic settings. Omitted if there are none, so that the file works with any broker. */
  readonly kafka?: ByName<string> | undefined
}

const TOPIC_KEYS = [
  'readQueues',
  'writeQueues',
  'perm',
  'order',
  'filterType',
  'sysFlag',
  'attributes',
] as const

interface TopicRules {
  readonly name: string
  readonly isTernmq: boolean
  /** Whether the broker stores protocol-specific topic settings, such as Kafka's. */
  readonly hasSettings: boolean
  readonly dialects: readonly Dialect[]
}

/** The default values of a new topic, except for its queue counts. */
export const NEW_TOPIC = topicEntry(topicConfig('', { readQueueNums: 0, writeQueueNums: 0 }))

export function topicEntry(config: TopicConfig): FileTopic {
  return {
    readQueues: config.readQueueNums,
    writeQueues: config.writeQueueNums,
    perm: config.perm,
    order: config.order,
    filterType: config.topicFilterType,
    sysFlag: config.topicSysFlag,
    attributes: sortedTable([...config.attributes]),
    ...kafkaSettingsField([...(config.kafka ?? [])]),
  }
}

/**
 * @param known the topic's current entry, which supplies omitted fields
 * @throws MqError invalidParameter with the position in the file
 */
export function readTopic(entry: YamlValue, known: FileTopic | undefined, rules: TopicRules): FileTopic {
  const { dialects, isTernmq, name } = rules
  if (!known) checkNewName(entry, 'topic', name)
  const now = known ?? NEW_TOPIC
  const prefixes = dialects.flatMap(({ topicSettings }) =>
    topicSettings?.changes ? topicSettings.prefix : [],
  )
  const fields = entry.fields([...TOPIC_KEYS, ...prefixes]) as Record<(typeof TOPIC_KEYS)[number], YamlValue>
  const queues = (key: 'readQueues' | 'writeQueues', min: number): number =>
    known && !fields[key].given ? known[key] : fields[key].integer({ min, max: TOPIC_QUEUES_MAX })
  const settings = readSettings(fields, rules)
  // A stream sets the retention of its topic. Without it, the broker's default would delete the stream's messages.
  const isOfStream = ([key]: readonly [string, string]): boolean =>
    name.startsWith(PUBLIC_STREAM_PREFIX) && key.startsWith('retention.')
  const wanted: FileTopic = {
    // RocketMQ accepts a topic without read queues; TernMQ does not.
    readQueues: queues('readQueues', isTernmq ? 1 : 0),
    writeQueues: queues('writeQueues', 0),
    perm: fields.perm.given ? readPermission(fields.perm) : now.perm,
    order: fields.order.given?.flag() ?? now.order,
    filterType: fields.filterType.given?.oneOf(['SINGLE_TAG', 'MULTI_TAG']) ?? now.filterType,
    sysFlag: fields.sysFlag.given?.integer(INT32) ?? now.sysFlag,
    attributes: readAttributes(
      fields.attributes,
      known?.attributes,
      isTernmq ? topicAttributeRules : undefined,
    ),
    ...kafkaSettingsField([
      ...new Map([
        ...Object.entries(now.kafka ?? {}).filter(
          (each) => !settings.kafka || isKeptIfOmitted(each) || isOfStream(each),
        ),
        ...(settings.kafka ?? []),
      ]),
    ]),
  }
  return withSingleRetention(wanted, now, {
    hasHours: fields.attributes.whole !== undefined,
    hasMs: settings.kafka !== undefined,
  })
}

/**
 * Keeps only one of a topic's two retention settings (hours or ms), as a broker does. If the file states both, the
 * longer applies. If an older release stored both, they stay until the file changes one.
 */
function withSingleRetention(
  wanted: FileTopic,
  now: FileTopic,
  stated: { hasHours: boolean; hasMs: boolean },
): FileTopic {
  const { kafka = {}, ...rest } = wanted
  const { [RESERVE_TIME]: hours, ...attributes } = wanted.attributes
  const { [RETENTION_MS]: ms, ...settings } = kafka
  const time = retentionOfHours(hours)
  if (time === undefined || ms === undefined) return wanted
  if (hours === now.attributes[RESERVE_TIME] && ms === now.kafka?.[RETENTION_MS]) return wanted
  const isInHours = stated.hasHours && (!stated.hasMs || longerRetention(time, ms) === time)
  return isInHours ? { ...rest, ...kafkaSettingsField(Object.entries(settings)) } : { ...wanted, attributes }
}

/** Converts a file entry to a topic config for an update request, with its attributes as changes. */
export function topicOfEntry(name: string, entry: FileTopic, now: FileTopic | undefined): TopicConfig {
  return {
    topicName: name,
    readQueueNums: entry.readQueues,
    writeQueueNums: entry.writeQueues,
    perm: entry.perm,
    order: entry.order,
    topicFilterType: entry.filterType,
    topicSysFlag: entry.sysFlag,
    attributes: attributeChanges(now?.attributes, entry.attributes),
    ...(kafkaSettingsDiffer(entry, now) && { kafka: new Map(Object.entries(entry.kafka ?? {})) }),
  }
}

export function kafkaSettingsDiffer(entry: FileTopic, now: FileTopic | undefined): boolean {
  return JSON.stringify(entry.kafka) !== JSON.stringify(now?.kafka)
}

function kafkaSettingsField(settings: readonly [string, string][]): Pick<FileTopic, 'kafka'> {
  return settings.length > 0 ? { kafka: sortedTable(settings) } : {}
}

/** Parses the protocol-specific settings of a topic entry. */
function readSettings(
  fields: ByName<YamlValue>,
  { dialects, hasSettings }: TopicRules,
): Partial<TopicConfig> {
  const config: Partial<TopicConfig> = {}
  for (const { title, topicSettings } of dialects) {
    const [changes, value] = [topicSettings?.changes, topicSettings && fields[topicSettings.prefix]]
    if (!changes || !value?.whole) continue
    if (!hasSettings && value.table().size > 0)
      throw value.error(
        `cannot be applied: the broker is RocketMQ or an earlier TernMQ, which has no settings of ${title} topics. Remove the key to apply the topic without them`,
      )
    // This rejects unknown settings, and suggests the one that was probably meant.
    value.fields(changes.names)
    const values = [...value.table()].map(([name, each]): [string, string] => {
      const text = each.text()
      return [name, each.check(() => changes.check(name, text))]
    })
    Object.assign(config, changes.replacing(new Map(values)))
  }
  return config
}

function readPermission(value: YamlValue): number {
  return (value.kind === 'text' ? permissionOf(value.text()) : undefined) ?? value.integer({ min: 0, max: 7 })
}
