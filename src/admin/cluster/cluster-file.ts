import { stringify } from 'yaml'
import type { WrittenFile } from '../../base/written/text.ts'
import {
  checkGroup,
  checkTopic,
  isDlqTopic,
  isRetryTopic,
  isSystemGroup,
  isSystemTopic,
} from '../../protocol/model/names.ts'
import {
  type SubscriptionGroupConfig,
  subscriptionGroupConfig,
} from '../../protocol/model/subscription-group-config.ts'
import { type TopicConfig, topicConfig } from '../../protocol/model/topic-config.ts'
import { readYaml, type YamlValue } from '../yaml/yaml-value.ts'
import { type FileRights, type FileUsers, readRight, readUser } from './acl-file.ts'
import { entriesOf, type Named, sortedTable } from './file-entries.ts'

const QUEUES = { min: 1, max: 65_536 }

export interface FileTopic {
  readonly readQueues: number
  readonly writeQueues: number
  readonly perm: number
  readonly order: boolean
  readonly attributes: Readonly<Record<string, string>>
}

export interface FileGroup {
  readonly enable: boolean
  readonly broadcast: boolean
  readonly orderly: boolean
  readonly retryQueues: number
  readonly retryMax: number
}

/**
 * Topics, groups, users and permissions of a cluster, in the format for `ternmq export`, `diff` and
 * `apply`.
 */
export interface ClusterFile {
  readonly topics: Named<FileTopic>
  readonly groups: Named<FileGroup>
  readonly users?: FileUsers | undefined
  readonly rights?: FileRights | undefined
}

/** Reads the state that a file means for a broker. What an entry does not name stays as it is there. */
export class WantedCluster {
  readonly #fields: Record<keyof ClusterFile, YamlValue>

  /** @throws MqError invalidParameter with the place in the file */
  constructor(file: WrittenFile) {
    this.#fields = readYaml(file).fields(['topics', 'groups', 'users', 'rights'])
  }

  get isEmpty(): boolean {
    return !Object.values(this.#fields).some(({ given }) => given)
  }

  get hasAcl(): boolean {
    return (this.#fields.users.given ?? this.#fields.rights.given) !== undefined
  }

  /** @throws MqError invalidParameter with the place in the file */
  of(now: ClusterFile): ClusterFile {
    const { groups, rights, topics, users } = this.#fields
    return {
      topics: entriesOf(topics, now.topics, readTopic),
      groups: entriesOf(groups, now.groups, readGroup),
      users: users.given && entriesOf(users, now.users, readUser),
      rights:
        rights.given && entriesOf(rights, now.rights, (each, known) => entriesOf(each, known, readRight)),
    }
  }
}

function readTopic(entry: YamlValue, now: FileTopic | undefined, name: string): FileTopic {
  if (!now) entry.check(() => checkTopic(name))
  const { attributes, order, perm, readQueues, writeQueues } = entry.fields([
    'readQueues',
    'writeQueues',
    'perm',
    'order',
    'attributes',
  ])
  const named = [...attributes.table()].map(([key, value]) => [key, value.text()] as const)
  return {
    readQueues: now && !readQueues.given ? now.readQueues : readQueues.integer(QUEUES),
    writeQueues: now && !writeQueues.given ? now.writeQueues : writeQueues.integer(QUEUES),
    perm: perm.given?.integer({ min: 0, max: 7 }) ?? now?.perm ?? 6,
    order: order.given?.flag() ?? now?.order ?? false,
    attributes: !now || attributes.whole ? sortedTable(named) : now.attributes,
  }
}

function readGroup(entry: YamlValue, known: FileGroup | undefined, name: string): FileGroup {
  if (!known) entry.check(() => checkGroup(name))
  const now = known ?? groupEntry(subscriptionGroupConfig(name))
  const fields = entry.fields(['enable', 'broadcast', 'orderly', 'retryQueues', 'retryMax'])
  return {
    enable: fields.enable.given?.flag() ?? now.enable,
    broadcast: fields.broadcast.given?.flag() ?? now.broadcast,
    orderly: fields.orderly.given?.flag() ?? now.orderly,
    retryQueues: fields.retryQueues.given?.integer({ min: 0, max: 1024 }) ?? now.retryQueues,
    retryMax: fields.retryMax.given?.integer({ min: -1, max: 2 ** 31 - 1 }) ?? now.retryMax,
  }
}

export function clusterFileText(file: ClusterFile): string {
  return stringify(file)
}

/**
 * Topics and groups of a broker in the format of the file, without those that RocketMQ creates for
 * itself.
 */
export function clusterFileOf(
  topics: Iterable<TopicConfig>,
  groups: Iterable<SubscriptionGroupConfig>,
): ClusterFile {
  const ofUsers = [...topics].filter(({ topicName }) => !isOwnTopic(topicName))
  const created = [...groups].filter(({ groupName }) => !isSystemGroup(groupName))
  return {
    topics: sortedTable(ofUsers.map((config) => [config.topicName, topicEntry(config)])),
    groups: sortedTable(created.map((config) => [config.groupName, groupEntry(config)])),
  }
}

/** The request for an entry of the file. Its attributes are changes, as `+name` and `-name`. */
export function topicOfEntry(name: string, entry: FileTopic, known = topicConfig(name)): TopicConfig {
  const { readQueues: readQueueNums, writeQueues: writeQueueNums, perm, order, attributes } = entry
  const changed = Object.entries(attributes).filter(([key, value]) => known.attributes.get(key) !== value)
  const removed = [...known.attributes.keys()].filter((key) => !Object.hasOwn(attributes, key))
  const changes = new Map([
    ...changed.map(([key, value]) => [`+${key}`, value] as const),
    ...removed.map((key) => [`-${key}`, ''] as const),
  ])
  return { ...known, readQueueNums, writeQueueNums, perm, order, attributes: changes }
}

/** Group settings for an entry of the file. Settings that the file does not have stay unchanged. */
export function groupOfEntry(
  name: string,
  entry: FileGroup,
  known: SubscriptionGroupConfig = subscriptionGroupConfig(name),
): SubscriptionGroupConfig {
  return {
    ...known,
    consumeEnable: entry.enable,
    consumeBroadcastEnable: entry.broadcast,
    consumeMessageOrderly: entry.orderly,
    retryQueueNums: entry.retryQueues,
    retryMaxTimes: entry.retryMax,
    // in a request, these are changes
    attributes: new Map(),
  }
}

function topicEntry(config: TopicConfig): FileTopic {
  const { readQueueNums, writeQueueNums, perm, order, attributes } = config
  const counts = { readQueues: readQueueNums, writeQueues: writeQueueNums }
  return { ...counts, perm, order, attributes: sortedTable([...attributes]) }
}

function groupEntry(config: SubscriptionGroupConfig): FileGroup {
  const { consumeEnable, consumeBroadcastEnable, consumeMessageOrderly, retryQueueNums, retryMaxTimes } =
    config
  return {
    enable: consumeEnable,
    broadcast: consumeBroadcastEnable,
    orderly: consumeMessageOrderly,
    retryQueues: retryQueueNums,
    retryMax: retryMaxTimes,
  }
}

function isOwnTopic(topic: string): boolean {
  return isSystemTopic(topic) || isRetryTopic(topic) || isDlqTopic(topic)
}
