import type { Broker } from '../../../broker/broker.ts'
import { decodeLockBatch, encodeLockedQueues } from '../../../protocol/body/lock-batch.ts'
import type { HandlerFamily } from '../../../protocol/frame/request.ts'
import { RequestCode } from '../../../protocol/frame/request-code.ts'
import type { MessageQueue } from '../../../protocol/model/message-queue.ts'

/**
 * Requests that lock and unlock queues for ordered consumers (docs/protocol/semantics.md#order).
 */
export function lockHandlers(broker: Broker): HandlerFamily {
  return {
    [RequestCode.LOCK_BATCH_MQ]: ({ body, peer }) => {
      const { consumerGroup, clientId, queues } = decodeLockBatch(body)
      const nowMs = broker.host.clock.nowMs()
      // clients may lock queues before their first heartbeat to this broker
      broker.groups.forUse(consumerGroup)
      const physical = physicalQueues(broker, queues)
      // locks of non-existing queues would allow clients to fill the memory
      const existing = [...physical.keys()].filter((queue) => isThere(broker, queue))
      const locked = broker.locks.lock(consumerGroup, clientId, existing, nowMs, peer.id)
      return { body: encodeLockedQueues(locked.map((queue) => physical.get(queue) ?? queue)) }
    },
    [RequestCode.UNLOCK_BATCH_MQ]: ({ body }) => {
      const { consumerGroup, clientId, queues } = decodeLockBatch(body)
      broker.locks.unlock(consumerGroup, clientId, [...physicalQueues(broker, queues).keys()])
      return {}
    },
  }
}

/**
 * Returns the queues of a request by the physical queues that carry their locks. Leaves out the queues of
 * static topics that this broker does not lead.
 */
function physicalQueues(
  { mappings }: Broker,
  queues: readonly MessageQueue[],
): Map<MessageQueue, MessageQueue> {
  const physical = new Map<MessageQueue, MessageQueue>()
  for (const queue of queues) {
    const topic = mappings.get(queue.topic)
    const led = topic?.find(queue.queueId)
    if (!topic || led) physical.set(led ? { ...queue, ...led.physical } : queue, queue)
  }
  return physical
}

function isThere({ topics }: Broker, { topic, queueId }: MessageQueue): boolean {
  const known = topics.get(topic)
  return (
    known !== undefined &&
    queueId >= 0 &&
    queueId < Math.max(known.readQueueNums, known.config.writeQueueNums)
  )
}
