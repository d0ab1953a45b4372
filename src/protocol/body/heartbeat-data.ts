import { runToEnd, type Steps } from '../../base/steps.ts'
import type { FastJson } from '../json/fastjson.ts'
import { fastJsonBytes } from '../json/fastjson-writer.ts'
import { JsonFields } from '../json/json-fields.ts'
import {
  readSubscriptionDataInSteps,
  type SubscriptionData,
  subscriptionDataJson,
} from '../model/subscription-data.ts'

/** How a group consumes: pull consumer, push consumer (which also pulls internally) or pop consumer. */
export const consumeTypes = ['CONSUME_ACTIVELY', 'CONSUME_PASSIVELY', 'CONSUME_POP'] as const
export type ConsumeType = (typeof consumeTypes)[number]

/** Whether each client of a group receives all messages, or the clients share the queues. */
export const messageModels = ['BROADCASTING', 'CLUSTERING'] as const
export type MessageModel = (typeof messageModels)[number]

/**
 * Where a group without a committed offset starts. RocketMQ has abandoned the second to fourth
 * value, and its clients treat them like the first.
 */
export const consumeFromWheres = [
  'CONSUME_FROM_LAST_OFFSET',
  'CONSUME_FROM_LAST_OFFSET_AND_FROM_MIN_WHEN_BOOT_FIRST',
  'CONSUME_FROM_MIN_OFFSET',
  'CONSUME_FROM_MAX_OFFSET',
  'CONSUME_FROM_FIRST_OFFSET',
  'CONSUME_FROM_TIMESTAMP',
] as const
export type ConsumeFromWhere = (typeof consumeFromWheres)[number]

/** A consumer group of a client. */
export interface ConsumerData {
  readonly groupName: string
  readonly consumeType: ConsumeType
  readonly messageModel: MessageModel
  readonly consumeFromWhere: ConsumeFromWhere
  readonly unitMode: boolean
  readonly subscriptionDataSet: readonly SubscriptionData[]
}

/** State that a client sends every 30 seconds: the body of HEART_BEAT. */
export interface HeartbeatData {
  readonly clientID: string
  /** Producer groups of this client. */
  readonly producerGroups: readonly string[]
  readonly consumers: readonly ConsumerData[]
  /** Hash of the complete heartbeat. Not 0 if the client uses heartbeat V2. */
  readonly heartbeatFingerprint: number
  /** Heartbeat V2: the subscriptions are omitted because they have not changed. */
  readonly withoutSub: boolean
}

export function encodeHeartbeatData(heartbeat: HeartbeatData): Buffer {
  return fastJsonBytes({
    clientID: heartbeat.clientID,
    consumerDataSet: heartbeat.consumers.map(consumerDataJson),
    heartbeatFingerprint: heartbeat.heartbeatFingerprint,
    producerDataSet: heartbeat.producerGroups.map((groupName) => ({ groupName })),
    withoutSub: heartbeat.withoutSub,
  })
}

/**
 * Decodes the body of HEART_BEAT.
 * @throws MqError badBody if a field is missing or has the wrong type
 */
export function decodeHeartbeatData(body: Buffer): HeartbeatData {
  return runToEnd(decodeHeartbeatDataInSteps(body))
}

/** Like `decodeHeartbeatData`, in steps. */
export function* decodeHeartbeatDataInSteps(body: Buffer): Steps<HeartbeatData> {
  const fields = yield* JsonFields.ofBodyInSteps(body, 'heartbeat')
  return {
    clientID: fields.text('clientID'),
    producerGroups: yield* fields.objectsInSteps('producerDataSet', (producer) => producer.text('groupName')),
    consumers: yield* fields.largeObjectsInSteps('consumerDataSet', readConsumerDataInSteps),
    heartbeatFingerprint: fields.int32('heartbeatFingerprint', 0),
    withoutSub: fields.flag('withoutSub', false),
  }
}

function consumerDataJson(consumer: ConsumerData): FastJson {
  return {
    consumeFromWhere: consumer.consumeFromWhere,
    consumeType: consumer.consumeType,
    groupName: consumer.groupName,
    messageModel: consumer.messageModel,
    subscriptionDataSet: consumer.subscriptionDataSet.map(subscriptionDataJson),
    unitMode: consumer.unitMode,
  }
}

function* readConsumerDataInSteps(fields: JsonFields): Steps<ConsumerData> {
  return {
    groupName: fields.text('groupName'),
    consumeType: fields.word('consumeType', consumeTypes, 'CONSUME_PASSIVELY'),
    messageModel: fields.word('messageModel', messageModels, 'CLUSTERING'),
    consumeFromWhere: fields.word('consumeFromWhere', consumeFromWheres, 'CONSUME_FROM_LAST_OFFSET'),
    unitMode: fields.flag('unitMode', false),
    subscriptionDataSet: yield* fields.largeObjectsInSteps(
      'subscriptionDataSet',
      readSubscriptionDataInSteps,
    ),
  }
}
