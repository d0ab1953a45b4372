import type { FastJson } from '../../../protocol/json/fastjson.ts'
import type { JsonFields } from '../../../protocol/json/json-fields.ts'
import type { TopicQueue } from '../../../protocol/model/topic-queue.ts'

/**
 * A physical queue of a static topic whose logical queue has moved to another broker. Pending delayed and transactional
 * messages still arrive in it, past the offset at which consumers switched brokers.
 */
export interface LeftQueue extends TopicQueue {
  /** Id of the logical queue. */
  readonly id: number
  /** Offset of the first late message that has not been forwarded to the new broker yet. */
  readonly lateOffset: number
}

export function leftQueueJson({ id, lateOffset, queueId, topic }: LeftQueue): FastJson {
  return { id, lateOffset, queueId, topic }
}

/** @throws MqError badBody */
export function readLeftQueue(fields: JsonFields): LeftQueue {
  const [id, queueId] = [fields.int32('id'), fields.int32('queueId')]
  return { topic: fields.text('topic'), queueId, id, lateOffset: fields.integer('lateOffset') }
}
