import type { HeapBudget } from '../base/heap-budget.ts'
import type { Host } from '../base/host.ts'
import type { Turn } from '../base/turn.ts'
import type { MessageStore } from '../store/message-store.ts'
import type { Trends } from './admin/reports/trends.ts'
import type { BrokerSettings } from './broker-settings.ts'
import type { Role } from './role.ts'
import type { Alerting } from './tables/alerts/alerting.ts'
import { Metadata } from './tables/metadata/metadata.ts'

/** What a broker gets from its process. */
export interface BrokerParts {
  readonly settings: BrokerSettings
  /** The role at the start. */
  readonly role: Role
  readonly host: Host
  readonly turn: Turn
  /** Shared by all parts of the process. */
  readonly memory: HeapBudget
  readonly store: MessageStore
  readonly processId: number
  readonly monitors?: Monitors | undefined
  /** Monotonic time of the start, if the server has had another broker before. */
  readonly bootMonoMs?: number
}

/** The parts of the process that watch its brokers, and outlast them. A broker inside a test has none. */
export interface Monitors {
  readonly alerting?: Alerting | undefined
  readonly trends?: Trends | undefined
  /** Returns the certificates and revocation lists that must be replaced, or ''. */
  readonly tlsWarning?: () => string
}

/** Creates the place where a broker keeps its tables, beside the log of its store. */
export function metadataOf(host: Host, turn: Turn, store: MessageStore): Metadata {
  return new Metadata({
    host,
    turn,
    store: store.settings,
    space: store,
    syncLog: () => store.log.datasync(),
    useFeature: (feature) => store.features.use(feature),
  })
}
