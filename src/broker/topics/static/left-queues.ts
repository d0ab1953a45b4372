import type { FastJson } from '../../../protocol/json/fastjson.ts'
import type { JsonFields } from '../../../protocol/json/json-fields.ts'
import type { TopicQueue } from '../../../protocol/model/topic-queue.ts'

/**
 * A physical queue whose logical queue has moved away. Delayed messages and transactions that were waiting
 * then still arrive in it, behind the offset at which consumers have continued on the next broker.
 */
export interface LeftQueue extends TopicQueue {
  /** The logical queue. */
  readonly id: number
  /** Offset of the first such message that was not passed on yet. */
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
