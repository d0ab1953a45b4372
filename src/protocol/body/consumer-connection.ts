import type { FastJsonObject } from '../json/fastjson.ts'
import { fastJsonBytes } from '../json/fastjson-writer.ts'
import { JsonFields } from '../json/json-fields.ts'
import { lazyValues } from '../json/lazy-json.ts'
import {
  readSubscriptionData,
  type SubscriptionData,
  subscriptionDataJson,
} from '../model/subscription-data.ts'
import { type ClientConnection, clientConnectionJson, readClientConnection } from './client-connection.ts'
import {
  type ConsumeFromWhere,
  type ConsumeType,
  consumeFromWheres,
  consumeTypes,
  type MessageModel,
  messageModels,
} from './heartbeat-data.ts'

const contradictionKinds = ['topics', 'filter', 'model', 'type', 'start', 'clientId'] as const
export type ContradictionKind = (typeof contradictionKinds)[number]

/** A configuration mismatch between two members of a consumer group. */
export interface Contradiction {
  readonly kind: ContradictionKind
  /** Description of the mismatch, which names both members. */
  readonly text: string
}

/** The effect of each kind of mismatch between group members, and how to fix it. */
export const mismatchAdvice: Readonly<Record<ContradictionKind, { effect: string; todo: string }>> = {
  topics: {
    effect: 'Some queues are assigned to members that do not read them',
    todo: 'subscribe all members to the same topics, or give each program a group of its own',
  },
  filter: {
    effect:
      "The group skips messages that do not match the filter of their queue's member, and never gets them",
    todo: 'use the same filter in all members, or a group for each filter',
  },
  model: {
    effect: 'Some messages are consumed twice, and some queues are not read by the clustering members',
    todo: 'use the same message model in all members, or a group for each',
  },
  type: {
    effect: 'Queues and retries can be assigned to members that do not read them',
    todo: 'use one kind of consumer in a group',
  },
  start: {
    effect: 'It depends on the assignment whether the first messages of a queue are skipped',
    todo: 'set the same start position in all members',
  },
  clientId: {
    effect: 'Both consume the same queues, so messages are handled twice',
    todo: 'give each process an instanceName of its own',
  },
}

/** Clients and subscriptions of a consumer group: the body of the response to GET_CONSUMER_CONNECTION_LIST. */
export interface ConsumerConnection {
  readonly connections: readonly ClientConnection[]
  /** The group's subscriptions, by topic. */
  readonly subscriptionTable: ReadonlyMap<string, SubscriptionData>
  readonly consumeType: ConsumeType
  readonly messageModel: MessageModel
  readonly consumeFromWhere: ConsumeFromWhere
  /** Configuration mismatches between members. A TernMQ extension, omitted if the members agree. */
  readonly contradictions?: readonly Contradiction[]
}

/** Encodes the response to GET_CONSUMER_CONNECTION_LIST. */
export function encodeConsumerConnection(consumers: ConsumerConnection): Buffer {
  return fastJsonBytes(consumerConnectionJson(consumers))
}

/** Returns a group's connections as a JSON body. Subscriptions are converted as they are written. */
export function consumerConnectionJson(consumers: ConsumerConnection): FastJsonObject {
  return {
    connectionSet: consumers.connections.map(clientConnectionJson),
    consumeFromWhere: consumers.consumeFromWhere,
    consumeType: consumers.consumeType,
    ...(consumers.contradictions && {
      contradictions: consumers.contradictions.map(({ kind, text }) => ({ kind, text })),
    }),
    messageModel: consumers.messageModel,
    subscriptionTable: lazyValues([...consumers.subscriptionTable], subscriptionDataJson),
  }
}

/** @throws MqError badBody */
export function readContradiction(fields: JsonFields): Contradiction {
  return { kind: fields.word('kind', contradictionKinds, 'topics'), text: fields.text('text') }
}

/** @throws MqError badBody if a field is missing or has the wrong type */
export function decodeConsumerConnection(body: Buffer): ConsumerConnection {
  const fields = JsonFields.ofBody(body, 'consumer connection')
  const contradictions = fields.objects('contradictions', readContradiction)
  return {
    ...(contradictions.length > 0 && { contradictions }),
    connections: fields.objects('connectionSet', readClientConnection),
    subscriptionTable: fields.table('subscriptionTable', (value, path) =>
      readSubscriptionData(new JsonFields(value, path)),
    ),
    consumeType: fields.word('consumeType', consumeTypes, 'CONSUME_PASSIVELY'),
    messageModel: fields.word('messageModel', messageModels, 'CLUSTERING'),
    consumeFromWhere: fields.word('consumeFromWhere', consumeFromWheres, 'CONSUME_FROM_LAST_OFFSET'),
  }
}
