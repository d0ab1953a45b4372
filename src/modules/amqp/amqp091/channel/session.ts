import type { VhostAccounts } from '../../../../auth/vhost-accounts.ts'
import type { Random } from '../../../../base/host.ts'
import type { ConnectionBudget } from '../../../../transport/connection-budget.ts'
import type { PeerConnection } from '../../../../transport/peer-connection.ts'
import type { VhostGatewayParts } from '../../connections/vhost-gateway.ts'
import type { VhostPermit } from '../../model/access/vhost-permit.ts'
import type { Actor } from '../../model/types/clients.ts'
import type { VirtualHost } from '../../model/virtual-host.ts'
import type { HeadScan } from '../format/head-scan.ts'
import type { AmqpSettings } from '../settings.ts'

/** What the connections of a gateway share. */
export interface AmqpParts extends VhostGatewayParts {
  readonly accounts: VhostAccounts
  readonly settings: AmqpSettings
  readonly budget: ConnectionBudget
  readonly random: Random
  readonly scan: HeadScan
  /** Counts seconds. Timeouts use ticks instead of the clock, so that a broker pause times no client out. */
  ticks: number
}

/** The limits and capabilities that a client has negotiated in its handshake. */
export interface NegotiatedOptions {
  readonly frameBytesMax: number
  readonly takesCancels: boolean
  readonly takesBlocked: boolean
  /** Whether `basic.qos` also affects running consumers. Celery expects that when it raises the prefetch. */
  readonly changesRunningPrefetch: boolean
}

/** Flow control for the deliveries of a connection. */
export interface DeliveryWindow {
  /** Whether more messages may be sent now. If not, the window resumes the consumers later. */
  readonly isOpen: boolean
  count(bodyBytes: number): void
  countUnacked(count: number): void
  /** Runs one `basic.get` at a time, when the socket has room, because each can return a huge message. */
  enqueueGet(get: (done: () => void) => void): Promise<void>
}

/** What channels need from their open connection. */
export interface Session extends Actor {
  readonly parts: AmqpParts
  readonly peer: PeerConnection
  readonly terms: NegotiatedOptions
  readonly host: VirtualHost
  readonly permit: VhostPermit
  readonly window: DeliveryWindow
}
