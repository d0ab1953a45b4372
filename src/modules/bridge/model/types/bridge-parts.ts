import type { Clock, Logger } from '../../../../base/host.ts'
import type { Scope } from '../../../../base/scope.ts'
import type { BrokerSettings } from '../../../../broker/broker-settings.ts'
import type { QueueEngine } from '../../../../broker/queues/queue-engine.ts'
import type { StartOffsets } from '../../../../broker/retention/start-offsets.ts'
import type { TopicPolicies } from '../../../../broker/retention/topic-policies.ts'
import type { MessageSender } from '../../../../broker/send/message-sender.ts'
import type { TopicTable } from '../../../../broker/tables/metadata/topic-table.ts'
import type { Quotas } from '../../../../broker/tables/quotas/quotas.ts'
import type { Confirmations } from '../../../../broker/topics/replication/confirmations.ts'
import type { QueueMappings } from '../../../../broker/topics/static/queue-mappings.ts'
import type { BrokerStats } from '../../../../broker/topics/stats/broker-stats.ts'
import type { QueueViews } from '../../../../broker/topics/view/queue-views.ts'
import type { Arrivals } from '../../../../store/consume-queue/arrivals.ts'
import type { MessageStore } from '../../../../store/message-store.ts'
import type { VirtualHosts } from '../../../amqp/model/virtual-hosts.ts'
import type { Sessions } from '../../../mqtt/model/sessions.ts'

/** The parts of a broker that the bridge uses. */
export interface BridgeParts {
  readonly settings: BrokerSettings
  readonly clock: Clock
  readonly log: Logger
  readonly scope: Scope
  readonly addWork: (callback: () => void) => void
  readonly store: MessageStore
  readonly arrivals: Arrivals
  readonly topics: TopicTable
  readonly mappings: QueueMappings
  readonly policies: TopicPolicies
  readonly starts: StartOffsets
  readonly views: QueueViews
  readonly sender: MessageSender
  readonly quotas: Quotas
  readonly confirmations: Confirmations
  readonly stats: BrokerStats
  /** Deletes the topic of a stream or an exchange, even if it is a system topic. */
  readonly deletions: { deleteVhostTopic(topic: string): Promise<void> | undefined }
  /** Knows the settings of topics on other broker groups too. */
  readonly definitions: { topic(name: string): { readonly configs: ReadonlyMap<string, string> } }
  readonly engine: QueueEngine
  readonly vhosts: VirtualHosts
  readonly sessions: Sessions
}

/** Finds out from the NameServers which other brokers have queues of a topic. */
export interface RemoteQueueLookup {
  /** Refreshes the result of `groupsOf` for a topic. It never rejects. */
  lookUp(topic: string): Promise<void>
  /** The names of the broker groups that have queues of the topic. */
  groupsOf(topic: string): readonly string[]
  /** Refreshes the cached result of `isPartlyRead` for a topic. Returns undefined if it is fresh. Never rejects. */
  prepare(name: string): Promise<void> | undefined
  /** Whether a topic has queues on a broker outside the catalogue, which the bridge cannot read. */
  isPartlyRead(name: string): boolean
  /** Reports that a subscriber is refused because the bridge cannot read all queues of its topic. @returns why */
  refuse(topic: string): string
  /** The topics that have or had subscribers, but also have queues outside the catalogue. */
  readonly partlyRead: readonly string[]
}

/** The kind codes under which the bridge's state is stored in the queue engine's journal. */
export const DefinitionKind = {
  POSITION: 10,
  BARRED_BINDING: 11,
  REMOTE_POSITION: 12,
  RECEIPT: 13,
  TICKET: 14,
  CANCELLED_SEND: 15,
} as const
