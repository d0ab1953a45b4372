import { isPopRetryTopicV2, poppedTopicOf, popRetryTopicV2Of } from '../../../../protocol/model/names.ts'
import type { TopicQueue } from '../../../../protocol/model/topic-queue.ts'

/** Added to a queue id to mark it as an alias. Higher than the id of any real queue. */
const ALIAS_QUEUE_ID_MIN = 1_000_000_000

/**
 * Presents a queue of `%RETRY%group+topic` (V2) as one of `%RETRY%group_topic`, with a special queue id. Older Java
 * clients misread V2 receipt handles, and would acknowledge messages of the original topic instead.
 */
export function aliasOf({ queueId, topic }: TopicQueue): TopicQueue {
  if (!isPopRetryTopicV2(topic)) return { topic, queueId }
  return { topic: topic.replace('+', '_'), queueId: queueId + ALIAS_QUEUE_ID_MIN }
}

/** Maps an aliased retry queue (queue id from `ALIAS_QUEUE_ID_MIN` on) back to the real V2 retry topic and queue. */
export function withoutAlias<Place extends TopicQueue & { readonly group: string }>(place: Place): Place {
  const { group, queueId, topic } = place
  if (queueId < ALIAS_QUEUE_ID_MIN) return place
  const popped = poppedTopicOf(group, topic)
  if (popped === topic) return place
  return { ...place, topic: popRetryTopicV2Of(group, popped), queueId: queueId - ALIAS_QUEUE_ID_MIN }
}
