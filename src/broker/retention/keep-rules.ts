import { RETAINED_TOPIC } from '../../protocol/model/names.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { KeepRules } from '../../store/retention/keeper.ts'
import { UNDECIDED } from '../../store/segments/run.ts'
import type { ObsoleteRecords } from './obsolete-records.ts'
import type { RecordOwner } from './record-owner.ts'
import type { StartOffsets } from './start-offsets.ts'
import { tierRulesOf } from './tier-rules.ts'
import type { TopicPolicies, TopicPolicy } from './topic-policies.ts'
import type { TopicSizes } from './topic-sizes.ts'

/** The class of the topics that no setting protects. */
export const DEFAULT_CLASS = 'default'
export const COMPACTED_CLASS = 'compacted'

interface Parts {
  readonly store: MessageStore
  readonly policies: TopicPolicies
  readonly starts: StartOffsets
  readonly owner: RecordOwner
  readonly sizes: TopicSizes
  readonly obsolete: ObsoleteRecords
}

/** Copies the policies, start offsets, deletions and the census as they are now. */
export function keepRulesOf({ owner, policies, sizes, obsolete, starts, store }: Parts): KeepRules {
  const classes = new Map<string, string>()
  for (const topic of policies.topics()) {
    const policy = policies.of(topic)
    if (policy.isProtected) classes.set(topic, classOf(policy))
  }
  const offsets = new Map(starts.table.all)
  const deletions = new Map(store.deletions.all)
  const [{ census }, { live, source }] = [owner, obsolete]
  const liveOf: KeepRules['liveOf'] = (queue) =>
    queue.topic === source?.topic ? live : census?.liveOf(queue)
  const tier = store.isTiered ? tierRulesOf({ policies, sizes, store }) : undefined
  const hasOwnRule = (topic: string): boolean => topic === owner.topic || classes.has(topic)
  return {
    hasProtected: tier !== undefined || classes.size > 0 || owner.isUsed,
    startOf: ({ queueId, topic }) => {
      if (topic === owner.topic || topic === source?.topic) return liveOf({ topic, queueId })?.first ?? 0
      // a carried part that is still needed holds its files
      return topic === RETAINED_TOPIC ? Number.POSITIVE_INFINITY : (offsets.get(topic)?.get(queueId) ?? 0)
    },
    liveOf,
    isProtected: (topic) => hasOwnRule(topic) || (tier?.protects(topic) ?? false),
    expiryOf: (topic) => (tier?.protects(topic) && !hasOwnRule(topic) ? tier.expiryMs : 0),
    // a start must read undecided runs, and other replicas must not get them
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

function classOf({ isCompacted, retentionBytes, retentionMs }: TopicPolicy): string {
  if (isCompacted) return COMPACTED_CLASS
  return Number.isFinite(retentionBytes) ? 'sized' : `${retentionMs ?? Number.POSITIVE_INFINITY} ms`
}
