import { MqError } from '../../base/errors.ts'
import { firstFew } from '../../base/written/first-few.ts'
import { QUEUES_TOPIC } from '../../protocol/model/names.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { type Keeper, TIERED_CLASS } from '../../store/retention/keeper.ts'
import { TRACE_TOPIC, UNDECIDED } from '../../store/segments/run.ts'
import { DEFAULT_CLASS } from './keep-rules.ts'
import type { TopicPolicies } from './topic-policies.ts'

const COPY_LABEL = ''

/** A segment with any other label was written for a durable policy. */
const PLAIN_LABELS = [COPY_LABEL, DEFAULT_CLASS, TRACE_TOPIC, UNDECIDED]

/** In the manifest: the table of policies was durable here, and copied segments may depend on it. */
const NOTE = 'hasPolicies'

/**
 * Lets `refuseLostPolicies` know the segments that were copied from a replica.
 * @throws the disk's error
 */
export async function notePolicies({ segments }: MessageStore, keeper: Keeper): Promise<void> {
  if (NOTE in segments.notes || !segments.all.some(({ label }) => label === COPY_LABEL)) return
  if (keeper.rules().hasProtected && (await keeper.whenSettled()))
    await segments.commit({ notes: { [NOTE]: 'true' } })
}

/**
 * Without their policies, the old records of all topics would expire at once. Call it when tables and segments are open.
 * @throws MqError storeUnreadable
 */
export function refuseLostPolicies({ segments, settings }: MessageStore, { table }: TopicPolicies): void {
  if (!table.isUnused) return
  const kept = segments.all.filter(
    ({ label }) =>
      !(PLAIN_LABELS.includes(label) || label.startsWith(TIERED_CLASS)) ||
      (label === COPY_LABEL && NOTE in segments.notes),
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
