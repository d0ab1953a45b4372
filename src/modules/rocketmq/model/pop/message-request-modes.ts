import { MqError } from '../../../../base/errors.ts'
import type { BrokerSettings } from '../../../../broker/broker-settings.ts'
import type { BrokerFeature } from '../../../../broker/tables/lifecycle/broker-feature.ts'
import { KeyedTable } from '../../../../broker/tables/metadata/keyed-table.ts'
import type { SubscriptionGroupTable } from '../../../../broker/tables/metadata/subscription-group-table.ts'
import type { TableCodec } from '../../../../broker/tables/metadata/table-codec.ts'
import {
  decodeMessageRequestMode,
  decodeMessageRequestModeTable,
  encodeMessageRequestMode,
  type MessageRequestModeSetting,
  messageRequestModeTableJson,
} from '../../../../protocol/body/message-request-mode.ts'
import { isLmqName, parseLightName } from '../../../../protocol/model/lite-names.ts'
import { isRetryTopic } from '../../../../protocol/model/names.ts'

/** Suffix of a journal line that deletes a setting. Earlier versions ignore this field, and keep the setting. */
const DELETED_SUFFIX = ',"isDeleted":true}'

const codec: TableCodec<MessageRequestModeSetting> = {
  encodeLine: (_, setting, isDeleted) => {
    const text = encodeMessageRequestMode(setting).toString()
    return isDeleted ? text.slice(0, -1) + DELETED_SUFFIX : text
  },
  decodeLine: (text) => {
    const setting = decodeMessageRequestMode(Buffer.from(text))
    return [keyOf(setting), text.endsWith(DELETED_SUFFIX) ? undefined : setting]
  },
  encodeFile: (entries) => {
    const byTopic = new Map<string, Map<string, MessageRequestModeSetting>>()
    for (const [, each] of entries)
      byTopic.set(each.topic, (byTopic.get(each.topic) ?? new Map()).set(each.consumerGroup, each))
    return messageRequestModeTableJson(byTopic)
  },
  decodeFile: (fields) =>
    [...decodeMessageRequestModeTable(fields).values()].flatMap((groups) =>
      Array.from(groups.values(), (each) => [keyOf(each), each] as const),
    ),
}

/**
 * Stores for each topic and group whether the group pulls or pops, as RocketMQ's
 * MessageRequestModeManager does in messageRequestMode.json.
 */
export class MessageRequestModes implements BrokerFeature {
  readonly table = new KeyedTable<MessageRequestModeSetting>({
    fileName: 'messageRequestMode.json',
    about: 'which groups use pop',
    journalKind: 'm',
    syncsAtOnce: false,
    isAlwaysStored: true,
    topicOf: (_, { topic }) => topic,
    groupOf: (_, { consumerGroup }) => consumerGroup,
    codec,
  })
  readonly tables = [this.table]
  readonly #settings: BrokerSettings
  readonly #hasTopic: (name: string) => boolean
  readonly #groups: SubscriptionGroupTable

  constructor(parts: {
    settings: BrokerSettings
    hasTopic: (name: string) => boolean
    groups: SubscriptionGroupTable
  }) {
    this.#settings = parts.settings
    this.#hasTopic = parts.hasTopic
    this.#groups = parts.groups
  }

  /** Returns how a group consumes a topic. Retry topics of groups that pull are always pulled. */
  of(topic: string, group: string): MessageRequestModeSetting {
    const known = this.table.get(keyOf({ topic, consumerGroup: group }))
    if (known) return known
    const { defaultMessageRequestMode, defaultPopShareQueueNum } = this.#settings.pop
    const mode = isRetryTopic(topic) ? 'PULL' : defaultMessageRequestMode
    return {
      topic,
      consumerGroup: group,
      mode,
      popShareQueueNum: mode === 'POP' ? defaultPopShareQueueNum : 0,
    }
  }

  /** @throws MqError noPermission, topicNotExist, groupNotExist */
  set(setting: MessageRequestModeSetting): void {
    const { consumerGroup, topic } = setting
    if (isRetryTopic(topic)) throw new MqError('noPermission', 'retry topic is not allowed to set mode')
    const isLmq = this.#settings.enableLmq && isLmqName(topic)
    if (!isLmq && !this.#hasTopic(parseLightName(topic)?.parent ?? topic))
      throw new MqError('topicNotExist', `topic[${topic}] not exist`)
    // Create the group if needed, because the mode is usually set before the first consumer starts.
    this.#groups.getOrCreate(consumerGroup)
    this.table.set(keyOf(setting), setting)
  }
}

function keyOf({ consumerGroup, topic }: { consumerGroup: string; topic: string }): string {
  return `${topic}@${consumerGroup}`
}
