import { javaHashCode } from '../../protocol/bytes/java-hash.ts'
import type { MessageQueue } from '../../protocol/model/message-queue.ts'
import { callback, check, finiteCount, messageQueue, text } from '../checks.ts'
import { ClientError } from '../client-error.ts'
import type { Message } from '../message/message.ts'

/** Returns one of the writable queues of the topic, which are sorted by broker and queue id. */
export type QueueSelector = (queues: readonly MessageQueue[], message: Message) => MessageQueue

/**
 * Chooses the queue of a message, in at most one of these ways. Messages of one queue keep their
 * order. Default: the client takes the queues in turn.
 */
export interface QueueChoice {
  /** Messages with the same key go to the same queue, as with Java's SelectMessageQueueByHash. */
  readonly hashKey?: string
  /** Index in the writable queues of the topic, modulo their number. */
  readonly queueIndex?: number
  /** Exactly this queue. */
  readonly queue?: MessageQueue
  /** A function that returns the queue. */
  readonly select?: QueueSelector
}

const indexRule = finiteCount(0)

/**
 * Returns the selector for a choice, or undefined if the client chooses the queue.
 * @throws ClientError invalidParameter for a wrong value, and when the queue is chosen in more than
 *   one way
 */
export function selectorOf(choice: QueueChoice): QueueSelector | undefined {
  const { hashKey, queueIndex, queue, select } = choice
  if (hashKey === undefined && queueIndex === undefined && queue === undefined) {
    return select === undefined ? undefined : checkedSelector(select)
  }
  if ([hashKey, queueIndex, queue, select].filter((way) => way !== undefined).length > 1) {
    throw new ClientError('invalidParameter', 'use only one of hashKey, queueIndex, queue and select')
  }
  if (queue !== undefined) {
    check('queue', queue, messageQueue)
    return () => queue
  }
  if (hashKey !== undefined) {
    // Accept numbers too, because JavaScript programs use them as keys.
    const key: unknown = typeof hashKey === 'number' ? String(hashKey) : hashKey
    check('hashKey', key, text)
    const hash = javaHashCode(String(key))
    return (queues) => queueAt(queues, Math.abs(hash % queues.length))
  }
  check('queueIndex', queueIndex, indexRule)
  const index = queueIndex ?? 0
  return (queues) => queueAt(queues, index % queues.length)
}

function checkedSelector(select: QueueSelector): QueueSelector {
  check('select', select, callback)
  return (queues, message) => {
    const queue: MessageQueue | undefined = select(queues, message)
    if (queue === undefined)
      throw new ClientError('topicNotExist', `select returned no queue of topic ${message.topic}`)
    check('the result of select', queue, messageQueue)
    return queue
  }
}

function queueAt(queues: readonly MessageQueue[], index: number): MessageQueue {
  const queue = queues[index]
  if (!queue) throw new ClientError('topicNotExist', 'the topic has no writable queue')
  return queue
}
