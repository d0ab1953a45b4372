import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import { offsetsText, topicErrorCodeOf, topicSubject } from '../audit/audit-items.ts'
import { type AnyHandler, defineHandler } from '../call.ts'
import { defineApi } from '../codec/api.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { array, int16, int32, int64, string, struct } from '../codec/schema.ts'
import { resultsOf } from '../item-results.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { requireQueue } from '../partitions.ts'
import { Refusal } from '../refusal.ts'
import { requireTopic, requireTopicPermission } from './each-item.ts'

export const DeleteRecords = defineApi({
  key: 21,
  name: 'DeleteRecords',
  versionMin: 0,
  versionMax: 2,
  flexibleSince: 2,
  request: struct({
    topics: array(struct({ name: string, partitions: array(struct({ partition: int32, offset: int64 })) })),
    timeoutMs: int32,
  }),
  response: struct({
    throttleTimeMs: int32,
    topics: array(
      struct({
        name: string,
        partitions: array(struct({ partition: int32, lowWatermark: int64, errorCode: int16 })),
      }),
    ),
  }),
})

/** The special offset in DeleteRecords that means the end of the partition. */
const END = -1

/** Handles DeleteRecords by moving start offsets. The records' disk space is freed later. */
export function deleteRecordsHandler(parts: GatewayParts): AnyHandler {
  const { broker } = parts
  return defineHandler({
    api: DeleteRecords,
    role: 'leader',
    permissions: 'perItem',
    audit: ({ topics }, response) =>
      topics.map(({ name, partitions }, index) => ({
        subjects: [topicSubject(name)],
        errorCode: topicErrorCodeOf(response.topics?.[index]),
        details: [offsetsText(partitions)],
      })),
    handle: async ({ topics }, call) => {
      const items = topics.flatMap(({ name, partitions }) => partitions.map((each) => ({ name, ...each })))
      // Collect the changes per topic, so that each topic is one journal line, however many partitions it has.
      const moved = new Map<Topic, Map<number, number>>()
      const results = await resultsOf(parts, items, ({ name, offset, partition }) => {
        requireTopicPermission(call, name, ['Delete'])
        const found = requireTopic(parts, name)
        const queueId = requireQueue(found, partition)
        const topic = found.local as Topic
        const starts = moved.get(topic) ?? new Map<number, number>()
        const lowWatermark = Math.max(startAfter(parts, topic, queueId, offset), starts.get(queueId) ?? 0)
        moved.set(topic, starts.set(queueId, lowWatermark))
        return { lowWatermark }
      })
      for (const [topic, starts] of moved)
        if (!topic.isDeleted) broker.topicRetention.deleteRecords(topic.name, starts)
      let index = 0
      return {
        topics: topics.map(({ name, partitions }) => ({
          name,
          partitions: partitions.map(({ partition }) => ({
            partition,
            lowWatermark: -1,
            ...results[index++],
          })),
        })),
      }
    },
    refuse: ({ topics }, { errorCode }) => ({
      topics: topics.map(({ name, partitions }) => ({
        name,
        partitions: partitions.map(({ partition }) => ({ partition, lowWatermark: -1, errorCode })),
      })),
    }),
  })
}

/** Returns a partition's start offset after a deletion up to `offset`. @throws Refusal */
function startAfter({ broker }: GatewayParts, topic: Topic, queueId: number, offset: number): number {
  const { isCompacted, isDeleting } = broker.policies.of(topic.name)
  if (isCompacted && !isDeleting)
    throw new Refusal(ErrorCode.POLICY_VIOLATION, 'the cleanup.policy of the topic lacks delete')
  const { queue, start } = broker.views.of(broker.store.queues.queue(topic.queues, queueId), 'topic')
  if (offset < END || offset > queue.maxOffset)
    throw new Refusal(ErrorCode.OFFSET_OUT_OF_RANGE, `the offset must be from 0 to ${queue.maxOffset}`)
  return Math.max(offset === END ? queue.maxOffset : offset, start)
}
