import type { Connection, Host } from '../../../base/host.ts'
import type { Turn } from '../../../base/turn.ts'
import type { RequestSink } from '../../../remoting/remoting-connection.ts'
import type { ConnectionBudget } from '../../../transport/connection-budget.ts'
import { ConnectionServer } from '../../../transport/connection-server.ts'
import type { Gate } from './gated-connection.ts'
import { HOLD_MS_MAX, MemberConnection, type Routing } from './member-connection.ts'

/** The broker of a member, as its port sees it. */
export interface OwnBroker {
  readonly requests: RequestSink
  connectionClosed(connectionId: number): void
}

interface Parts {
  readonly host: Host
  readonly turn: Turn
  readonly budget: ConnectionBudget
  /** Returns why there is no leader. */
  readonly problem: () => string
}

/** The ports of a member of a Raft group for clients. They stay open while its broker starts again. */
export class MemberPort implements Routing {
  readonly server: ConnectionServer<MemberConnection>
  own: RequestSink | undefined
  leader: Routing['leader']
  gate: Gate | undefined
  readonly problem: () => string
  readonly #host: Host
  #broker: OwnBroker | undefined
  #leaderlessSinceMs: number
  #isSettled = false
  #isClosing = false

  constructor({ budget, host, problem, turn }: Parts) {
    const { clock, log, net } = host
    this.#host = host
    this.problem = problem
    this.#leaderlessSinceMs = clock.monoMs()
    this.server = new ConnectionServer({
      ...{ clock, net, log, turn, budget },
      serve: (link) => new MemberConnection(link, this),
      onClosed: ({ id }) => this.#broker?.connectionClosed(id),
    })
  }

  /** Later, clients are better off with another group at once. */
  get isPatient(): boolean {
    return this.#host.clock.monoMs() - this.#leaderlessSinceMs < 2 * HOLD_MS_MAX
  }

  /** Whether the broker of this member has responded to all requests, other than long polls. */
  get isIdle(): boolean {
    return [...this.server.connections.values()].every(({ isWaitingForOwn }) => !isWaitingForOwn)
  }

  /** Serves a client whose requests another member passes on. */
  accept(connection: Connection): void {
    if (this.#isClosing) connection.destroy()
    else this.server.accept(connection)
  }

  /** Closes all connections when the requests under way have their responses. */
  close(): Promise<void> {
    this.#isClosing = true
    return this.server.close()
  }

  opened(broker: OwnBroker): void {
    this.#broker = broker
    this.own = broker.requests
  }

  /** Called when the broker of this member begins to lead. */
  leads(gate: Gate): void {
    this.gate = gate
    for (const connection of this.server.connections.values()) connection.brokerChanged()
  }

  /**
   * Called before the broker of this member is closed. Clients that wait for it lose their connections, as in
   * a crash: nobody knows yet whether the group has their messages.
   */
  closes(): void {
    const { gate } = this
    this.#broker = undefined
    this.own = undefined
    this.gate = undefined
    for (const connection of this.server.connections.values()) {
      if (gate && connection.isWaitingForOwn) connection.destroy()
      connection.brokerChanged()
    }
    if (this.leader === 'self') this.route(undefined)
  }

  /** Sends the requests of clients to this leader from now on. */
  route(leader: Routing['leader']): void {
    if (leader === this.leader) return
    this.leader = leader
    this.#isSettled = false
    this.#leaderlessSinceMs = this.#host.clock.monoMs()
    for (const connection of this.server.connections.values()) connection.settle()
  }

  /** Called several times per second. */
  tick(): void {
    // a leader can have very many connections, and they stay settled
    if (this.leader === 'self' && this.#isSettled) return
    this.#isSettled = true
    for (const connection of this.server.connections.values()) {
      if (connection.isUnsettled) connection.settle()
      this.#isSettled &&= !connection.isUnsettled
    }
  }
}
