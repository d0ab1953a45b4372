import { asQuery, type RequestDeclarations } from '../../../../auth/requests/declaration.ts'
import { forChunksInSteps } from '../../../../base/steps.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { checkClientId } from '../../../../broker/topics/clients/client-registry.ts'
import { decodeLockBatchInSteps, lockedQueuesJson } from '../../../../protocol/body/lock-batch.ts'
import type { HandlersByCode } from '../../../../protocol/frame/request.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { writeInSteps } from '../../../../protocol/json/sliced-json.ts'
import type { MessageQueue } from '../../../../protocol/model/message-queue.ts'
import { rocketmqModel } from '../../model/rocketmq-model.ts'
import { lockAccesses } from '../guard/body-rights.ts'
import { inSteps } from '../in-steps.ts'

export const lockRequests = {
  LOCK_BATCH_MQ: asQuery({ ofBody: lockAccesses }),
  UNLOCK_BATCH_MQ: asQuery({ ofBody: lockAccesses }),
} satisfies RequestDeclarations

/** Requests that lock and unlock queues for ordered consumers (docs/protocol/semantics.md#order). */
export function lockHandlers(broker: Broker): HandlersByCode {
  return {
    [RequestCode.LOCK_BATCH_MQ]: inSteps(broker, function* ({ body, peer }) {
      const { consumerGroup, clientId, queues } = yield* decodeLockBatchInSteps(body)
      // Check and create the group here too, because clients may lock queues before their first heartbeat.
      broker.claims.claim(consumerGroup)
      checkClientId(clientId)
      const locked: MessageQueue[] = []
      yield* forChunksInSteps(queues, (part) => {
        const physical = physicalQueues(broker, part)
        // Ignore unknown queues, or clients could fill the memory with their locks.
        const existing = [...physical.keys()].filter((queue) => queueExists(broker, queue))
        const nowMs = broker.host.clock.nowMs()
        for (const queue of broker
          .feature(rocketmqModel)
          .locks.lock(consumerGroup, clientId, existing, nowMs, peer.id))
          locked.push(physical.get(queue) ?? queue)
      })
      return { body: Buffer.concat(yield* writeInSteps(lockedQueuesJson(locked), {})) }
    }),
    [RequestCode.UNLOCK_BATCH_MQ]: inSteps(broker, function* ({ body }) {
      const { consumerGroup, clientId, queues } = yield* decodeLockBatchInSteps(body)
      yield* forChunksInSteps(queues, (part) =>
        broker
          .feature(rocketmqModel)
          .locks.unlock(consumerGroup, clientId, [...physicalQueues(broker, part).keys()]),
      )
      return {}
    }),
  }
}

/**
 * Maps the physical queues that carry the locks to the requested queues. Omits static topic queues that this broker
 * does not lead.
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

function queueExists({ topics }: Broker, { topic, queueId }: MessageQueue): boolean {
  const known = topics.get(topic)
  return (
    known !== undefined &&
    queueId >= 0 &&
    queueId < Math.max(known.readQueueNums, known.config.writeQueueNums)
  )
}
