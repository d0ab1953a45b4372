import { ClientError } from '../../client/client-error.ts'
import {
  decodeMessageRequestModeTable,
  type MessageRequestModeTable,
} from '../../protocol/body/message-request-mode.ts'
import { decodeTopicList } from '../../protocol/body/topic-list.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { isDlqTopic, isRetryTopic, isSystemGroup, isSystemTopic } from '../../protocol/model/names.ts'
import { FORBIDDEN_READ } from '../../protocol/model/subscription-group-config.ts'
import type { TopicConfig } from '../../protocol/model/topic-config.ts'
import { groupTableOf, topicTableOf } from '../cluster/broker-tables.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { statusAt } from '../cluster/refused-brokers.ts'
import { type ByName, sortedTable } from './file-entries.ts'
import { type FileGroup, type FileMode, groupEntry } from './group-entry.ts'
import { type FileTopic, topicEntry } from './topic-entry.ts'

/** Topics and groups in the format of a cluster file. */
export interface TopicsAndGroups {
  readonly topics: ByName<FileTopic>
  readonly groups: ByName<FileGroup>
}

/** All topics and groups of a broker. */
export interface BrokerContents extends TopicsAndGroups {
  /** The topics and groups that users created, without the broker's own. Only these are exported and pruned. */
  readonly created: TopicsAndGroups
  readonly configs: ReadonlyMap<string, TopicConfig>
  /** Whether a topic is a system topic, which cannot be changed. */
  readonly isSystem: (topic: string) => boolean
  readonly isTernmq: boolean
  /** Whether the broker supports Kafka topic settings. Other brokers would ignore them. */
  readonly knowsKafka: boolean
}

/** @throws ClientError */
export async function fetchBrokerContents(cluster: Cluster, address: string): Promise<BrokerContents> {
  const { configs, statics } = await topicTableOf(cluster, address, { withKafka: true })
  const table = await groupTableOf(cluster, address)
  const { body } = await cluster.broker(address, RequestCode.GET_SYSTEM_TOPIC_LIST_FROM_BROKER)
  const own = new Set(decodeTopicList(body).topics)
  const isSystem = (topic: string): boolean => own.has(topic) || isSystemTopic(topic)
  // A cluster file cannot describe static topics, so they are neither exported nor pruned.
  const isCreated = (topic: string): boolean =>
    !statics.has(topic) && !isSystem(topic) && !isRetryTopic(topic) && !isDlqTopic(topic)
  // A broker's pull/pop modes and read bans keep entries of deleted topics, so filter by the existing topics.
  const modes = modesByGroup(await modesAt(cluster, address), configs)
  const unreadableOf = (group: string): string[] =>
    [...(table.forbiddenTable.get(group) ?? [])]
      .flatMap(([topic, bits]) => ((bits & FORBIDDEN_READ) !== 0 && configs.has(topic) ? [topic] : []))
      .toSorted()
  const topics = [...configs].map(([name, config]) => [name, topicEntry(config)] as const)
  const groups = [...table.subscriptionGroupTable].map(
    ([name, config]) =>
      [
        name,
        groupEntry(config, { unreadable: unreadableOf(name), modes: sortedTable(modes.get(name) ?? []) }),
      ] as const,
  )
  return {
    topics: sortedTable(topics),
    groups: sortedTable(groups),
    created: {
      topics: sortedTable(topics.filter(([name]) => isCreated(name))),
      groups: sortedTable(groups.filter(([name]) => !isSystemGroup(name))),
    },
    configs,
    isSystem,
    isTernmq: (await statusAt(cluster, address)) !== undefined,
    // Any topic config shows whether the broker supports Kafka settings, and every broker has system topics.
    knowsKafka: [...configs.values()].some(({ kafka }) => kafka),
  }
}

/** Fetches a broker's request modes (pull or pop). Empty for RocketMQ 4, which has none. */
async function modesAt(cluster: Cluster, address: string): Promise<MessageRequestModeTable> {
  try {
    return decodeMessageRequestModeTable(
      (await cluster.broker(address, RequestCode.GET_ALL_MESSAGE_REQUEST_MODE)).body,
    )
  } catch (error) {
    if (error instanceof ClientError && error.code === 'notSupported') return new Map()
    throw error
  }
}

function modesByGroup(
  table: MessageRequestModeTable,
  topics: ReadonlyMap<string, unknown>,
): Map<string, [string, FileMode][]> {
  const byGroup = new Map<string, [string, FileMode][]>()
  for (const [topic, groups] of table)
    for (const [group, { mode, popShareQueueNum: shareQueues }] of topics.has(topic) ? groups : [])
      byGroup.set(group, [...(byGroup.get(group) ?? []), [topic, { mode, shareQueues }]])
  return byGroup
}
