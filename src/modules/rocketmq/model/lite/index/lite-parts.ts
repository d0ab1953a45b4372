import type { HeapBudget } from '../../../../../base/heap-budget.ts'
import type { Clock, Logger } from '../../../../../base/host.ts'
import type { Scope } from '../../../../../base/scope.ts'
import type { BrokerSettings } from '../../../../../broker/broker-settings.ts'
import type { QueueEngine } from '../../../../../broker/queues/queue-engine.ts'
import type { SubscriptionGroupTable } from '../../../../../broker/tables/metadata/subscription-group-table.ts'
import type { TopicTable } from '../../../../../broker/tables/metadata/topic-table.ts'
import type { ClientRegistry } from '../../../../../broker/topics/clients/client-registry.ts'
import type { GroupClaims } from '../../../../../broker/topics/clients/group-claims.ts'
import type { RetryOwners } from '../../../../../broker/topics/retries/retry-owners.ts'
import type { BrokerCounters } from '../../../../../broker/topics/stats/broker-counters.ts'
import type { BrokerStats } from '../../../../../broker/topics/stats/broker-stats.ts'
import type { QueueViews } from '../../../../../broker/topics/view/queue-views.ts'
import type { Arrivals } from '../../../../../store/consume-queue/arrivals.ts'
import type { MessageStore } from '../../../../../store/message-store.ts'
import type { FilterSelection } from '../../filter/filter-selection.ts'
import type { MessageRetry } from '../../retry/message-retry.ts'

/** The parts of a broker that lite topics use. */
export interface LiteParts {
  readonly settings: BrokerSettings
  readonly clock: Clock
  readonly log: Logger
  readonly scope: Scope
  readonly memory: HeapBudget
  readonly addWork: (callback: () => void) => void
  readonly store: MessageStore
  readonly arrivals: Arrivals
  readonly views: QueueViews
  readonly topics: TopicTable
  readonly groups: SubscriptionGroupTable
  readonly claims: GroupClaims
  readonly clients: ClientRegistry
  readonly filters: FilterSelection
  readonly retry: MessageRetry
  readonly retryOwners: RetryOwners
  readonly counters: BrokerCounters
  readonly stats: BrokerStats
  readonly engine: QueueEngine
}

/** Type codes of the entries that lite topics store in the queue engine's journal: index changes and subscriptions. */
export const DefinitionKind = { INDEX: 50, SUBSCRIPTION: 51 } as const
