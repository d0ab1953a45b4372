import { topicAttributeRules } from '../../protocol/model/attributes.ts'
import type { Dialect } from '../../protocol/model/dialect.ts'
import { outlivesOmission } from '../../protocol/model/kafka-settings.ts'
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
  checkNewName,
  INT32,
  type Named,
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
  readonly attributes: Named<string>
  /** The settings of Kafka clients. Without any, the key is left out, so that the file suits each broker. */
  readonly kafka?: Named<string> | undefined
}

const KEYS = ['readQueues', 'writeQueues', 'perm', 'order', 'filterType', 'sysFlag', 'attributes'] as const

interface TopicRules {
  readonly name: string
  readonly isTernmq: boolean
  /** Whether the broker stores the settings of protocols. */
  readonly hasSettings: boolean
  readonly dialects: readonly Dialect[]
}

/** What a new topic has, except for its numbers of queues. */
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
    ...kafkaPart([...(config.kafka ?? [])]),
  }
}

/**
 * @param known has what the entry does not name
 * @throws MqError invalidParameter with the place in the file
 */
export function readTopic(entry: YamlValue, known: FileTopic | undefined, rules: TopicRules): FileTopic {
  const { dialects, isTernmq, name } = rules
  if (!known) checkNewName(entry, 'topic', name)
  const now = known ?? NEW_TOPIC
  const prefixes = dialects.flatMap(({ topicSettings }) =>
    topicSettings?.changes ? topicSettings.prefix : [],
  )
  const fields = entry.fields([...KEYS, ...prefixes]) as Record<(typeof KEYS)[number], YamlValue>
  const queues = (key: 'readQueues' | 'writeQueues', min: number): number =>
    known && !fields[key].given ? known[key] : fields[key].integer({ min, max: TOPIC_QUEUES_MAX })
  const settings = readSettings(fields, rules)
  const wanted: FileTopic = {
    // RocketMQ accepts a topic without read queues
    readQueues: queues('readQueues', isTernmq ? 1 : 0),
    writeQueues: queues('writeQueues', 0),
    perm: fields.perm.given ? readPermission(fields.perm) : now.perm,
    order: fields.order.given?.flag() ?? now.order,
    filterType: fields.filterType.given?.word(['SINGLE_TAG', 'MULTI_TAG']) ?? now.filterType,
    sysFlag: fields.sysFlag.given?.integer(INT32) ?? now.sysFlag,
    attributes: readAttributes(
      fields.attributes,
      known?.attributes,
      isTernmq ? topicAttributeRules : undefined,
    ),
    ...kafkaPart([
      ...new Map([
        ...Object.entries(now.kafka ?? {}).filter((each) => !settings.kafka || outlivesOmission(each)),
        ...(settings.kafka ?? []),
      ]),
    ]),
  }
  return withOneTime(wanted, now, {
    hasHours: fields.attributes.whole !== undefined,
    hasMs: settings.kafka !== undefined,
  })
}

/**
 * A broker keeps one retention time, in the form in which it was set. If a file states both forms, the longer time
 * applies. Two times that an older release has stored stay until one of them changes.
 */
function withOneTime(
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
  return isInHours ? { ...rest, ...kafkaPart(Object.entries(settings)) } : { ...wanted, attributes }
}

/** The request for an entry. Its attributes are changes. */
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
    ...(hasOtherKafka(entry, now) && { kafka: new Map(Object.entries(entry.kafka ?? {})) }),
  }
}

export function hasOtherKafka(entry: FileTopic, now: FileTopic | undefined): boolean {
  return JSON.stringify(entry.kafka) !== JSON.stringify(now?.kafka)
}

function kafkaPart(settings: readonly [string, string][]): Pick<FileTopic, 'kafka'> {
  return settings.length > 0 ? { kafka: sortedTable(settings) } : {}
}

/** The settings of the protocols that an entry names. */
function readSettings(fields: Named<YamlValue>, { dialects, hasSettings }: TopicRules): Partial<TopicConfig> {
  const config: Partial<TopicConfig> = {}
  for (const { title, topicSettings } of dialects) {
    const [changes, value] = [topicSettings?.changes, topicSettings && fields[topicSettings.prefix]]
    if (!changes || !value?.whole) continue
    if (!hasSettings && value.table().size > 0)
      throw value.error(
        `cannot be applied: the broker is RocketMQ or an earlier TernMQ, which has no settings of ${title} topics. Remove the key to apply the topic without them`,
      )
    // names the setting that was probably meant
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
