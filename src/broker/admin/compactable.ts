import { MqError } from '../../base/errors.ts'
import type { Broker } from '../broker.ts'
import { retentionRuleOf } from '../retention/retention-rule.ts'

type Settings = ReadonlyMap<string, string>

/**
 * History in the bucket is never compacted. This check cannot see that of other groups, or an upload under way.
 * For those, the compactor keeps the tombstones.
 * @throws MqError invalidParameter if a change turns compaction on for a topic with such history
 */
export function checkCompactable(
  { store, views }: Broker,
  topic: string,
  before: Settings,
  next: Settings,
): void {
  if (!store.isTiered || retentionRuleOf(before, []).isCompacted || !retentionRuleOf(next, []).isCompacted)
    return
  for (const queueId of store.segments.queueIdsOf(topic)) {
    const queue = store.queues.queue(store.topic(topic), queueId)
    const end = store.sealed.tieredEnd(queue)
    if (end > views.of(queue, 'topic').start)
      throw new MqError(
        'invalidParameter',
        `topic ${topic} cannot become compacted: queue ${queueId} has messages before offset ${end} in tiered storage. Delete them first, or copy the topic to a new compacted one`,
      )
  }
}
