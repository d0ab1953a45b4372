import { RETAINED_TOPIC } from '../../protocol/model/names.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { KeepRules } from '../../store/retention/keeper.ts'
import type { StartOffsets } from './start-offsets.ts'
import type { TopicPolicies, TopicPolicy } from './topic-policies.ts'

/** The class of the topics that no setting protects. */
export const DEFAULT_CLASS = 'default'

/** Copies the policies, start offsets and deletions as they are now. */
export function keepRulesOf(store: MessageStore, policies: TopicPolicies, starts: StartOffsets): KeepRules {
  const classes = new Map<string, string>()
  for (const topic of policies.topics()) {
    const policy = policies.of(topic)
    if (policy.isProtected) classes.set(topic, classOf(policy))
  }
  const offsets = new Map(starts.table.all)
  const deletions = new Map(store.deletions.all)
  return {
    hasProtected: classes.size > 0,
    // a carried part that is still needed holds its files
    startOf: ({ queueId, topic }) =>
      topic === RETAINED_TOPIC ? Number.POSITIVE_INFINITY : (offsets.get(topic)?.get(queueId) ?? 0),
    isProtected: (topic) => classes.has(topic),
    deletedEnd: (topic) => deletions.get(topic) ?? 0,
    classOf: (topic) => classes.get(topic) ?? DEFAULT_CLASS,
    isOutdated: (topic) =>
      deletions.get(topic) !== store.deletions.all.get(topic) ||
      (policies.of(topic).isProtected && !classes.has(topic)) ||
      [...(offsets.get(topic) ?? [])].some(([queueId, offset]) => starts.of({ topic, queueId }) < offset),
  }
}

function classOf({ isCompacted, retentionBytes, retentionMs }: TopicPolicy): string {
  if (isCompacted) return 'compacted'
  return Number.isFinite(retentionBytes) ? 'sized' : `${retentionMs ?? Number.POSITIVE_INFINITY} ms`
}
