import type { Connection, Endpoint, Host } from '../../base/host.ts'
import type { Metric } from '../../base/metric.ts'
import type { Turn } from '../../base/turn.ts'
import type { Broker } from '../../broker/broker.ts'
import type { Leader } from '../../cluster/client-ports.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import type { ConnectionBudget } from '../../transport/connection-budget.ts'
import type { Gateway, GatewayFactory } from './gateway.ts'
import type { Management } from './management.ts'

/** A protocol in one process. It outlasts brokers and gateways, so it keeps the counters. */
export interface Service {
  /** Called before the ports open, also if the protocol is off. A failure ends the start. */
  prepare?(): Promise<void>
  /** Loads the code of the gateway. Called only on demand if the port is off, and again after a failure. */
  load(): Promise<GatewayFactory>
  /** Called for each broker before it gets a gateway, also if the protocol is off. */
  opened?(broker: Broker, cluster: Cluster): void
  /** Called at SIGHUP, to read the files of its settings again. */
  reload?(): void
  /** Wraps each connection that arrives at the port, also one that is then piped to the leader. */
  wrap?(connection: Connection): Connection
  /** Returns the addresses that a Raft member reports to the others. Default: those of `PortState`. */
  listed?(broker: Broker): ListedPort
  /** Returns fields of the broker's runtime information, which `ternmq doctor` reads. */
  facts?(): Readonly<Record<string, string>>
  readonly metrics?: readonly Metric<undefined>[]
  /** Called once at a Raft member, if the protocol has `atFollower: 'relay'`. */
  relay?(group: LeaderWait): Router
}

export interface ServiceContext<Settings> {
  readonly host: Host
  readonly turn: Turn
  readonly budget: ConnectionBudget
  /** A change at run time appears in this object. */
  readonly settings: Settings
  readonly port: PortState
  readonly management: Management
}

/** The port of a protocol, as its service and the server see it. */
export interface PortState {
  /** Where it listens. Undefined if it is off. */
  readonly endpoint: Endpoint | undefined
  /** The address that clients get. Undefined if it is off. */
  readonly advertised: Endpoint | undefined
  /** The address that clients of its direct port get (`NamedPort.isDirect`). Undefined without such a port. */
  readonly direct: Endpoint | undefined
  /** The numbers of its direct port, and of those that it has taken over from other brokers. */
  readonly directPorts: ReadonlySet<number>
  /** `advertised` as `host:port`, or empty. */
  readonly address: string
  /** Why a port that is open by default is off. */
  readonly offReason: string | undefined
  /** Whether brokers get gateways. A Raft member whose port was taken still serves the clients of the others. */
  readonly isServed: boolean
  /** The gateway of the present role, if it has been created. */
  readonly gateway: Gateway | undefined
  /**
   * Creates a lazy gateway without a client, if the present role has one.
   * @param isAhead whether to load its code for the next role otherwise
   */
  demand(isAhead?: boolean): Promise<void>
}

export interface ListedPort {
  readonly address: Endpoint | undefined
  /** The same port in the network of the members, if clients get another address. */
  readonly direct?: Endpoint | undefined
}

/** A Raft group, as the ports of a member see it. */
export interface LeaderWait {
  /** Whether clients wait for a leader. */
  readonly waitsForLeader: boolean
  /** Returns why there is no leader. */
  problem(): string
}

/** Takes the connections of a port, and passes them or their requests to the gateway or the leader. */
export interface Router {
  /** Number of connections that no gateway has. */
  readonly connectionCount: number
  /** Whether the own broker owes one of them a response, other than to a long poll. */
  readonly awaitsResponses?: boolean
  /** @param isRelayed whether another member has passed it on */
  accept(connection: Connection, isRelayed: boolean): void
  /** Called when the own broker begins to lead, and the gateway's `AccessControl` has its barrier. */
  leads?(): void
  route(leader: Leader): void
  /** Moves on what waits. Called periodically, and when there is a new gateway. */
  tick(): void
  /** Closes the connections that the own broker responds to. */
  disconnect?(): void
  close(): void | Promise<void>
}
