import type { AccessControl } from '../../access/access-control.ts'
import type { Connection } from '../../base/host.ts'
import type { Turn } from '../../base/turn.ts'
import type { Broker } from '../../broker/broker.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import type { ConnectionBudget } from '../../transport/connection-budget.ts'

/**
 * Serves one protocol's clients. Each broker role gets a new gateway, so no state survives a leader change. The
 * exception is the main port, whose gateway serves all roles of its broker.
 */
export interface Gateway {
  readonly connectionCount: number
  /** Why the gateway cannot accept new connections yet. Undefined if it can. */
  readonly holdReason?: string | undefined
  /** Serves a connection that has not been started. Never called after `drain` or `abort`. */
  accept(connection: Connection): void
  /** Periodic work, called once per second. Not called for the main port's gateway. */
  tick?(): void
  /** Graceful shutdown: ends long polls, and closes each connection once its calls are answered. */
  drain(): Promise<void>
  /** Stops the gateway at once, even during `drain`. Pending calls get no response. */
  abort(): void
}

export interface GatewayContext {
  readonly broker: Broker
  readonly cluster: Cluster
  readonly turn: Turn
  /** Limits on connections and their memory, shared by all listeners of the process. */
  readonly budget: ConnectionBudget
  /** Authentication, permissions and quotas; used to create each client's `Caller`. */
  readonly access: AccessControl
}

export type GatewayFactory = (context: GatewayContext) => Gateway
