import type { UserFile } from '../../base/written/text.ts'
import type { FastJson } from '../../protocol/json/fastjson.ts'
import { JsonFields } from '../../protocol/json/json-fields.ts'
import { checkGroup, checkTopic } from '../../protocol/model/names.ts'
import {
  readSubscriptionGroupConfig,
  type SubscriptionGroupConfig,
  subscriptionGroupConfig,
} from '../../protocol/model/subscription-group-config.ts'
import { readTopicConfig, type TopicConfig, topicConfig } from '../../protocol/model/topic-config.ts'
import { readYaml, type YamlValue } from '../formats/yaml/yaml-value.ts'

/** Builds the configs to send, given a broker's existing ones. Fields that the file omits keep their value. */
type ConfigList<Config> = (known: ReadonlyMap<string, Config>) => Config[]

/**
 * Reads a list of topics, as for mqadmin updateTopicList.
 * @throws MqError
 */
export function readTopicList(file: UserFile): ConfigList<TopicConfig> {
  return readList(file, {
    nameKey: 'topicName',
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
export function readGroupList(file: UserFile): ConfigList<SubscriptionGroupConfig> {
  return readList(file, {
    nameKey: 'groupName',
    defaults: { ...subscriptionGroupConfig(''), subscriptionDataSet: [] },
    example: '[{"groupName":"billing","retryMaxTimes":16}]',
    read: (fields) => {
      checkGroup(fields.text('groupName'))
      return readSubscriptionGroupConfig(fields)
    },
  })
}

interface ListFormat<Config> {
  readonly nameKey: keyof Config & string
  /** A default config, which defines the allowed keys and their value types. */
  readonly defaults: object
  readonly example: string
  readonly read: (fields: JsonFields) => Config
}

function readList<Config extends object>(
  file: UserFile,
  { defaults, example, nameKey, read }: ListFormat<Config>,
): ConfigList<Config> {
  const content = readYaml(file)
  if (content.kind !== 'list') throw content.error(`must be a list such as ${example}`)
  const names = new Set<string>()
  const all = content.list().map((entry, index) => {
    const fields = entry.fields(Object.keys(defaults))
    fields.groupRetryPolicy?.fields(['type', 'exponentialRetryPolicy', 'customizedRetryPolicy'])
    const entries = Object.entries(defaults).map(([key, like]) => [key, jsonOf(fields[key]?.given, like)])
    const value: FastJson = Object.fromEntries(entries)
    const config = entry.check(() => read(new JsonFields(value, `[${index}]`)))
    const name = String(config[nameKey])
    if (names.has(name)) throw entry.error(`lists ${name} a second time. Remove one of the entries`)
    names.add(name)
    // Always send `attributes`: omitted, it would get the current ones, which a broker would read as changes.
    const named = Object.entries(config).filter(([key]) => key === 'attributes' || fields[key]?.given)
    return { name, config, named: Object.fromEntries(named) }
  })
  return (known) => all.map(({ name, config, named }) => ({ ...(known.get(name) ?? config), ...named }))
}

function jsonOf(value: YamlValue | undefined, like: unknown): FastJson {
  if (!value) return null
  if (typeof like === 'boolean') return value.flag()
  if (typeof like === 'number') return value.integer({ min: -(2 ** 31), max: 2 ** 31 - 1 })
  if (typeof like === 'string' || like instanceof Map) return value.toPlainValue()
  // Brokers store this JSON unchanged, so convert numeric strings back to numbers.
  return JSON.parse(JSON.stringify(value.toPlainValue()), (_, each) =>
    typeof each === 'string' && /^\d{1,15}$/.test(each) ? Number(each) : each,
  )
}
