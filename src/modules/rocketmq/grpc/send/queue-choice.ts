import { javaHashCode } from '../../../../protocol/bytes/java-hash.ts'
import { jumpHash } from '../../../../protocol/bytes/jump-hash.ts'
import { isWritable } from '../../../../protocol/model/permission.ts'
import type { WriteQueues } from '../grpc-parts.ts'

/**
 * Chooses among the writable queues of all brokers. A message group gets the same queue as with RocketMQ's proxy, and
 * most message groups keep their queue when queues are appended.
 * @param by a message group, or a round-robin counter
 * @returns undefined if there is no writable queue
 */
export function chooseQueue(
  brokers: readonly WriteQueues[],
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
