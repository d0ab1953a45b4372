import { topicAttributeRules } from '../../protocol/model/attributes.ts'
import { checkedKafkaSetting, KAFKA_SETTINGS } from '../../protocol/model/kafka-settings.ts'
import { permissionOf } from '../../protocol/model/permission.ts'
import {
  TOPIC_QUEUES_MAX,
  type TopicConfig,
  type TopicFilterType,
  topicConfig,
} from '../../protocol/model/topic-config.ts'
import type { YamlValue } from '../yaml/yaml-value.ts'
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

const NO_KAFKA =
  'cannot be applied: the broker is RocketMQ or an earlier TernMQ, which has no settings of Kafka topics. Remove the key to apply the topic without them'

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
export function readTopic(
  entry: YamlValue,
  known: FileTopic | undefined,
  {
    name,
    isTernmq,
    knowsKafka,
  }: { readonly name: string; readonly isTernmq: boolean; readonly knowsKafka: boolean },
): FileTopic {
  if (!known) checkNewName(entry, 'topic', name)
  const now = known ?? NEW_TOPIC
  const fields = entry.fields([
    'readQueues',
    'writeQueues',
    'perm',
    'order',
    'filterType',
    'sysFlag',
    'attributes',
    'kafka',
  ])
  const queues = (key: 'readQueues' | 'writeQueues', min: number): number =>
    known && !fields[key].given ? known[key] : fields[key].integer({ min, max: TOPIC_QUEUES_MAX })
  return {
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
    ...kafkaPart(fields.kafka.whole ? readKafka(fields.kafka, knowsKafka) : Object.entries(now.kafka ?? {})),
  }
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

function readKafka(value: YamlValue, knowsKafka: boolean): [string, string][] {
  if (!knowsKafka && value.table().size > 0) throw value.error(NO_KAFKA)
  // names the setting that was probably meant
  value.fields([...KAFKA_SETTINGS.keys()])
  return [...value.table()].map(([name, each]) => {
    const text = each.text()
    return [name, each.check(() => checkedKafkaSetting(name, text))]
  })
}

function readPermission(value: YamlValue): number {
  return (value.kind === 'text' ? permissionOf(value.text()) : undefined) ?? value.integer({ min: 0, max: 7 })
}
