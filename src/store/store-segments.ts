import type { Host } from '../base/host.ts'
import type { CommitLog } from './commit-log/commit-log.ts'
import type { LogDamage } from './commit-log/log-damage.ts'
import type { ConsumeQueueTable } from './consume-queue/consume-queue-table.ts'
import type { TopicDeletions } from './consume-queue/topic-deletions.ts'
import type { FeatureLevel } from './feature-level.ts'
import type { HandlePool } from './files/handle-pool.ts'
import { SEGMENTS, usesSegments } from './segments/segment-files.ts'
import { storedKeysOf } from './segments/segment-keys.ts'
import { Segments } from './segments/segments.ts'
import type { Tier } from './segments/tier.ts'
import type { StoreSettings } from './store-settings.ts'

interface Store {
  readonly settings: StoreSettings
  readonly features: FeatureLevel
  readonly log: CommitLog
  readonly damage: LogDamage
  readonly tier: Tier | undefined
  /** `queues` and `deletions` are created after the segments, so read them only when needed. */
  readonly queues: ConsumeQueueTable
  readonly deletions: TopicDeletions
}

/** Creates the segments of a running store. */
export function storeSegments(host: Host, store: Store, handles: HandlePool): Segments {
  const { damage, features, log, settings } = store
  return new Segments({
    host,
    handles,
    log,
    place: settings,
    deletedEnd: (topic) => store.deletions.all.get(topic),
    reaches: ({ queueId, topic }, offset) => store.queues.reaches(topic, queueId, offset),
    hasReplicas: () => damage.hasReplicas(),
    tier: () => store.tier,
    keysOf: settings.index && storedKeysOf,
    beforeUse: () => {
      if (usesSegments(store)) return
      features.use(SEGMENTS)
      host.log.info({}, 'the store now uses segments, which RocketMQ and TernMQ before 0.12.0 cannot read')
    },
  })
}
