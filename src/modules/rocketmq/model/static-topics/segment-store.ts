import { MqError } from '../../../../base/errors.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { TopicQueue } from '../../../../protocol/model/topic-queue.ts'

/** The physical queues of one broker, this one or another. All methods reject with MqError. */
export interface SegmentStore {
  min(queue: TopicQueue): Promise<number>
  max(queue: TopicQueue): Promise<number>
  /** First offset that was stored at this time or later; the end if there is none. */
  firstSince(queue: TopicQueue, timestampMs: number): Promise<number>
  /** -1 if the queue is empty. */
  earliestStoredMs(queue: TopicQueue): Promise<number>
  /** Undefined if the group has no offset. */
  committed(group: string, queue: TopicQueue): Promise<number | undefined>
  commit(group: string, queue: TopicQueue, offset: number): Promise<void>
  /** The groups that consume a topic. */
  groupsOf(topic: string): Promise<readonly string[]>
}

/** Returns the physical queues of this broker. */
export function ownSegments({ groups, offsets, queries }: Broker): SegmentStore {
  return {
    min: async (queue) => queries.min(queue),
    max: async (queue) => queries.max(queue),
    firstSince: (queue, timestampMs) => queries.byTime(queue, timestampMs, 'LOWER'),
    earliestStoredMs: (queue) => queries.earliestStoredMs(queue),
    committed: async (group, queue) => {
      try {
        return queries.consumerOffset(group, queue, false)
      } catch (error) {
        if (error instanceof MqError && error.kind === 'notFound') return undefined
        throw error
      }
    },
    commit: async (group, queue, offset) => {
      // the group may have consumed only at the former broker so far
      groups.forUse(group)
      queries.commit(group, queue, offset)
    },
    groupsOf: async (topic) => offsets.groupsOf(topic),
  }
}
