import { runToEnd, type Steps } from '../../base/steps.ts'
import type { FastJsonObject } from '../json/fastjson.ts'
import { fastJsonBytes } from '../json/fastjson-writer.ts'
import { JsonFields, QUEUES_BODY } from '../json/json-fields.ts'
import { LazyList, mapLazily } from '../json/lazy-json.ts'
import { type MessageQueue, messageQueueJson, readMessageQueue } from '../model/message-queue.ts'

/** Queues to lock for a client or to unlock: the body of LOCK_BATCH_MQ and UNLOCK_BATCH_MQ. */
export interface LockBatch {
  readonly consumerGroup: string
  readonly clientId: string
  /** Set in requests between brokers, so that they are not forwarded again. */
  readonly onlyThisBroker: boolean
  readonly queues: readonly MessageQueue[]
}

/** Encodes the body of LOCK_BATCH_MQ and UNLOCK_BATCH_MQ. */
export function encodeLockBatch({ consumerGroup, clientId, onlyThisBroker, queues }: LockBatch): Buffer {
  return fastJsonBytes({ clientId, consumerGroup, mqSet: queues.map(messageQueueJson), onlyThisBroker })
}

/** @throws MqError badBody if a field is missing or has the wrong type */
export function decodeLockBatch(body: Buffer): LockBatch {
  return runToEnd(decodeLockBatchInSteps(body))
}

/** Like `decodeLockBatch`, in steps. */
export function* decodeLockBatchInSteps(body: Buffer): Steps<LockBatch> {
  const fields = yield* JsonFields.ofBodyInSteps(body, 'lock batch')
  return {
    consumerGroup: fields.text('consumerGroup'),
    clientId: fields.text('clientId'),
    onlyThisBroker: fields.flag('onlyThisBroker', false),
    queues: yield* fields.objectsInSteps('mqSet', readMessageQueue),
  }
}

/** Encodes the locked queues: the body of the response to LOCK_BATCH_MQ. */
export function encodeLockedQueues(queues: readonly MessageQueue[]): Buffer {
  return fastJsonBytes(lockedQueuesJson(queues))
}

/** Returns the locked queues as a JSON body. Queues are converted as they are written. */
export function lockedQueuesJson(queues: readonly MessageQueue[]): FastJsonObject {
  return { lockOKMQSet: new LazyList(mapLazily(queues, messageQueueJson)) }
}

/** @throws MqError badBody if a field is missing or has the wrong type */
export function decodeLockedQueues(body: Buffer): MessageQueue[] {
  return JsonFields.ofLimitedBody(body, 'locked queues', QUEUES_BODY).objects('lockOKMQSet', readMessageQueue)
}
