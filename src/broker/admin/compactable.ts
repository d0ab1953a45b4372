import { MqError } from '../../base/errors.ts'
import type { Broker } from '../broker.ts'
import { retentionRuleOf } from '../retention/retention-rule.ts'

type Settings = ReadonlyMap<string, string>

/**
 * Refuses to compact a topic with messages in the bucket, where nothing is compacted. The check misses running uploads
 * and broker groups that are down; the compactor keeps tombstones for those.
 * @throws MqError invalidParameter if a change enables compaction and this broker group has such messages
 */
export function checkCompactable(broker: Broker, topic: string, before: Settings, next: Settings): void {
  const obstacle = enablesCompaction(before, next) && compactionObstacleOf(broker, topic)
  if (obstacle) throw new MqError('invalidParameter', obstacle)
}

export function enablesCompaction(before: Settings, next: Settings): boolean {
  return !retentionRuleOf(before, []).isCompacted && retentionRuleOf(next, []).isCompacted
}

/** Returns why a topic cannot be compacted, if this broker group has messages of it in a bucket. Else undefined. */
export function compactionObstacleOf({ store, views }: Broker, topic: string): string | undefined {
  for (const queueId of store.isTiered ? store.segments.queueIdsOf(topic) : []) {
    const queue = store.queues.queue(store.topic(topic), queueId)
    const end = store.sealed.tieredEnd(queue)
    if (end > views.of(queue, 'topic').start)
      return `topic ${topic} cannot become compacted: queue ${queueId} has messages before offset ${end} in tiered storage. Delete them first, or copy the topic to a new compacted one`
  }
  return undefined
}
