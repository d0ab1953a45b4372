import type { AccessControl } from '../../../../access/access-control.ts'
import type { CommitBarrier } from '../../../../access/commit-barrier.ts'
import type { Connection, Host } from '../../../../base/host.ts'
import type { Turn } from '../../../../base/turn.ts'
import type { RemoteLeader } from '../../../../cluster/client-ports.ts'
import type { RequestSink } from '../../../../remoting/remoting-connection.ts'
import type { ConnectionBudget } from '../../../../transport/connection-budget.ts'
import { ConnectionServer } from '../../../../transport/connection-server.ts'
import { ProxyPipes } from '../../../contract/pipes.ts'
import type { LeaderWait, Router } from '../../../contract/service.ts'
import type { RequestTable } from '../requests.ts'
import { MemberConnection, type Routing } from './member-connection.ts'

/** A Raft member's local broker, as its main port sees it. */
export interface LocalBroker {
  readonly requests: RequestSink
  readonly access: AccessControl
  connectionClosed(connectionId: number): void
}

interface MemberPortParts {
  readonly host: Host
  readonly turn: Turn
  readonly budget: ConnectionBudget
}

/** Manages the connections at a Raft member's main port. They stay open while the local broker restarts. */
export class MemberPort implements Router, Routing {
  readonly requests: RequestTable
  readonly server: ConnectionServer<MemberConnection>
  own: RequestSink | undefined
  leader: Routing['leader']
  readonly #group: LeaderWait
  /** Proxied connections of clients from other broker groups, which cannot reach the leader directly. */
  readonly #pipes: ProxyPipes<RemoteLeader>
  #broker: LocalBroker | undefined
  #isAllRouted = false
  #isClosing = false

  constructor({ budget, host, turn }: MemberPortParts, group: LeaderWait, requests: RequestTable) {
    this.requests = requests
    const { clock, log, net } = host
    this.#group = group
    this.#pipes = new ProxyPipes({ budget, host, turn })
    this.server = new ConnectionServer({
      ...{ clock, net, log, turn, budget },
      serve: (link) => new MemberConnection(link, this),
      onClosed: ({ id }) => this.#broker?.connectionClosed(id),
    })
  }

  get barrier(): CommitBarrier | undefined {
    return this.#broker?.access.barrier
  }

  get waitsForLeader(): boolean {
    return this.#group.waitsForLeader
  }

  get connectionCount(): number {
    return this.server.connections.size
  }

  get awaitsResponses(): boolean {
    return [...this.server.connections.values()].some(({ awaitsLocalBroker }) => awaitsLocalBroker)
  }

  problem(): string {
    return this.#group.problem()
  }

  accept(connection: Connection): void {
    if (this.#isClosing) connection.destroy()
    else this.server.accept(connection)
  }

  pipe(first: Buffer, client: Connection): void {
    const [leader, pipes] = [this.leader, this.#pipes]
    if (!pipes.admit(client)) return
    if (leader === undefined || leader === 'self') pipes.closeSoon(client)
    else
      leader.connect(
        { local: client.local, remote: client.remote, ...(client.tls && { tls: client.tls }) },
        (upstream) => {
          if (upstream && leader === this.leader && !pipes.isClosed) {
            upstream.write(first)
            pipes.add(client, upstream, leader)
          } else {
            upstream?.destroy()
            pipes.closeSoon(client)
          }
        },
      )
  }

  disconnect(): void {
    this.#pipes.endWhere(() => true)
    for (const connection of this.server.connections.values()) connection.destroy()
  }

  /** Closes all connections once the requests in flight have their responses. */
  close(): Promise<void> {
    this.#isClosing = true
    void this.#pipes.close(() => false)
    return this.server.close()
  }

  opened(broker: LocalBroker): void {
    this.#broker = broker
    this.own = broker.requests
    this.server.startIdleChecks()
  }

  /** Called when the local broker becomes the leader. */
  becameLeader(): void {
    for (const connection of this.server.connections.values()) connection.brokerChanged()
  }

  /**
   * Called before the local broker closes. Clients that await its responses are disconnected, as in a crash, because it
   * is unknown whether the Raft group has their messages.
   */
  brokerClosing(): void {
    const { barrier } = this
    this.#broker = undefined
    this.own = undefined
    for (const connection of this.server.connections.values()) {
      if (barrier && connection.awaitsLocalBroker) connection.destroy()
      connection.brokerChanged()
    }
  }

  /** Sends the requests of clients to this leader from now on. */
  route(leader: Routing['leader']): void {
    this.leader = leader
    this.#isAllRouted = false
    this.#pipes.endWhere((to) => (leader ? to !== leader : !to.isHeard))
    for (const connection of this.server.connections.values()) connection.routePending()
  }

  /** Called several times per second to route the requests that wait for a leader. */
  tick(): void {
    // Do not iterate over a leader's connections once all are routed, because there can be very many.
    if (this.leader === 'self' && this.#isAllRouted) return
    this.#isAllRouted = true
    for (const connection of this.server.connections.values()) {
      if (connection.needsRouting) connection.routePending()
      this.#isAllRouted &&= !connection.needsRouting
    }
  }
}
