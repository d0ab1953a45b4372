import type { AccessControl } from '../../access/access-control.ts'
import type { Connection } from '../../base/host.ts'
import type { Turn } from '../../base/turn.ts'
import type { Broker } from '../../broker/broker.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import type { ConnectionBudget } from '../../transport/connection-budget.ts'

/**
 * Serves the clients of one protocol for one role of one broker. So its state never outlasts a leadership.
 * Only the gateway of the main port serves all roles of its broker.
 */
export interface Gateway {
  readonly connectionCount: number
  /** Why new connections must wait. */
  readonly holdReason?: string | undefined
  /** Serves a connection that has not been started. Never called after `drain` or `abort`. */
  accept(connection: Connection): void
  /** Called once per second, except at the main port. */
  tick?(): void
  /** Ends the long polls, and closes each connection when its calls have their responses. */
  drain(): Promise<void>
  /** Ends at once, also during `drain`. No call gets a response any more. */
  abort(): void
}

export interface GatewayContext {
  readonly broker: Broker
  readonly cluster: Cluster
  readonly turn: Turn
  /** Shared by all listeners of the process. */
  readonly budget: ConnectionBudget
  /** For the `Caller` of each client. */
  readonly access: AccessControl
}

export type GatewayFactory = (context: GatewayContext) => Gateway
