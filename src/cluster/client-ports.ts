import type { CommitBarrier } from '../access/commit-barrier.ts'
import type { Connection, Endpoint } from '../base/host.ts'
import type { Broker } from '../broker/broker.ts'
import type { RelayedClient, ReportedPorts } from '../replication/raft/links/reported-ports.ts'
import type { Cluster } from './cluster.ts'

/** The leader of a Raft group, if it is another member. */
export interface RemoteLeader {
  /** Whether a message from the leader has arrived recently. */
  readonly isHeard: boolean
  /** Monotonic time at which the leader began to serve. */
  readonly sinceMs: number
  readonly ports: ReportedPorts
  /** Whether the leader gracefully closes the client connections that a stopping member proxies to it. */
  readonly drainsProxied?: boolean
  /**
   * Opens a connection on which the leader serves a proxied client.
   * @param done receives the connection, or undefined on failure
   * @param isWanted called after the attempt was queued. Returns false if the client has left
   */
  connect(
    client: RelayedClient,
    done: (connection: Connection | undefined) => void,
    isWanted?: () => boolean,
  ): void
}

/** The Raft leader as this member sees it. Undefined while there is no leader. */
export type Leader = 'self' | RemoteLeader | undefined

/**
 * Controls the client ports of all protocols for a broker or Raft member. The ports survive broker restarts within the
 * process. The main port is the one that NameServers, tools and other brokers also use.
 */
export interface ClientPorts {
  /** Reserves the main port and returns its number, which a store needs before it opens. It never changes. */
  reserve(): Promise<number>
  /**
   * Attaches a broker that has opened its store to the main port's gateway. Outside a Raft group, also to the gateways
   * of protocols with `atFollower: 'proxy'`.
   */
  opened(broker: Broker, cluster: Cluster): void
  /**
   * Opens the main port.
   * @throws MqError portTaken, badSetting
   */
  listen(): Promise<Endpoint>
  /**
   * Called when the role of the opened broker is settled, and again when a Raft member begins to lead.
   * @param barrier set at the leader of a Raft group
   */
  serve(barrier?: CommitBarrier): void
  /**
   * Stops serving in the current role. Running calls get responses, and new connections wait. The main port stays open.
   */
  drain(): void
  /** Whether the broker has responded to all calls after `drain`, other than long polls. */
  readonly isDrained: boolean
  /** Called before a broker closes without responding, as in a crash. New connections wait. */
  abort(): void
  /** Closes all connections of the main port without responding, as `abort` does, but keeps the broker attached. */
  disconnect(): void
  /** Drains, closes the main port and all proxied connections, and resolves when all calls have their responses. */
  stop(): Promise<void>

  /**
   * Called once by a Raft member, before any other method.
   * @param problem returns why there is no leader
   */
  joinGroup(problem: () => string): void
  /** Forwards clients to this leader from now on. */
  route(leader: Leader): void
  readonly leader: Leader
  /** Whether clients are kept waiting for a leader. False if there has been no leader for a while. */
  readonly waitsForLeader: boolean
  /** Number of client connections that a stopping member would relay to the leader. */
  readonly relayedCount: number
  /** Accepts a connection on which another member relays a client. */
  acceptRelayed(connection: Connection, protocol: string | undefined): void
  /** The client ports that this member reports to the other members. Empty until its store has first opened. */
  readonly report: ReportedPorts
  /** Called at each tick of the Raft group. */
  tick(): void
}
