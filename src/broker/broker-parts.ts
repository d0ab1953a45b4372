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
  /** The broker's role (master or slave) at startup. */
  readonly role: Role
  readonly host: Host
  readonly turn: Turn
  /** The heap budget, shared by all parts of the process. */
  readonly memory: HeapBudget
  readonly store: MessageStore
  readonly processId: number
  readonly monitors?: Monitors | undefined
  /** Monotonic time of the server's start. Set if the server has run another broker before this one. */
  readonly bootMonoMs?: number
}

/** The process-wide monitoring services, which outlive a broker. A broker inside a test has none. */
export interface Monitors {
  readonly alerting?: Alerting | undefined
  readonly trends?: Trends | undefined
  readonly certificates?: Certificates
  readonly identityProviders?: IdentityProviders | undefined
}

/** The state of a server's `identityFile`. */
export interface IdentityProviders {
  /** Names an invalid file and the providers that are down. Empty if all is well. */
  readonly warning: string
  /** The same on all servers that have the same issuers. */
  readonly digest: string
}

/** The state of a server's TLS files. */
export interface Certificates {
  /** Names the certificates and revocation lists that must be replaced. Empty if there are none. */
  readonly warning: string
  readonly expiryTimes: readonly { readonly use: string; readonly untilMs: number }[]
}

/** Creates the storage for a broker's tables, next to the log of its store. */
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
