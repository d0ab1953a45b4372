import type { WrittenFile } from '../../base/written/text.ts'
import type { FastJson } from '../../protocol/json/fastjson.ts'
import { JsonFields } from '../../protocol/json/json-fields.ts'
import { checkGroup, checkTopic } from '../../protocol/model/names.ts'
import {
  readSubscriptionGroupConfig,
  type SubscriptionGroupConfig,
  subscriptionGroupConfig,
} from '../../protocol/model/subscription-group-config.ts'
import { readTopicConfig, type TopicConfig, topicConfig } from '../../protocol/model/topic-config.ts'
import { readYaml, type YamlValue } from '../yaml/yaml-value.ts'

/**
 * Reads a list of topics, as for mqadmin updateTopicList.
 * @throws MqError
 */
export function readTopicList(file: WrittenFile): TopicConfig[] {
  return readList(file, {
    defaults: topicConfig(''),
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
    defaults: { ...subscriptionGroupConfig(''), subscriptionDataSet: [] },
    example: '[{"groupName":"billing","retryMaxTimes":16}]',
    read: (fields) => {
      checkGroup(fields.text('groupName'))
      return readSubscriptionGroupConfig(fields)
    },
  })
}

interface ListFormat<Config> {
  /** Has the known keys, with values of their types. */
  readonly defaults: object
  readonly example: string
  readonly read: (fields: JsonFields) => Config
}

function readList<Config>(file: WrittenFile, { defaults, example, read }: ListFormat<Config>): Config[] {
  const content = readYaml(file)
  if (content.kind !== 'list') throw content.error(`must be a list such as ${example}`)
  return content.list().map((entry, index) => {
    const fields = entry.fields(Object.keys(defaults))
    fields.groupRetryPolicy?.fields(['type', 'exponentialRetryPolicy', 'customizedRetryPolicy'])
    const entries = Object.entries(defaults).map(([key, like]) => [key, jsonOf(fields[key]?.given, like)])
    const value: FastJson = Object.fromEntries(entries)
    return entry.check(() => read(new JsonFields(value, `[${index}]`)))
  })
}

function jsonOf(value: YamlValue | undefined, like: unknown): FastJson {
  if (!value) return null
  if (typeof like === 'boolean') return value.flag()
  if (typeof like === 'number') return value.integer({ min: -(2 ** 31), max: 2 ** 31 - 1 })
  if (typeof like === 'string' || like instanceof Map) return value.plain()
  // brokers keep such a part as it is, so its numbers must be numbers
  return JSON.parse(JSON.stringify(value.plain()), (_, each) =>
    typeof each === 'string' && /^\d{1,15}$/.test(each) ? Number(each) : each,
  )
}
