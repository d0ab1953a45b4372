import type { AppendWaiter } from '../../../../broker/send/message-sender.ts'
import type { LedQueue } from '../../../../broker/topics/static/static-topic.ts'
import { logicalOffset, type Segment } from '../../../../protocol/model/queue-mapping.ts'
import type { BatchResult, BatchWaiter } from '../../model/send/batch-waiters.ts'

/**
 * Reports the logical queue and offset of a message to `waiter`.
 * @param isDiverted whether the message waits in a queue of the broker. Its offset there stays as it is,
 *   because producers end a transaction with it
 */
export function logicalWaiter(waiter: AppendWaiter, queue: LedQueue, isDiverted: boolean): AppendWaiter {
  return {
    appended(outcome, token, queueId, queueOffset, physicalOffset): void {
      const [id, segment] = ownerOf(queue, queueId)
      const offset = isDiverted ? queueOffset : logicalOffset(segment, queueOffset)
      waiter.appended(outcome, token, id, offset, physicalOffset)
    },
  }
}

/** The same for a batch. */
export function logicalBatchWaiter(waiter: BatchWaiter, queue: LedQueue): BatchWaiter {
  return {
    batchAppended(result: BatchResult): void {
      const [id, segment] = ownerOf(queue, result.queueId)
      waiter.batchAppended({
        ...result,
        queueId: id,
        queueOffset: logicalOffset(segment, result.queueOffset),
      })
    },
  }
}

/** Finds the logical queue and segment of a physical queue. A duplicate reports that of its first message. */
function ownerOf({ id, mapping, newest }: LedQueue, queueId: number): readonly [number, Segment] {
  if (queueId === newest.queueId) return [id, newest]
  for (const [other, segments] of mapping.hostedQueues) {
    const segment = segments.find((each) => each.bname === mapping.bname && each.queueId === queueId)
    if (segment) return [other, segment]
  }
  return [id, newest]
}
