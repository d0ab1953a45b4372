import type { FastJson } from '../json/fastjson.ts'
import { fastJsonBytes } from '../json/fastjson-writer.ts'
import { JsonFields, readText } from '../json/json-fields.ts'
import { type MessageQueueTable, messageQueueTableJson, readMessageQueue } from '../model/message-queue.ts'
import {
  readSubscriptionData,
  type SubscriptionData,
  subscriptionDataJson,
} from '../model/subscription-data.ts'

const processQueueNumbers = [
  'cachedMsgCount',
  'cachedMsgMaxOffset',
  'cachedMsgMinOffset',
  'cachedMsgSizeInMiB',
  'commitOffset',
  'lastConsumeTimestamp',
  'lastLockTimestamp',
  'lastPullTimestamp',
  'transactionMsgCount',
  'transactionMsgMaxOffset',
  'transactionMsgMinOffset',
  'tryUnlockTimes',
] as const

const consumeStatusNumbers = [
  'consumeFailedMsgs',
  'consumeFailedTPS',
  'consumeOKTPS',
  'consumeRT',
  'pullRT',
  'pullTPS',
] as const

/** State of a queue in a consuming client: offsets, counts, and times in ms since 1970. */
export type ProcessQueueInfo = { readonly [Name in (typeof processQueueNumbers)[number]]: number } & {
  /** Whether the client has dropped the queue. The misspelling is RocketMQ's. */
  readonly droped: boolean
  readonly locked: boolean
}

/** Returns the queue state for a client that has reported only its committed offset. */
export function plainQueueInfo(commitOffset: number): ProcessQueueInfo {
  return { ...readProcessQueueInfo({}, 'queue'), commitOffset }
}

/** State of a queue in a popping client. */
export interface PopProcessQueueInfo {
  readonly droped: boolean
  readonly lastPopTimestamp: number
  readonly waitAckCount: number
}

/** Statistics of consuming a topic: messages per second, and ms per message. */
export type ConsumeStatus = { readonly [Name in (typeof consumeStatusNumbers)[number]]: number }

/** State of a consumer: the body of the response to GET_CONSUMER_RUNNING_INFO. */
export interface ConsumerRunningInfo {
  /**
   * Settings of the consumer. Tools read PROP_CONSUME_TYPE, PROP_CLIENT_VERSION,
   * PROP_CONSUMER_START_TIMESTAMP, PROP_CONSUMEORDERLY.
   */
  readonly properties: ReadonlyMap<string, string>
  readonly subscriptionSet: readonly SubscriptionData[]
  readonly mqTable: MessageQueueTable<ProcessQueueInfo>
  readonly mqPopTable: MessageQueueTable<PopProcessQueueInfo>
  /** Consumption statistics, by topic. */
  readonly statusTable: ReadonlyMap<string, ConsumeStatus>
  readonly userConsumerInfo: ReadonlyMap<string, string>
  /** Stack traces of all threads, if requested. */
  readonly jstack?: string
}

export function encodeConsumerRunningInfo(info: ConsumerRunningInfo): Buffer {
  return fastJsonBytes({
    jstack: info.jstack,
    mqPopTable: messageQueueTableJson(info.mqPopTable, asJson),
    mqTable: messageQueueTableJson(info.mqTable, asJson),
    properties: info.properties,
    statusTable: info.statusTable as ReadonlyMap<string, FastJson>,
    subscriptionSet: info.subscriptionSet.map(subscriptionDataJson),
    userConsumerInfo: info.userConsumerInfo,
  })
}

/** @throws MqError badBody if a field is missing or has the wrong type */
export function decodeConsumerRunningInfo(body: Buffer): ConsumerRunningInfo {
  const fields = JsonFields.ofBody(body, 'consumer running info')
  const jstack = fields.optionalText('jstack')
  return {
    properties: fields.table('properties', readText),
    subscriptionSet: fields.objects('subscriptionSet', readSubscriptionData),
    mqTable: fields.keyedTable('mqTable', readMessageQueue, readProcessQueueInfo),
    mqPopTable: fields.keyedTable('mqPopTable', readMessageQueue, readPopProcessQueueInfo),
    statusTable: fields.table('statusTable', readConsumeStatus),
    userConsumerInfo: fields.table('userConsumerInfo', readText),
    ...(jstack === undefined ? {} : { jstack }),
  }
}

function asJson(value: ProcessQueueInfo | PopProcessQueueInfo): FastJson {
  return { ...value }
}

function readProcessQueueInfo(value: FastJson, path: string): ProcessQueueInfo {
  const fields = new JsonFields(value, path)
  return {
    ...numbersOf(fields, processQueueNumbers),
    droped: fields.flag('droped', false),
    locked: fields.flag('locked', false),
  }
}

function readPopProcessQueueInfo(value: FastJson, path: string): PopProcessQueueInfo {
  const fields = new JsonFields(value, path)
  return {
    droped: fields.flag('droped', false),
    lastPopTimestamp: fields.integer('lastPopTimestamp', 0),
    waitAckCount: fields.integer('waitAckCount', 0),
  }
}

function readConsumeStatus(value: FastJson, path: string): ConsumeStatus {
  return numbersOf(new JsonFields(value, path), consumeStatusNumbers)
}

function numbersOf<Name extends string>(fields: JsonFields, names: readonly Name[]): { [N in Name]: number } {
  return Object.fromEntries(names.map((name) => [name, fields.number(name, 0)])) as { [N in Name]: number }
}
