import type { FastJson } from '../json/fastjson.ts'
import type { JsonFields } from '../json/json-fields.ts'
import { LazyTable, mapLazily } from '../json/lazy-json.ts'

/** A queue identified across the cluster: one queue of a topic on one broker. */
export interface MessageQueue {
  readonly topic: string
  readonly brokerName: string
  readonly queueId: number
}

/**
 * A table with queues as keys. In JSON the keys are objects (`{{"brokerName":...}:{...}}`). Here it
 * is a map whose keys are compared by identity, so iterate over it, or create a map by
 * `messageQueueKey`.
 */
export type MessageQueueTable<T> = ReadonlyMap<MessageQueue, T>

/** Order of queues in RocketMQ, also used by rebalancing: topic, broker name, queue id. */
export function compareMessageQueues(left: MessageQueue, right: MessageQueue): number {
  if (left.topic !== right.topic) return left.topic < right.topic ? -1 : 1
  if (left.brokerName !== right.brokerName) return left.brokerName < right.brokerName ? -1 : 1
  return left.queueId - right.queueId
}

/** Returns a unique text for a queue. Names cannot contain the separator. */
export function messageQueueKey(queue: MessageQueue): string {
  return `${queue.topic}@${queue.brokerName}@${queue.queueId}`
}

/** Returns the text of the queue in RocketMQ's Java class. The consistent-hash strategy hashes it. */
export function messageQueueText(queue: MessageQueue): string {
  return `MessageQueue [topic=${queue.topic}, brokerName=${queue.brokerName}, queueId=${queue.queueId}]`
}

/** Converts the queue to JSON, with the keys in fastjson's order. */
export function messageQueueJson(queue: MessageQueue): FastJson {
  return { brokerName: queue.brokerName, queueId: queue.queueId, topic: queue.topic }
}

/**
 * Reads a queue.
 * @throws MqError badBody if a field is missing or has the wrong type
 */
export function readMessageQueue(fields: JsonFields): MessageQueue {
  return {
    topic: fields.text('topic'),
    brokerName: fields.text('brokerName'),
    queueId: fields.int32('queueId'),
  }
}

/** Converts a table with queues as keys to JSON, entry by entry as it is written. */
export function messageQueueTableJson<T>(
  table: MessageQueueTable<T>,
  valueJson: (value: T) => FastJson,
): FastJson {
  return new LazyTable(mapLazily(table, ([queue, value]) => [messageQueueJson(queue), valueJson(value)]))
}
