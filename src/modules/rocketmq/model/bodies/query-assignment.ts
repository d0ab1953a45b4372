import { type MessageModel, messageModels } from '../../../../protocol/body/heartbeat-data.ts'
import {
  type MessageRequestMode,
  messageRequestModes,
} from '../../../../protocol/body/message-request-mode.ts'
import type { FastJson, FastJsonObject } from '../../../../protocol/json/fastjson.ts'
import { fastJsonBytes } from '../../../../protocol/json/fastjson-writer.ts'
import {
  CLIENT_BODY_BYTES_MAX,
  type JsonBody,
  JsonFields,
  readText,
} from '../../../../protocol/json/json-fields.ts'
import { LazyList, mapLazily } from '../../../../protocol/json/lazy-json.ts'
import {
  type MessageQueue,
  messageQueueJson,
  readMessageQueue,
} from '../../../../protocol/model/message-queue.ts'

/** Asks the broker which queues a client should consume: the body of QUERY_ASSIGNMENT. */
export interface AssignmentQuery {
  readonly topic: string
  readonly consumerGroup: string
  readonly clientId: string
  /** Name of the queue allocation strategy, a key of `allocateStrategies`. */
  readonly strategyName: string
  readonly messageModel: MessageModel
}

/** A queue that a client should consume. The queue id is -1 if the client should pop from all queues of the broker. */
export interface MessageQueueAssignment {
  readonly messageQueue: MessageQueue
  readonly mode: MessageRequestMode
  readonly attachments?: ReadonlyMap<string, string>
}

/** Encodes the body of QUERY_ASSIGNMENT. */
export function encodeAssignmentQuery(query: AssignmentQuery): Buffer {
  const { clientId, consumerGroup, messageModel, strategyName, topic } = query
  return fastJsonBytes({ clientId, consumerGroup, messageModel, strategyName, topic })
}

/** @throws MqError badBody if a field is missing or has the wrong type */
export function decodeAssignmentQuery(body: JsonBody): AssignmentQuery {
  const fields = JsonFields.ofBody(body, 'assignment query', CLIENT_BODY_BYTES_MAX)
  return {
    topic: fields.text('topic'),
    consumerGroup: fields.text('consumerGroup'),
    clientId: fields.text('clientId'),
    strategyName: fields.text('strategyName', 'AVG'),
    messageModel: fields.word('messageModel', messageModels, 'CLUSTERING'),
  }
}

/** Encodes the response to QUERY_ASSIGNMENT. With undefined the client keeps its current queues. */
export function encodeAssignments(assignments: readonly MessageQueueAssignment[] | undefined): Buffer {
  return fastJsonBytes(assignmentsJson(assignments))
}

/** Returns the assignments as a JSON body. Queues are converted as they are written. */
export function assignmentsJson(assignments: readonly MessageQueueAssignment[] | undefined): FastJsonObject {
  return { messageQueueAssignments: assignments && new LazyList(mapLazily(assignments, assignmentJson)) }
}

/** @throws MqError badBody if a field is missing or has the wrong type */
export function decodeAssignments(body: Buffer): MessageQueueAssignment[] {
  return JsonFields.ofBody(body, 'assignments').objects('messageQueueAssignments', readAssignment)
}

function assignmentJson({ attachments, messageQueue, mode }: MessageQueueAssignment): FastJson {
  return { attachments, messageQueue: messageQueueJson(messageQueue), mode }
}

function readAssignment(fields: JsonFields): MessageQueueAssignment {
  const attachments = fields.table('attachments', readText)
  return {
    messageQueue: readMessageQueue(fields.object('messageQueue')),
    mode: fields.word('mode', messageRequestModes, 'PULL'),
    ...(fields.has('attachments') ? { attachments } : {}),
  }
}
