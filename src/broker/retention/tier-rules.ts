import { LOCAL_TOPICS } from '../../base/release.ts'
import { hasCopies } from '../../protocol/model/copy-topics.ts'
import { isSystemTopic, isVhostTopic, QUEUES_TOPIC, SystemTopic } from '../../protocol/model/names.ts'
import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { type RetentionSnapshot, TIERED_CLASS } from '../../store/retention/retention-rules.ts'
import { TRACE_TOPIC } from '../../store/segments/run.ts'
import type { TopicPolicies } from './topic-policies.ts'
import type { TopicSizes } from './topic-sizes.ts'

/** System topics that may move to the bucket, as only clients read them. The others are needed at startup. */
const CLIENT_TOPICS: readonly string[] = [SystemTopic.BENCHMARK, SystemTopic.TRACE]
/** A topic above this fraction of the store gets its own bucket objects, unaffected by deleting other topics. */
const LARGE_TOPIC_RATIO = 1 / 4

interface TierRulesParts {
  readonly store: MessageStore
  readonly policies: TopicPolicies
  readonly sizes: TopicSizes
}

/** The additions to `RetentionSnapshot` for a store with a bucket. */
interface TierRules extends Pick<RetentionSnapshot, 'isTiered' | 'mayHaveLocal'> {
  /** The expiry cutoff time for topics without retention settings. */
  readonly expiryMs: number
  protects(topic: string): boolean
  /** Returns the class that decides which topics share segment files; undefined if the topic is not tiered. */
  classOf(topic: string, ofPolicy: string | undefined): string | undefined
}

export function tierRulesOf({ policies, sizes, store }: TierRulesParts): TierRules {
  const protects = (topic: string): boolean =>
    !isSystemTopic(topic) || isVhostTopic(topic) || CLIENT_TOPICS.includes(topic)
  const local = policies.localTopics()
  const isUsed = local.size > 0 || store.features.state.used.includes(LOCAL_TOPICS.name)
  // These system topics mix the retries, dead letters and timer messages of many topics.
  const isMixed = (topic: string): boolean => hasCopies(topic) || topic === TRACE_TOPIC
  const mayBeLocal = (topic: string): boolean => local.size > 0 && (local.has(topic) || isMixed(topic))
  const leaves = (topic: string): boolean =>
    protects(topic) && !policies.of(topic).isCompacted && !mayBeLocal(topic)
  const { last } = sizes
  const isLarge = (topic: string): boolean =>
    (last?.topics.get(topic)?.liveBytes ?? 0) > (last?.liveBytes ?? 0) * LARGE_TOPIC_RATIO
  return {
    expiryMs: store.expiryTime(store.keptMs),
    protects,
    // Only the queue engine's messages (queue 0) are uploaded. Its journal stays on the disk.
    isTiered: ({ queueId, topic }: TopicQueue) => (topic === QUEUES_TOPIC ? queueId === 0 : leaves(topic)),
    mayHaveLocal: ({ layout, runs }) =>
      isUsed &&
      (runs.some(({ isCut, topic }) => mayBeLocal(topic) || (isCut && isMixed(topic))) ||
        new Set(runs.map(({ index }) => index)).size < layout.runCount),
    classOf: (topic, shared = TIERED_CLASS) => {
      if (protects(topic) && mayBeLocal(topic)) return `${shared} on disk`
      if (!leaves(topic)) return undefined
      // Topics with different local limits get separate files, because a file is evicted from the disk as a whole.
      const { localLimit } = policies.of(topic)
      if (isLarge(topic) || Number.isFinite(localLimit?.bytes)) return `${shared} ${topic}`
      return localLimit ? `${shared} local ${localLimit.ms} ms` : shared
    },
  }
}
