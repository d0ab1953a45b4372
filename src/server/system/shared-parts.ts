import type { Host } from '../../base/host.ts'
import type { Peer } from '../../base/peer.ts'
import type { Turn } from '../../base/turn.ts'
import type { Auth } from '../../security/auth.ts'
import type { ConnectionBudget } from '../../transport/connection-budget.ts'
import type { LiveConfig } from '../config/live-config.ts'
import type { Histories } from './histories.ts'

/** What the NameServer and the brokers of a process share. */
export interface SharedParts {
  readonly host: Host
  readonly turn: Turn
  readonly budget: ConnectionBudget
  readonly config: LiveConfig
  readonly auth: Auth
  readonly histories: Histories
  /** Distinguishes this server process from all others. */
  readonly startId: string
  /** Whether a client may change settings. */
  readonly mayChangeSettings: (peer: Peer) => boolean
}
