import { MqError } from '../../base/errors.ts'
import { firstFew } from '../../base/written/first-few.ts'
import { QUEUES_TOPIC } from '../../protocol/model/names.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { type RetentionRules, TIERED_CLASS } from '../../store/retention/retention-rules.ts'
import { TRACE_TOPIC, UNDECIDED } from '../../store/segments/run.ts'
import { DEFAULT_CLASS } from './keep-rules.ts'
import type { TopicPolicies } from './topic-policies.ts'

const COPY_LABEL = ''

/** Segment labels that do not come from a topic policy. Any other label proves that the policy table once existed. */
const PLAIN_LABELS = [COPY_LABEL, DEFAULT_CLASS, TRACE_TOPIC, UNDECIDED]

/** A manifest key. It records that the policy table was durable here, and copied segments may depend on it. */
const HAS_POLICIES_KEY = 'hasPolicies'

/**
 * Records in the manifest that copied segments depend on topic policies, so that startup notices their loss.
 * @throws the disk's error
 */
export async function recordPolicyUse({ segments }: MessageStore, keeper: RetentionRules): Promise<void> {
  if (HAS_POLICIES_KEY in segments.notes || !segments.all.some(({ label }) => label === COPY_LABEL)) return
  if (keeper.rules().hasProtected && (await keeper.whenSettled()))
    await segments.commit({ notes: { [HAS_POLICIES_KEY]: 'true' } })
}

/**
 * Refuses to start if the policy table is lost, as old records would expire at once. Needs open tables and segments.
 * @throws MqError storeUnreadable
 */
export function refuseLostPolicies({ segments, settings }: MessageStore, { table }: TopicPolicies): void {
  if (!table.isUnused) return
  const kept = segments.all.filter(
    ({ label }) =>
      !(PLAIN_LABELS.includes(label) || label.startsWith(TIERED_CLASS)) ||
      (label === COPY_LABEL && HAS_POLICIES_KEY in segments.notes),
  )
  const topics = new Set(kept.flatMap(({ runs }) => runs.map(({ topic }) => topic)))
  topics.delete(TRACE_TOPIC)
  topics.delete(QUEUES_TOPIC)
  if (topics.size > 0)
    throw new MqError(
      'storeUnreadable',
      `${settings.rootDir}/config/${table.fileName} is missing or empty, so these topics could lose their old messages: ` +
        `${firstFew([...topics]).join(', ')}. Copy it from a replica or a backup, or write it with an entry for each topic: ` +
        '{"entries":[{"key":"TOPIC","value":{"configs":{"retention.ms":"-1"}}}]}',
    )
}
