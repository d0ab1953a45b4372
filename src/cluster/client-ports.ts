import type { CommitBarrier } from '../access/commit-barrier.ts'
import type { Connection, Endpoint } from '../base/host.ts'
import type { Broker } from '../broker/broker.ts'
import type { ClientEnds, ReportedPorts } from '../replication/raft/links/reported-ports.ts'
import type { Cluster } from './cluster.ts'

/** The leader of a Raft group, if it is another member. */
export interface RemoteLeader {
  /** Whether it has sent something lately. */
  readonly isHeard: boolean
  /** Monotonic time at which it has begun to serve. */
  readonly sinceMs: number
  readonly ports: ReportedPorts
  /** Whether it drains the proxied connections of a member that stops. */
  readonly drainsProxied?: boolean
  /**
   * Opens a connection on which the leader serves a client.
   * @param done gets undefined if that fails
   * @param isWanted asked when the attempt has waited for others. It fails if the client has left
   */
  connect(
    client: ClientEnds,
    done: (connection: Connection | undefined) => void,
    isWanted?: () => boolean,
  ): void
}

/** Undefined while there is no leader. */
export type Leader = 'self' | RemoteLeader | undefined

/**
 * The client ports of all protocols, as a broker or a Raft member controls them. They outlast the brokers of a process.
 * The main port is the one that NameServers, tools and other brokers use too.
 */
export interface ClientPorts {
  /** Returns the number of the main port, which a store needs before it opens. All calls return the same. */
  reserve(): Promise<number>
  /**
   * Called when a broker has opened its store. The main port's gateway serves it from now on. Outside a Raft group,
   * so do the gateways of protocols with `atFollower: 'proxy'`.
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
  /** Ends the present role. Calls under way get their responses, and new connections wait. The main port continues. */
  drain(): void
  /** Whether the broker has responded to all calls after `drain`, other than long polls. */
  readonly isDrained: boolean
  /** Called before a broker closes without responding, as in a crash. New connections wait. */
  abort(): void
  /** Like `abort`, but the main port loses all its connections and keeps its broker. */
  disconnect(): void
  /** Drains, closes the main port and all proxied connections, and resolves when all calls have their responses. */
  stop(): Promise<void>

  /**
   * Called once by a Raft member, before any other method.
   * @param problem returns why there is no leader
   */
  joinGroup(problem: () => string): void
  /** Passes clients to this leader from now on. */
  route(leader: Leader): void
  readonly leader: Leader
  /** Whether clients wait for a leader. They do not if there has been none for a while. */
  readonly waitsForLeader: boolean
  /** Number of connections that a stopping member would pass on. */
  readonly relayedCount: number
  /** Takes a connection on which another member passes on a client. */
  acceptRelayed(connection: Connection, protocol: string | undefined): void
  /** The ports that this member reports to the others. Empty before the first `opened`. */
  readonly report: ReportedPorts
  /** Called at each tick of the Raft group. */
  tick(): void
}
