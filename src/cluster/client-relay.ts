import type { Connection } from '../base/host.ts'
import type { ClientEnds } from '../replication/raft/links/reported-ports.ts'

/** A connection on which the leader of another group serves a client. */
export interface GroupLink {
  readonly connection: Connection
  /** Whether another broker leads that group now, or connections take another route to it. */
  readonly isOutdated: boolean
  /** Asks the leader to send its last responses, and to close. */
  drain(): void
  /** Must be called at the end. */
  release(): void
}

/** Carries the connections of clients between the leaders of a catalogue's groups (docs/decisions/0058). */
export interface ClientRelay {
  /** @throws MqError busy, which names the group */
  connect(group: string, client: ClientEnds): Promise<GroupLink>
  /** Turns the connection of another group into that of its client. Undefined for an unknown ticket. */
  redeem(
    ticket: string,
    connection: Connection,
  ): [client: Connection, protocol: string | undefined] | undefined
}
