import type { Connection, Endpoint, Host } from '../../base/host.ts'
import type { Metric } from '../../base/metric.ts'
import type { Turn } from '../../base/turn.ts'
import type { Broker } from '../../broker/broker.ts'
import type { Leader } from '../../cluster/client-ports.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import type { ConnectionBudget } from '../../transport/connection-budget.ts'
import type { Gateway, GatewayFactory } from './gateway.ts'
import type { Management } from './management.ts'

/** The per-process state of a protocol. It outlives brokers and gateways, so it keeps the counters. */
export interface Service {
  /** Called before the ports open, even if the protocol is off. A failure aborts the server's start. */
  prepare?(): Promise<void>
  /** Loads the code of the gateway. Called only on demand if the port is off, and again after a failure. */
  load(): Promise<GatewayFactory>
  /** Called for each opened broker before it gets a gateway, even if the protocol is off. */
  opened?(broker: Broker, cluster: Cluster): void
  /** Rereads the files that the protocol's settings name. Called on SIGHUP. */
  reload?(): void
  /** Wraps each connection that arrives at the port, also one that is then piped to the leader. */
  wrap?(connection: Connection): Connection
  /** Returns the addresses that this Raft member reports to the other members. Default: those in `PortState`. */
  reportedAddresses?(broker: Broker): ReportedAddresses
  /** Returns fields of the broker's runtime information, which `ternmq doctor` reads. */
  facts?(): Readonly<Record<string, string>>
  readonly metrics?: readonly Metric<undefined>[]
  /** Creates the port's router. Called once at a Raft member, if the protocol has `atFollower: 'relay'`. */
  relay?(group: LeaderWait): Router
}

export interface ServiceContext<Settings> {
  readonly host: Host
  readonly turn: Turn
  readonly budget: ConnectionBudget
  /** The live settings: changes at run time appear in this object. */
  readonly settings: Settings
  readonly port: PortState
  readonly management: Management
}

/** The port of a protocol, as its service and the server see it. */
export interface PortState {
  /** The address on which the port listens. Undefined if the port is off. */
  readonly endpoint: Endpoint | undefined
  /** The address advertised to clients. Undefined if the port is off. */
  readonly advertised: Endpoint | undefined
  /** The address advertised inside the brokers' network (`NamedPort.isDirect`). Undefined without such a port. */
  readonly direct: Endpoint | undefined
  /** Numbers of the ports for the brokers' internal network, including those taken over from other brokers. */
  readonly directPorts: ReadonlySet<number>
  /** `advertised` as `host:port`, or empty. */
  readonly address: string
  /** Why a port that is open by default is off. */
  readonly offReason: string | undefined
  /** Whether the protocol is enabled. A Raft member whose port was in use still serves clients proxied by others. */
  readonly isServed: boolean
  /** The gateway of the broker's current role, if it has been created. */
  readonly gateway: Gateway | undefined
  /**
   * Creates a lazily loaded gateway without waiting for a client.
   * @param isAhead whether to preload the gateway's code even if the broker's current role needs none
   */
  ensureGateway(isAhead?: boolean): Promise<void>
}

export interface ReportedAddresses {
  readonly address: Endpoint | undefined
  /** The port's address in the Raft members' internal network, if clients get another address. */
  readonly direct?: Endpoint | undefined
}

/** Tells a Raft member's ports whether clients should wait for a leader. */
export interface LeaderWait {
  /** Whether clients should still wait for a leader, instead of being rejected. */
  readonly waitsForLeader: boolean
  /** Returns why there is no leader. */
  problem(): string
}

/** Accepts a port's connections, and passes them or their requests to the local gateway or the Raft leader. */
export interface Router {
  /** Number of connections that the router holds itself, rather than a gateway. */
  readonly connectionCount: number
  /** Whether the local broker still owes a response on one of the router's connections. Long polls do not count. */
  readonly awaitsResponses?: boolean
  /** @param isRelayed whether another Raft member has forwarded the connection */
  accept(connection: Connection, isRelayed: boolean): void
  /** Called when the local broker has become the leader, and its responses already wait for Raft commits. */
  becameLeader?(): void
  route(leader: Leader): void
  /** Retries waiting connections and requests. Called periodically, and when there is a new gateway. */
  tick(): void
  /** Closes the connections that the local broker serves. */
  disconnect?(): void
  close(): void | Promise<void>
}
