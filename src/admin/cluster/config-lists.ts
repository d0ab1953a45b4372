import type { WrittenFile } from '../../base/written/text.ts'
import { readYaml } from '../../base/written/yaml-value.ts'
import type { FastJson } from '../../protocol/json/fastjson.ts'
import { JsonFields } from '../../protocol/json/json-fields.ts'
import { checkGroup, checkTopic } from '../../protocol/model/names.ts'
import {
  readSubscriptionGroupConfig,
  type SubscriptionGroupConfig,
  subscriptionGroupConfig,
} from '../../protocol/model/subscription-group-config.ts'
import { readTopicConfig, type TopicConfig, topicConfig } from '../../protocol/model/topic-config.ts'

/**
 * Reads a list of topics, as for mqadmin updateTopicList.
 * @throws MqError
 */
export function readTopicList(file: WrittenFile): TopicConfig[] {
  return readList(file, {
    keys: Object.keys(topicConfig('')),
    example: '[{"topicName":"orders","readQueueNums":8,"writeQueueNums":8,"perm":6}]',
    read: (fields) => {
      checkTopic(fields.text('topicName'))
      return readTopicConfig(fields)
    },
  })
}

/**
 * Reads a list of groups, as for mqadmin updateSubGroupList.
 * @throws MqError
 */
export function readGroupList(file: WrittenFile): SubscriptionGroupConfig[] {
  return readList(file, {
    keys: [...Object.keys(subscriptionGroupConfig('')), 'subscriptionDataSet'],
    example: '[{"groupName":"billing","retryMaxTimes":16}]',
    read: (fields) => {
      checkGroup(fields.text('groupName'))
      return readSubscriptionGroupConfig(fields)
    },
  })
}

interface ListFormat<Config> {
  readonly keys: readonly string[]
  readonly example: string
  readonly read: (fields: JsonFields) => Config
}

function readList<Config>(file: WrittenFile, { example, keys, read }: ListFormat<Config>): Config[] {
  const content = readYaml(file)
  if (content.kind !== 'list') throw content.error(`must be a list such as ${example}`)
  return content.list().map((entry, index) => {
    entry.fields(keys)
    const value: FastJson = entry.plain()
    return entry.check(() => read(new JsonFields(value, `[${index}]`)))
  })
}
