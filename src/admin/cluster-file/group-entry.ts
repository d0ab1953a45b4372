import { type MessageRequestMode, messageRequestModes } from '../../protocol/body/message-request-mode.ts'
import type { FastJson, FastJsonObject } from '../../protocol/json/fastjson.ts'
import { groupAttributeRules } from '../../protocol/model/attributes.ts'
import { isRetryTopic } from '../../protocol/model/names.ts'
import {
  type GroupRetryPolicy,
  type SubscriptionGroupConfig,
  subscriptionGroupConfig,
} from '../../protocol/model/subscription-group-config.ts'
import { TOPIC_QUEUES_MAX } from '../../protocol/model/topic-config.ts'
import type { YamlValue } from '../formats/yaml/yaml-value.ts'
import {
  attributeChanges,
  type ByName,
  checkNewName,
  entriesOf,
  INT32,
  readAttributes,
  sortedTable,
} from './file-entries.ts'

const LONG_RANGE = { min: 0, max: Number.MAX_SAFE_INTEGER }

/** A group's retry policy, in ms. Type CUSTOMIZED lists its delays in `next`; EXPONENTIAL uses the other fields. */
interface FileRetryPolicy {
  readonly type: GroupRetryPolicy['type']
  readonly initial: number | undefined
  readonly max: number | undefined
  readonly multiplier: number | undefined
  readonly next: readonly number[] | undefined
}

/** A subscription that a tool has stored with the group (RocketMQ's SimpleSubscriptionData). */
type FileSubscription = Readonly<
  Record<'topic' | 'expressionType' | 'expression', string> & { version: number }
>

/** A consumer group's request mode (pull or pop) for one topic, in a cluster file. */
export interface FileMode {
  readonly mode: MessageRequestMode
  readonly shareQueues: number
}

/** The per-topic data that brokers store for a consumer group: read bans and request modes. */
export interface GroupTopics {
  /** The topics that the group is forbidden to read. */
  readonly unreadable: readonly string[]
  readonly modes: ByName<FileMode>
}

/** A consumer group in a cluster file. */
export interface FileGroup extends GroupTopics {
  readonly enable: boolean
  readonly broadcast: boolean
  readonly orderly: boolean
  readonly retryQueues: number
  readonly retryMax: number
  readonly retryPolicy: FileRetryPolicy
  readonly fromMin: boolean
  readonly notify: boolean
  readonly brokerId: number
  readonly slowBrokerId: number
  readonly timeoutMinutes: number
  readonly sysFlag: number
  readonly attributes: ByName<string>
  readonly subscriptions: readonly FileSubscription[]
}

/** The default values of a new consumer group. */
export const NEW_GROUP = groupEntry(subscriptionGroupConfig(''), { unreadable: [], modes: {} })

export function groupEntry(config: SubscriptionGroupConfig, { unreadable, modes }: GroupTopics): FileGroup {
  return {
    enable: config.consumeEnable,
    broadcast: config.consumeBroadcastEnable,
    orderly: config.consumeMessageOrderly,
    retryQueues: config.retryQueueNums,
    retryMax: config.retryMaxTimes,
    retryPolicy: policyEntry(config.groupRetryPolicy),
    fromMin: config.consumeFromMinEnable,
    notify: config.notifyConsumerIdsChangedEnable,
    brokerId: config.brokerId,
    slowBrokerId: config.whichBrokerWhenConsumeSlowly,
    timeoutMinutes: config.consumeTimeoutMinute,
    sysFlag: config.groupSysFlag,
    attributes: sortedTable([...config.attributes]),
    subscriptions: sortedSubscriptions((listOf(config.subscriptionDataSet) ?? []).map(subscriptionEntry)),
    unreadable,
    modes,
  }
}

/**
 * @param known the group's current entry, which supplies omitted fields
 * @throws MqError invalidParameter with the position in the file
 */
export function readGroup(
  entry: YamlValue,
  known: FileGroup | undefined,
  about: { readonly name: string; readonly isTernmq: boolean } & FileTopics,
): FileGroup {
  if (!known) checkNewName(entry, 'group', about.name)
  const now = known ?? NEW_GROUP
  const fields = entry.fields(Object.keys(NEW_GROUP) as (keyof FileGroup)[])
  const flag = (key: 'enable' | 'broadcast' | 'orderly' | 'fromMin' | 'notify'): boolean =>
    fields[key].given?.flag() ?? now[key]
  const rules = about.isTernmq ? groupAttributeRules : undefined
  const subscriptions = fields.subscriptions.whole?.list().map(readSubscription)
  return {
    enable: flag('enable'),
    broadcast: flag('broadcast'),
    orderly: flag('orderly'),
    retryQueues: fields.retryQueues.given?.integer({ min: 0, max: TOPIC_QUEUES_MAX }) ?? now.retryQueues,
    retryMax: fields.retryMax.given?.integer({ ...INT32, min: -1 }) ?? now.retryMax,
    retryPolicy: fields.retryPolicy.given ? readPolicy(fields.retryPolicy) : now.retryPolicy,
    fromMin: flag('fromMin'),
    notify: flag('notify'),
    brokerId: fields.brokerId.given?.integer(LONG_RANGE) ?? now.brokerId,
    slowBrokerId: fields.slowBrokerId.given?.integer(LONG_RANGE) ?? now.slowBrokerId,
    timeoutMinutes: fields.timeoutMinutes.given?.integer(INT32) ?? now.timeoutMinutes,
    sysFlag: fields.sysFlag.given?.integer(INT32) ?? now.sysFlag,
    attributes: readAttributes(fields.attributes, known?.attributes, rules),
    subscriptions: subscriptions ? sortedSubscriptions(subscriptions) : now.subscriptions,
    ...readGroupTopics(fields, now, about),
  }
}

/** Converts a file entry to a group config for an update request, with its attributes as changes. */
export function groupOfEntry(
  name: string,
  entry: FileGroup,
  now: FileGroup | undefined,
): SubscriptionGroupConfig {
  const { type, next, ...exponential } = entry.retryPolicy
  const hasExponential = Object.values(exponential).some((value) => value !== undefined)
  return {
    groupName: name,
    consumeEnable: entry.enable,
    consumeBroadcastEnable: entry.broadcast,
    consumeMessageOrderly: entry.orderly,
    retryQueueNums: entry.retryQueues,
    retryMaxTimes: entry.retryMax,
    groupRetryPolicy: {
      type,
      ...(hasExponential && { exponentialRetryPolicy: exponential }),
      ...(next && { customizedRetryPolicy: { next } }),
    },
    consumeFromMinEnable: entry.fromMin,
    notifyConsumerIdsChangedEnable: entry.notify,
    brokerId: entry.brokerId,
    whichBrokerWhenConsumeSlowly: entry.slowBrokerId,
    consumeTimeoutMinute: entry.timeoutMinutes,
    groupSysFlag: entry.sysFlag,
    attributes: attributeChanges(now?.attributes, entry.attributes),
    ...(entry.subscriptions.length > 0 && { subscriptionDataSet: entry.subscriptions }),
  }
}

interface FileTopics {
  /** Whether the broker has a topic once the file is applied. */
  hasTopic(name: string): boolean
  storedTopic(written: string): string
}

function readGroupTopics(
  { unreadable, modes }: Record<keyof GroupTopics, YamlValue>,
  now: GroupTopics,
  { hasTopic, storedTopic }: FileTopics,
): GroupTopics {
  const existing = (value: YamlValue, topic: string): string => {
    if (hasTopic(topic)) return topic
    throw value.error('names a topic that does not exist. Add it to topics')
  }
  const listed = unreadable.whole?.list().map((item) => existing(item, storedTopic(item.text())))
  const named = entriesOf(
    modes,
    now.modes,
    (entry, known, topic): FileMode => {
      if (isRetryTopic(existing(entry, topic))) throw entry.error('is a retry topic, which has no mode')
      const { mode, shareQueues } = entry.fields(['mode', 'shareQueues'])
      return {
        mode: known && !mode.given ? known.mode : mode.oneOf(messageRequestModes),
        shareQueues: shareQueues.given?.integer({ ...INT32, min: -1 }) ?? known?.shareQueues ?? 0,
      }
    },
    storedTopic,
  )
  return {
    unreadable: listed ? [...new Set(listed)].toSorted() : now.unreadable,
    // Keep the pull/pop modes that the file omits, because brokers have no request to delete one.
    modes: sortedTable(Object.entries({ ...now.modes, ...named })),
  }
}

function readPolicy(value: YamlValue): FileRetryPolicy {
  const { type, initial, max, multiplier, next } = value.fields([
    'type',
    'initial',
    'max',
    'multiplier',
    'next',
  ])
  return {
    type: type.oneOf(['EXPONENTIAL', 'CUSTOMIZED']),
    initial: initial.given?.integer(LONG_RANGE),
    max: max.given?.integer(LONG_RANGE),
    multiplier: multiplier.given?.integer(LONG_RANGE),
    next: next.given?.list().map((item) => item.integer(LONG_RANGE)),
  }
}

function policyEntry({
  type,
  exponentialRetryPolicy,
  customizedRetryPolicy,
}: GroupRetryPolicy): FileRetryPolicy {
  const { initial, max, multiplier } = objectOf(exponentialRetryPolicy)
  return {
    type,
    initial: numberOf(initial),
    max: numberOf(max),
    multiplier: numberOf(multiplier),
    next: listOf(objectOf(customizedRetryPolicy).next)?.flatMap((each) => numberOf(each) ?? []),
  }
}

function readSubscription(item: YamlValue): FileSubscription {
  const fields = item.fields(['topic', 'expressionType', 'expression', 'version'])
  return {
    topic: fields.topic.text(),
    expressionType: fields.expressionType.given?.text() ?? 'TAG',
    expression: fields.expression.given?.text() ?? '*',
    version: fields.version.given?.integer(LONG_RANGE) ?? 0,
  }
}

function subscriptionEntry(value: FastJson): FileSubscription {
  const { topic, expressionType, expression, version } = objectOf(value)
  return {
    topic: String(topic ?? ''),
    expressionType: String(expressionType ?? 'TAG'),
    expression: String(expression ?? '*'),
    version: numberOf(version) ?? 0,
  }
}

/** Sorts subscriptions for comparison, because RocketMQ keeps them in an unordered set. */
function sortedSubscriptions(all: readonly FileSubscription[]): FileSubscription[] {
  return all.toSorted((one, other) => (JSON.stringify(one) < JSON.stringify(other) ? -1 : 1))
}

// TernMQ brokers store these fields as a tool sent them, so the values can have any shape.

function objectOf(value: FastJson): FastJsonObject {
  return typeof value === 'object' && value !== null ? (value as FastJsonObject) : {}
}

function listOf(value: FastJson): readonly FastJson[] | undefined {
  return Array.isArray(value) ? value : undefined
}

function numberOf(value: FastJson): number | undefined {
  return /^\d{1,15}$/.test(String(value)) ? Number(value) : undefined
}
