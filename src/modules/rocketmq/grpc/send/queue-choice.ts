import { javaHashCode } from '../../../../protocol/bytes/java-hash.ts'
import { jumpHash } from '../../../../protocol/bytes/jump-hash.ts'
import { isWritable } from '../../../../protocol/model/permission.ts'
import type { WrittenQueues } from '../grpc-parts.ts'

/**
 * Chooses among the writable queues of all brokers. A message group gets the same queue as from RocketMQ's
 * proxy, and most groups keep theirs when queues are added at the end.
 * @param by a message group, or a counter
 * @returns undefined if there is no such queue
 */
export function chooseQueue(
  brokers: readonly WrittenQueues[],
  by: string | number,
): { readonly brokerName: string; readonly queueId: number } | undefined {
  const writable = brokers.filter(({ perm }) => isWritable(perm))
  const count = writable.reduce((sum, { writeQueueNums }) => sum + writeQueueNums, 0)
  let queueId = typeof by === 'string' ? jumpHash(javaHashCode(by), count) : by % count
  for (const { brokerName, writeQueueNums } of writable) {
    if (queueId < writeQueueNums) return { brokerName, queueId }
    queueId -= writeQueueNums
  }
  return undefined
}
