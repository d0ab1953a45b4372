import { topicAttributeRules } from '../../protocol/model/attributes.ts'
import { checkTopic } from '../../protocol/model/names.ts'
import { permissionOf } from '../../protocol/model/permission.ts'
import {
  TOPIC_QUEUES_MAX,
  type TopicConfig,
  type TopicFilterType,
  topicConfig,
} from '../../protocol/model/topic-config.ts'
import type { YamlValue } from '../yaml/yaml-value.ts'
import { attributeChanges, INT32, type Named, readAttributes, sortedTable } from './file-entries.ts'

/** A topic in a cluster file. */
export interface FileTopic {
  readonly readQueues: number
  readonly writeQueues: number
  readonly perm: number
  readonly order: boolean
  readonly filterType: TopicFilterType
  readonly sysFlag: number
  readonly attributes: Named<string>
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
  }
}

/**
 * @param known has what the entry does not name
 * @throws MqError invalidParameter with the place in the file
 */
export function readTopic(
  entry: YamlValue,
  known: FileTopic | undefined,
  { name, isTernmq }: { readonly name: string; readonly isTernmq: boolean },
): FileTopic {
  if (!known) entry.check(() => checkTopic(name))
  const now = known ?? NEW_TOPIC
  const fields = entry.fields([
    'readQueues',
    'writeQueues',
    'perm',
    'order',
    'filterType',
    'sysFlag',
    'attributes',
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
  }
}

function readPermission(value: YamlValue): number {
  return (value.kind === 'text' ? permissionOf(value.text()) : undefined) ?? value.integer({ min: 0, max: 7 })
}
