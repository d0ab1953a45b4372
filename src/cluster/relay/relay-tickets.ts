import { MqError } from '../../base/errors.ts'
import type { Connection, ConnectionEvents, Random } from '../../base/host.ts'
import type { Scope } from '../../base/scope.ts'
import { RelayedConnection } from '../../replication/raft/links/relayed-connection.ts'
import type { RelayedClient } from '../../replication/raft/links/reported-ports.ts'
import type { ClientRelay } from '../client-relay.ts'

const TICKET_TTL_MS = 10_000
const UNUSED_TICKETS_MAX = 20_000

interface Ticket {
  readonly client: RelayedClient
  isDrained: boolean
  drain?: () => void
}

/** One-time tickets for the client connections that other groups relay to this leader. */
export class RelayTickets {
  readonly #random: Random
  readonly #scope: Scope
  readonly #unusedTickets = new Map<string, Ticket>()
  readonly #redeemedTickets = new Map<string, Ticket>()

  constructor(random: Random, scope: Scope) {
    this.#random = random
    this.#scope = scope
  }

  issue(client: RelayedClient): string {
    if (this.#unusedTickets.size >= UNUSED_TICKETS_MAX)
      throw new MqError('busy', 'too many clients connect at once')
    const id = this.#random.bytes(16).toString('hex')
    this.#unusedTickets.set(id, { client, isDrained: false })
    this.#scope.after(TICKET_TTL_MS, () => this.#unusedTickets.delete(id))
    return id
  }

  readonly redeem: ClientRelay['redeem'] = (id, connection) => {
    const ticket = this.#unusedTickets.get(id)
    if (!ticket) return undefined
    this.#unusedTickets.delete(id)
    this.#redeemedTickets.set(id, ticket)
    return [
      new GroupConnection(connection, ticket, () => this.#redeemedTickets.delete(id)),
      ticket.client.protocol,
    ]
  }

  drain(id: string): void {
    this.#unusedTickets.delete(id)
    const ticket = this.#redeemedTickets.get(id)
    if (ticket) ticket.isDrained = true
    ticket?.drain?.()
  }
}

class GroupConnection extends RelayedConnection {
  readonly #ticket: Ticket
  readonly #onClosed: () => void

  constructor(inner: Connection, ticket: Ticket, onClosed: () => void) {
    super(inner, ticket.client)
    this.#ticket = ticket
    this.#onClosed = onClosed
  }

  override get isFromGroup(): boolean {
    return true
  }

  override onRelayStop(callback: () => void): void {
    this.#ticket.drain = callback
    if (this.#ticket.isDrained) callback()
  }

  override start(events: ConnectionEvents): void {
    super.start({
      data: (chunk) => events.data(chunk),
      drained: () => events.drained(),
      closed: (error) => {
        this.#onClosed()
        events.closed(error)
      },
    })
  }
}
