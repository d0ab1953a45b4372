import type { HostAccounts } from '../../../../auth/host-accounts.ts'
import type { Random } from '../../../../base/host.ts'
import type { ConnectionBudget } from '../../../../transport/connection-budget.ts'
import type { PeerConnection } from '../../../../transport/peer-connection.ts'
import type { HostParts } from '../../connections/host-gateway.ts'
import type { HostPermit } from '../../model/access/host-permit.ts'
import type { Actor } from '../../model/types/clients.ts'
import type { VirtualHost } from '../../model/virtual-host.ts'
import type { HeadScan } from '../format/head-scan.ts'
import type { AmqpSettings } from '../settings.ts'

/** What the connections of a gateway share. */
export interface AmqpParts extends HostParts {
  readonly accounts: HostAccounts
  readonly settings: AmqpSettings
  readonly budget: ConnectionBudget
  readonly random: Random
  readonly scan: HeadScan
  /** One per second. Timeouts count them, so that a pause of the broker makes no client look late. */
  ticks: number
}

/** What a client has stated in its handshake. */
export interface ClientTerms {
  readonly frameBytesMax: number
  readonly takesCancels: boolean
  readonly takesBlocked: boolean
  /** Celery raises `basic.qos` for each task that waits, and expects an effect on its running consumer. */
  readonly changesRunningPrefetch: boolean
}

/** Paces the deliveries of a connection. */
export interface Window {
  /** If not, the consumers are resumed later. */
  readonly isOpen: boolean
  count(bodyBytes: number): void
  hold(count: number): void
  /** Runs one `basic.get` at a time, when the socket has room. Each can return a message of the largest size. */
  inTurn(get: (done: () => void) => void): Promise<void>
}

/** An open connection, as its channels see it. */
export interface Session extends Actor {
  readonly parts: AmqpParts
  readonly peer: PeerConnection
  readonly terms: ClientTerms
  readonly host: VirtualHost
  readonly permit: HostPermit
  readonly window: Window
}
