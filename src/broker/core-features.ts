import type { Deletions } from './admin/deletions.ts'
import { LeftoverSweeper } from './admin/leftovers/leftovers.ts'
import { systemTopicsFeature } from './admin/system-names.ts'
import { refuseLostPolicies } from './retention/lost-policies.ts'
import type { RetentionParts } from './retention/retention-parts.ts'
import type { StartOffsets } from './retention/start-offsets.ts'
import { timestampTypeFeature } from './retention/time-switches.ts'
import type { TopicPolicies } from './retention/topic-policies.ts'
import type { BrokerFeature } from './tables/lifecycle/broker-feature.ts'
import type { StoredTable } from './tables/metadata/metadata.ts'
import type { TierState } from './tables/tier/tier-state.ts'
import { offsetsAheadFeature } from './topics/offsets/offsets-ahead.ts'
import type { TableCopies } from './topics/replication/table-copies.ts'

type CoreFeatureParts = ConstructorParameters<typeof LeftoverSweeper>[0] &
  Parameters<typeof offsetsAheadFeature>[0] &
  Parameters<typeof timestampTypeFeature>[0] & {
    readonly policies: TopicPolicies
    readonly starts: StartOffsets
    readonly retention: RetentionParts
    readonly tableCopies: TableCopies
    readonly views: { readonly deletedLetters: BrokerFeature }
  } & Record<'mappings' | 'offsetChanges' | 'alerts' | 'ownAlerts', StoredTable> &
  Record<
    'tierState' | 'closingQueues' | 'timers' | 'dedup' | 'lateReaders' | 'confirmations',
    BrokerFeature
  > &
  Record<'history' | 'producers' | 'queues' | 'catalogue', BrokerFeature>

/** The features of the broker core. Their order is the order of table replication and of hook calls. */
export function coreFeatures(broker: CoreFeatureParts): BrokerFeature[] {
  const { clients, groups, offsets, policies, retention, topics } = broker
  return [
    {
      tables: [topics, policies.table, broker.starts.table, broker.mappings, groups, offsets],
      estimates: {
        topics: () => topics.memoryBytes,
        groups: () => groups.memoryBytes + offsets.memoryBytes,
        consumers: () => clients.memoryBytes,
      },
      checkTables: () => refuseLostPolicies(broker.store, policies),
    },
    broker.tierState,
    { tables: [broker.offsetChanges] },
    new LeftoverSweeper(broker),
    broker.tableCopies.feature,
    retention.startMover,
    retention.carryForward,
    offsetsAheadFeature(broker),
    broker.views.deletedLetters,
    timestampTypeFeature(broker),
    systemTopicsFeature(broker),
    broker.closingQueues,
    broker.stats,
    broker.timers,
    broker.dedup,
    broker.lateReaders,
    broker.confirmations,
    broker.history,
    { tables: [broker.alerts, broker.ownAlerts] },
    broker.producers,
    broker.queues,
    broker.catalogue,
  ]
}

/** The features that follow those of all modules. */
export function lastFeatures(broker: {
  readonly deletions: Deletions
  readonly tierState: TierState
}): BrokerFeature[] {
  // These come last: a new leader deletes topics after all else has started, and slaves get the tier table last.
  return [broker.deletions, { tables: [broker.tierState.table] }]
}
