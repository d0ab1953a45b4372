import { MqError } from '../../base/errors.ts'
import type { Broker } from '../broker.ts'
import { retentionRuleOf } from '../retention/retention-rule.ts'

type Settings = ReadonlyMap<string, string>

/**
 * History in the bucket is never compacted. No check sees an upload under way, or a group that is down.
 * For those, the compactor keeps the tombstones. See also `Definitions.checkOtherHistory`.
 * @throws MqError invalidParameter if a change turns compaction on for a topic with such history at this group
 */
export function checkCompactable(broker: Broker, topic: string, before: Settings, next: Settings): void {
  const obstacle = turnsCompacted(before, next) && historyObstacleOf(broker, topic)
  if (obstacle) throw new MqError('invalidParameter', obstacle)
}

export function turnsCompacted(before: Settings, next: Settings): boolean {
  return !retentionRuleOf(before, []).isCompacted && retentionRuleOf(next, []).isCompacted
}

/** Undefined unless this group has messages of the topic in a bucket. */
export function historyObstacleOf({ store, views }: Broker, topic: string): string | undefined {
  for (const queueId of store.isTiered ? store.segments.queueIdsOf(topic) : []) {
    const queue = store.queues.queue(store.topic(topic), queueId)
    const end = store.sealed.tieredEnd(queue)
    if (end > views.of(queue, 'topic').start)
      return `topic ${topic} cannot become compacted: queue ${queueId} has messages before offset ${end} in tiered storage. Delete them first, or copy the topic to a new compacted one`
  }
  return undefined
}
