import type { Connection } from '../base/host.ts'
import type { RelayedClient } from '../replication/raft/links/reported-ports.ts'

/** A connection on which the leader of another group serves a client. */
export interface GroupLink {
  readonly connection: Connection
  /** Whether that group has a new leader, or connections now take another route to it. */
  readonly isOutdated: boolean
  /** Asks the leader to send its last responses, and to close. */
  drain(): void
  /** Releases the link. Must be called when the connection ends. */
  release(): void
}

/** Relays client connections between the leaders of a catalogue's broker groups (docs/decisions/0058). */
export interface ClientRelay {
  /** Opens a relayed client connection to a group's leader. @throws MqError busy, which names the group */
  connect(group: string, client: RelayedClient): Promise<GroupLink>
  /** Turns another group's connection into that of the client named by a one-time ticket. Undefined if unknown. */
  redeem(
    ticket: string,
    connection: Connection,
  ): [client: Connection, protocol: string | undefined] | undefined
}
