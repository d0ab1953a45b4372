import { LOCAL_TOPICS } from '../../base/release.ts'
import { hasCopies } from '../../protocol/model/copy-topics.ts'
import { isHostTopic, isSystemTopic, QUEUES_TOPIC, SystemTopic } from '../../protocol/model/names.ts'
import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { type KeepRules, TIERED_CLASS } from '../../store/retention/keeper.ts'
import { TRACE_TOPIC } from '../../store/segments/run.ts'
import type { TopicPolicies } from './topic-policies.ts'
import type { TopicSizes } from './topic-sizes.ts'

/** The system topics that only clients read. A start reads the others, and must need no bucket. */
const CLIENT_TOPICS: readonly string[] = [SystemTopic.BENCHMARK, SystemTopic.TRACE]
/** A topic with this share of the store has objects of its own, which the deletion of others leaves alone. */
const LARGE_PART = 1 / 4

interface Parts {
  readonly store: MessageStore
  readonly policies: TopicPolicies
  readonly sizes: TopicSizes
}

/** What a bucket changes of `KeepRules`. */
interface TierRules extends Pick<KeepRules, 'isTiered' | 'mayHaveLocal'> {
  /** For topics without a setting. */
  readonly expiryMs: number
  protects(topic: string): boolean
  /** Undefined for a topic that stays on the disk. */
  classOf(topic: string, ofPolicy: string | undefined): string | undefined
}

export function tierRulesOf({ policies, sizes, store }: Parts): TierRules {
  const protects = (topic: string): boolean =>
    !isSystemTopic(topic) || isHostTopic(topic) || CLIENT_TOPICS.includes(topic)
  const local = policies.localTopics()
  const isUsed = local.size > 0 || store.features.state.used.includes(LOCAL_TOPICS.name)
  // retries, dead letters and timers of all topics share their queues
  const isMixed = (topic: string): boolean => hasCopies(topic) || topic === TRACE_TOPIC
  const mayBeLocal = (topic: string): boolean => local.size > 0 && (local.has(topic) || isMixed(topic))
  const leaves = (topic: string): boolean =>
    protects(topic) && !policies.of(topic).isCompacted && !mayBeLocal(topic)
  const { last } = sizes
  const isLarge = (topic: string): boolean =>
    (last?.topics.get(topic)?.liveBytes ?? 0) > (last?.liveBytes ?? 0) * LARGE_PART
  return {
    expiryMs: store.expiryTime(store.keptMs),
    protects,
    // the other queue of the engine is its journal
    isTiered: ({ queueId, topic }: TopicQueue) => (topic === QUEUES_TOPIC ? queueId === 0 : leaves(topic)),
    mayHaveLocal: ({ layout, runs }) =>
      isUsed &&
      (runs.some(({ isCut, topic }) => mayBeLocal(topic) || (isCut && isMixed(topic))) ||
        new Set(runs.map(({ index }) => index)).size < layout.runCount),
    classOf: (topic, shared = TIERED_CLASS) => {
      if (protects(topic) && mayBeLocal(topic)) return `${shared} on disk`
      if (!leaves(topic)) return undefined
      // a file leaves the disk as a whole
      const { localLimit } = policies.of(topic)
      if (isLarge(topic) || Number.isFinite(localLimit?.bytes)) return `${shared} ${topic}`
      return localLimit ? `${shared} local ${localLimit.ms} ms` : shared
    },
  }
}
