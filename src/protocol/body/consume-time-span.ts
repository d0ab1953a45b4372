import type { FastJson, FastJsonObject } from '../json/fastjson.ts'
import { fastJsonBytes } from '../json/fastjson-writer.ts'
import { JsonFields } from '../json/json-fields.ts'
import { LazyList, mapLazily } from '../json/lazy-json.ts'
import { type MessageQueue, messageQueueJson, readMessageQueue } from '../model/message-queue.ts'

/** Response field (TernMQ only) with the topic's retention if its Kafka settings decide it: ms, or `Infinity`. */
export const OWN_RETENTION = 'ternRetentionMs'

/** Age of the messages in a queue, and progress of a group. Times are in ms since 1970. */
export interface QueueTimeSpan {
  readonly messageQueue: MessageQueue
  readonly minTimeStamp: number
  readonly maxTimeStamp: number
  /** Store time of the last consumed message. */
  readonly consumeTimeStamp: number
  /** Lag of the group in ms. */
  readonly delayTime: number
}

/** Encodes the response to QUERY_CONSUME_TIME_SPAN. */
export function encodeConsumeTimeSpans(spans: readonly QueueTimeSpan[]): Buffer {
  return fastJsonBytes(consumeTimeSpansJson(spans))
}

/** Returns the time spans as a JSON body. Queues are converted as they are written. */
export function consumeTimeSpansJson(spans: readonly QueueTimeSpan[]): FastJsonObject {
  return { consumeTimeSpanSet: new LazyList(mapLazily(spans, spanJson)) }
}

/** @throws MqError badBody if a field is missing or has the wrong type */
export function decodeConsumeTimeSpans(body: Buffer): QueueTimeSpan[] {
  return JsonFields.ofBody(body, 'consume time spans').objects('consumeTimeSpanSet', readSpan)
}

function spanJson(span: QueueTimeSpan): FastJson {
  const { consumeTimeStamp, delayTime, maxTimeStamp, messageQueue, minTimeStamp } = span
  return {
    consumeTimeStamp,
    delayTime,
    maxTimeStamp,
    messageQueue: messageQueueJson(messageQueue),
    minTimeStamp,
  }
}

function readSpan(fields: JsonFields): QueueTimeSpan {
  return {
    messageQueue: readMessageQueue(fields.object('messageQueue')),
    minTimeStamp: fields.integer('minTimeStamp', 0),
    maxTimeStamp: fields.integer('maxTimeStamp', 0),
    consumeTimeStamp: fields.integer('consumeTimeStamp', 0),
    delayTime: fields.integer('delayTime', 0),
  }
}
