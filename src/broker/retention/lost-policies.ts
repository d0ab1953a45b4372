import { MqError } from '../../base/errors.ts'
import { firstFew } from '../../base/written/first-few.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { TRACE_TOPIC } from '../../store/segments/run.ts'
import { DEFAULT_CLASS } from './keep-rules.ts'
import type { TopicPolicies } from './topic-policies.ts'

/** A segment with any other label was written for a durable policy. Copies from replicas have the empty one. */
const PLAIN_LABELS = ['', DEFAULT_CLASS, TRACE_TOPIC]

/**
 * Without their policies, the old records of all topics would expire at once. Call it when tables and segments are open.
 * @throws MqError storeUnreadable
 */
export function refuseLostPolicies({ segments, settings }: MessageStore, { table }: TopicPolicies): void {
  if (!table.isUnused) return
  const runs = segments.all.flatMap((segment) => (PLAIN_LABELS.includes(segment.label) ? [] : segment.runs))
  const topics = [...new Set(runs.map(({ topic }) => topic))]
  if (topics.length > 0)
    throw new MqError(
      'storeUnreadable',
      `${settings.rootDir}/config/${table.fileName} is missing or empty, so these topics would lose their old messages: ` +
        `${firstFew(topics).join(', ')}. Copy it from a replica or a backup, or write it with an entry for each topic: ` +
        '{"entries":[{"key":"TOPIC","value":{"configs":{"retention.ms":"-1"}}}]}',
    )
}
