import { RETAINED_TOPIC } from '../../protocol/model/names.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { RetentionSnapshot } from '../../store/retention/retention-rules.ts'
import { UNDECIDED } from '../../store/segments/run.ts'
import type { ObsoleteRecords } from './obsolete-records.ts'
import type { RecordOwner } from './record-owner.ts'
import type { StartOffsets } from './start-offsets.ts'
import { tierRulesOf } from './tier-rules.ts'
import type { TopicPolicies, TopicPolicy } from './topic-policies.ts'
import type { TopicSizes } from './topic-sizes.ts'

/** The retention class of the topics without retention settings of their own. */
export const DEFAULT_CLASS = 'default'
export const COMPACTED_CLASS = 'compacted'

interface KeepRulesParts {
  readonly store: MessageStore
  readonly policies: TopicPolicies
  readonly starts: StartOffsets
  readonly owner: RecordOwner
  readonly sizes: TopicSizes
  readonly obsolete: ObsoleteRecords
}

/** Returns a snapshot of the current policies, start offsets, deletions and live records, for the store. */
export function keepRulesOf({
  owner,
  policies,
  sizes,
  obsolete,
  starts,
  store,
}: KeepRulesParts): RetentionSnapshot {
  const classes = new Map<string, string>()
  for (const topic of policies.topics()) {
    const policy = policies.of(topic)
    if (policy.isProtected) classes.set(topic, retentionClassOf(policy))
  }
  const offsets = new Map(starts.table.all)
  const deletions = new Map(store.deletions.all)
  const [{ census }, { live, source }] = [owner, obsolete]
  const liveOf: RetentionSnapshot['liveOf'] = (queue) =>
    queue.topic === source?.topic ? live : census?.liveOf(queue)
  const tier = store.isTiered ? tierRulesOf({ policies, sizes, store }) : undefined
  const hasOwnRule = (topic: string): boolean => topic === owner.topic || classes.has(topic)
  return {
    hasProtected: tier !== undefined || classes.size > 0 || owner.isUsed,
    startOf: ({ queueId, topic }) => {
      if (topic === owner.topic || topic === source?.topic) return liveOf({ topic, queueId })?.first ?? 0
      // Never sort carried records into segments. As long as they are needed, their log files are kept instead.
      return topic === RETAINED_TOPIC ? Number.POSITIVE_INFINITY : (offsets.get(topic)?.get(queueId) ?? 0)
    },
    liveOf,
    isProtected: (topic) => hasOwnRule(topic) || (tier?.protects(topic) ?? false),
    expiryOf: (topic) => (tier?.protects(topic) && !hasOwnRule(topic) ? tier.expiryMs : 0),
    // Runs with open transactions stay local: startup must read them, and other replicas must not get them.
    isTiered: (queue) => queue.note !== UNDECIDED && (tier?.isTiered(queue) ?? false),
    mayHaveLocal: (segment) => tier?.mayHaveLocal(segment) ?? false,
    deletedEnd: (topic) => deletions.get(topic) ?? 0,
    classOf: ({ queueId, topic }) =>
      topic === owner.topic
        ? `${topic} ${queueId}`
        : (tier?.classOf(topic, classes.get(topic)) ?? classes.get(topic) ?? DEFAULT_CLASS),
    isOutdated: (topic) =>
      (tier === undefined && store.isTiered) ||
      (topic === owner.topic && owner.census !== census) ||
      deletions.get(topic) !== store.deletions.all.get(topic) ||
      (policies.of(topic).isProtected && !classes.has(topic)) ||
      [...(offsets.get(topic) ?? [])].some(([queueId, offset]) => starts.of({ topic, queueId }) < offset),
  }
}

function retentionClassOf({ isCompacted, retentionBytes, retentionMs }: TopicPolicy): string {
  if (isCompacted) return COMPACTED_CLASS
  return Number.isFinite(retentionBytes) ? 'sized' : `${retentionMs ?? Number.POSITIVE_INFINITY} ms`
}
