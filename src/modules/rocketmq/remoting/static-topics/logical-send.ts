import type { AppendWaiter } from '../../../../broker/send/message-sender.ts'
import type { LedQueue } from '../../../../broker/topics/static/static-topic.ts'
import { logicalOffset, type MappingItem } from '../../../../protocol/model/queue-mapping.ts'
import type { BatchResult, BatchWaiter } from '../../model/send/batch-waiters.ts'

/**
 * Wraps `waiter` so that it gets a message's logical queue and offset.
 * @param isDiverted whether the message waits in a system queue. Its offset there is not converted, because producers
 * end a transaction with it
 */
export function logicalWaiter(waiter: AppendWaiter, queue: LedQueue, isDiverted: boolean): AppendWaiter {
  return {
    appended(outcome, token, queueId, queueOffset, physicalOffset): void {
      const [id, segment] = logicalQueueOf(queue, queueId)
      const offset = isDiverted ? queueOffset : logicalOffset(segment, queueOffset)
      waiter.appended(outcome, token, id, offset, physicalOffset)
    },
  }
}

/** Like `logicalWaiter`, for a batch. */
export function logicalBatchWaiter(waiter: BatchWaiter, queue: LedQueue): BatchWaiter {
  return {
    batchAppended(result: BatchResult): void {
      const [id, segment] = logicalQueueOf(queue, result.queueId)
      waiter.batchAppended({
        ...result,
        queueId: id,
        queueOffset: logicalOffset(segment, result.queueOffset),
      })
    },
  }
}

/** Finds the logical queue and segment of a physical queue. For a deduplicated send, that may be another queue. */
function logicalQueueOf({ id, mapping, newest }: LedQueue, queueId: number): readonly [number, MappingItem] {
  if (queueId === newest.queueId) return [id, newest]
  for (const [other, segments] of mapping.hostedQueues) {
    const segment = segments.find((each) => each.bname === mapping.bname && each.queueId === queueId)
    if (segment) return [other, segment]
  }
  return [id, newest]
}
