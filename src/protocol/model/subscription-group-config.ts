import { runToEnd, type Steps } from '../../base/steps.ts'
import type { FastJson, FastJsonObject } from '../json/fastjson.ts'
import { fastJsonBytes } from '../json/fastjson-writer.ts'
import { type JsonBody, JsonFields, readInteger, readText } from '../json/json-fields.ts'
import { LazyTable, lazyValues, mapLazily } from '../json/lazy-json.ts'
import { type DataVersion, dataVersionJson, readDataVersion } from './data-version.ts'

/** Bit for reading in the table of forbidden actions (PermName.INDEX_PERM_READ). */
export const FORBIDDEN_READ = 1 << 2

/** Delays between the retries of a message: a list, or a delay that grows by a factor. */
export interface GroupRetryPolicy {
  readonly type: 'EXPONENTIAL' | 'CUSTOMIZED'
  /** Parameters of the policy (in ms), passed on unchanged. Default: those of RocketMQ. */
  readonly exponentialRetryPolicy?: FastJson
  readonly customizedRetryPolicy?: FastJson
}

/** Configuration of a consumer group on a broker. */
export interface SubscriptionGroupConfig {
  readonly groupName: string
  readonly consumeEnable: boolean
  readonly consumeFromMinEnable: boolean
  readonly consumeBroadcastEnable: boolean
  readonly consumeMessageOrderly: boolean
  readonly retryQueueNums: number
  /** Maximum retries of a message before it is dead-lettered. */
  readonly retryMaxTimes: number
  readonly groupRetryPolicy: GroupRetryPolicy
  readonly brokerId: number
  /** Id of the broker that is suggested to slow consumers for their pulls. */
  readonly whichBrokerWhenConsumeSlowly: number
  readonly notifyConsumerIdsChangedEnable: boolean
  readonly groupSysFlag: number
  readonly consumeTimeoutMinute: number
  readonly attributes: ReadonlyMap<string, string>
  /** The group's subscriptions, which only ACL tools set. The broker passes them on unchanged. */
  readonly subscriptionDataSet?: FastJson
}

/** Creates a group configuration with the defaults of RocketMQ 5.x (SubscriptionGroupConfig), changed by `given`. */
export function subscriptionGroupConfig(
  groupName: string,
  given: Partial<SubscriptionGroupConfig> = {},
): SubscriptionGroupConfig {
  return {
    groupName,
    consumeEnable: true,
    consumeFromMinEnable: true,
    consumeBroadcastEnable: true,
    consumeMessageOrderly: false,
    retryQueueNums: 1,
    retryMaxTimes: 16,
    groupRetryPolicy: { type: 'CUSTOMIZED' },
    brokerId: 0,
    whichBrokerWhenConsumeSlowly: 1,
    notifyConsumerIdsChangedEnable: true,
    groupSysFlag: 0,
    consumeTimeoutMinute: 15,
    attributes: new Map(),
    ...given,
  }
}

/** Converts the group to JSON, with the keys in fastjson's order. */
export function subscriptionGroupConfigJson(config: SubscriptionGroupConfig): FastJson {
  const { customizedRetryPolicy, exponentialRetryPolicy, type } = config.groupRetryPolicy
  return {
    attributes: config.attributes,
    brokerId: config.brokerId,
    consumeBroadcastEnable: config.consumeBroadcastEnable,
    consumeEnable: config.consumeEnable,
    consumeFromMinEnable: config.consumeFromMinEnable,
    consumeMessageOrderly: config.consumeMessageOrderly,
    consumeTimeoutMinute: config.consumeTimeoutMinute,
    groupName: config.groupName,
    groupRetryPolicy: { customizedRetryPolicy, exponentialRetryPolicy, type },
    groupSysFlag: config.groupSysFlag,
    notifyConsumerIdsChangedEnable: config.notifyConsumerIdsChangedEnable,
    retryMaxTimes: config.retryMaxTimes,
    retryQueueNums: config.retryQueueNums,
    subscriptionDataSet: config.subscriptionDataSet,
    whichBrokerWhenConsumeSlowly: config.whichBrokerWhenConsumeSlowly,
  }
}

/**
 * Reads a group. Missing fields get RocketMQ's defaults.
 * @throws MqError badBody if a field has the wrong type or the name is missing
 */
export function readSubscriptionGroupConfig(fields: JsonFields): SubscriptionGroupConfig {
  const defaults = subscriptionGroupConfig(fields.text('groupName'))
  const subscriptionDataSet = fields.raw('subscriptionDataSet')
  return {
    groupName: defaults.groupName,
    consumeEnable: fields.flag('consumeEnable', defaults.consumeEnable),
    consumeFromMinEnable: fields.flag('consumeFromMinEnable', defaults.consumeFromMinEnable),
    consumeBroadcastEnable: fields.flag('consumeBroadcastEnable', defaults.consumeBroadcastEnable),
    consumeMessageOrderly: fields.flag('consumeMessageOrderly', defaults.consumeMessageOrderly),
    retryQueueNums: fields.int32('retryQueueNums', defaults.retryQueueNums),
    retryMaxTimes: fields.int32('retryMaxTimes', defaults.retryMaxTimes),
    groupRetryPolicy: readGroupRetryPolicy(fields.optionalObject('groupRetryPolicy')),
    brokerId: fields.integer('brokerId', defaults.brokerId),
    whichBrokerWhenConsumeSlowly: fields.integer(
      'whichBrokerWhenConsumeSlowly',
      defaults.whichBrokerWhenConsumeSlowly,
    ),
    notifyConsumerIdsChangedEnable: fields.flag(
      'notifyConsumerIdsChangedEnable',
      defaults.notifyConsumerIdsChangedEnable,
    ),
    groupSysFlag: fields.int32('groupSysFlag', defaults.groupSysFlag),
    consumeTimeoutMinute: fields.int32('consumeTimeoutMinute', defaults.consumeTimeoutMinute),
    attributes: fields.table('attributes', readText),
    ...(subscriptionDataSet === undefined ? {} : { subscriptionDataSet }),
  }
}

/**
 * Encodes the body of UPDATE_AND_CREATE_SUBSCRIPTIONGROUP (200) and of the response to
 * GET_SUBSCRIPTIONGROUP_CONFIG (352).
 */
export function encodeSubscriptionGroupConfig(config: SubscriptionGroupConfig): Buffer {
  return fastJsonBytes(subscriptionGroupConfigJson(config))
}

/** @throws MqError badBody like `readSubscriptionGroupConfig` */
export function decodeSubscriptionGroupConfig(body: JsonBody): SubscriptionGroupConfig {
  return readSubscriptionGroupConfig(JsonFields.ofBody(body, 'subscription group config'))
}

/**
 * All groups of a broker with the version of the table. Used in the response to
 * GET_ALL_SUBSCRIPTIONGROUP_CONFIG (201) and in subscriptionGroup.json.
 */
export interface SubscriptionGroupTable {
  readonly subscriptionGroupTable: ReadonlyMap<string, SubscriptionGroupConfig>
  /** Bits of forbidden operations, by group and topic. */
  readonly forbiddenTable: ReadonlyMap<string, ReadonlyMap<string, number>>
  readonly dataVersion: DataVersion
}

export function subscriptionGroupTableJson(
  configs: readonly SubscriptionGroupConfig[],
  { dataVersion, forbiddenTable }: Omit<SubscriptionGroupTable, 'subscriptionGroupTable'>,
): FastJsonObject {
  const groups = mapLazily(
    configs,
    (config) => [config.groupName, subscriptionGroupConfigJson(config)] as const,
  )
  return {
    dataVersion: dataVersionJson(dataVersion),
    forbiddenTable: lazyValues(forbiddenTable, (topics) => topics),
    subscriptionGroupTable: new LazyTable(groups),
  }
}

/** @throws MqError badBody if a field has the wrong type */
export function readSubscriptionGroupTable(fields: JsonFields): SubscriptionGroupTable {
  return {
    subscriptionGroupTable: fields.table('subscriptionGroupTable', (value, path) =>
      readSubscriptionGroupConfig(new JsonFields(value, path)),
    ),
    forbiddenTable: fields.table('forbiddenTable', (value, path) =>
      new JsonFields({ topics: value }, path).table('topics', readInteger),
    ),
    dataVersion: readDataVersion(fields.optionalObject('dataVersion')),
  }
}

/** Encodes the body of the response to GET_ALL_SUBSCRIPTIONGROUP_CONFIG. */
export function encodeSubscriptionGroupTable(table: SubscriptionGroupTable): Buffer {
  return fastJsonBytes(subscriptionGroupTableJson([...table.subscriptionGroupTable.values()], table))
}

/** @throws MqError badBody like `readSubscriptionGroupTable` */
export function decodeSubscriptionGroupTable(body: JsonBody): SubscriptionGroupTable {
  return readSubscriptionGroupTable(JsonFields.ofBody(body, 'subscription group table'))
}

/** Encodes the body of UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST. */
export function encodeSubscriptionGroupList(configs: readonly SubscriptionGroupConfig[]): Buffer {
  return fastJsonBytes({ groupConfigList: configs.map(subscriptionGroupConfigJson) })
}

/** @throws MqError badBody like `readSubscriptionGroupConfig` */
export function decodeSubscriptionGroupList(body: Buffer): SubscriptionGroupConfig[] {
  return runToEnd(decodeSubscriptionGroupListInSteps(body))
}

/** Decodes a list of consumer group configurations, in steps that can be paused. */
export function* decodeSubscriptionGroupListInSteps(body: Buffer): Steps<SubscriptionGroupConfig[]> {
  const fields = yield* JsonFields.ofBodyInSteps(body, 'subscription group list')
  return yield* fields.objectsInSteps('groupConfigList', readSubscriptionGroupConfig)
}

function readGroupRetryPolicy(fields: JsonFields | undefined): GroupRetryPolicy {
  if (fields === undefined) return { type: 'CUSTOMIZED' }
  const exponentialRetryPolicy = fields.raw('exponentialRetryPolicy')
  const customizedRetryPolicy = fields.raw('customizedRetryPolicy')
  return {
    type: fields.word('type', ['EXPONENTIAL', 'CUSTOMIZED'], 'CUSTOMIZED'),
    ...(exponentialRetryPolicy === undefined ? {} : { exponentialRetryPolicy }),
    ...(customizedRetryPolicy === undefined ? {} : { customizedRetryPolicy }),
  }
}
