import { MqError } from '../../../../base/errors.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { TopicQueue } from '../../../../protocol/model/topic-queue.ts'

/** Offset queries and commits on one broker's physical queues, local or remote. Methods reject with MqError. */
export interface SegmentStore {
  min(queue: TopicQueue): Promise<number>
  max(queue: TopicQueue): Promise<number>
  /** First offset that was stored at this time or later; the end if there is none. */
  firstSince(queue: TopicQueue, timestampMs: number): Promise<number>
  /** Store time of the queue's first message; -1 if the queue is empty. */
  earliestStoredMs(queue: TopicQueue): Promise<number>
  /** Returns the group's committed offset, if it has one. */
  committed(group: string, queue: TopicQueue): Promise<number | undefined>
  commit(group: string, queue: TopicQueue, offset: number): Promise<void>
  /** The groups that consume a topic. */
  groupsOf(topic: string): Promise<readonly string[]>
}

/** Returns the `SegmentStore` for this broker's own physical queues. */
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
      // Create the group if needed: so far it may have consumed only at the queue's former broker.
      groups.getOrCreate(group)
      queries.commit(group, queue, offset)
    },
    groupsOf: async (topic) => offsets.groupsOf(topic),
  }
}
