import type { AccessControl } from '../../../../access/access-control.ts'
import type { CommitBarrier } from '../../../../access/commit-barrier.ts'
import type { Connection, Host } from '../../../../base/host.ts'
import type { Turn } from '../../../../base/turn.ts'
import type { RemoteLeader } from '../../../../cluster/client-ports.ts'
import type { RequestSink } from '../../../../remoting/remoting-connection.ts'
import type { ConnectionBudget } from '../../../../transport/connection-budget.ts'
import { ConnectionServer } from '../../../../transport/connection-server.ts'
import { Pipes } from '../../../contract/pipes.ts'
import type { LeaderWait, Router } from '../../../contract/service.ts'
import type { RequestTable } from '../requests.ts'
import { MemberConnection, type Routing } from './member-connection.ts'

/** The broker of a member, as its port sees it. */
export interface OwnBroker {
  readonly requests: RequestSink
  readonly access: AccessControl
  connectionClosed(connectionId: number): void
}

interface Parts {
  readonly host: Host
  readonly turn: Turn
  readonly budget: ConnectionBudget
}

/** The connections at the main port of a Raft member. They stay open while its broker starts again. */
export class MemberPort implements Router, Routing {
  readonly requests: RequestTable
  readonly server: ConnectionServer<MemberConnection>
  own: RequestSink | undefined
  leader: Routing['leader']
  readonly #group: LeaderWait
  /** The clients of other groups that cannot reach the leader. */
  readonly #pipes: Pipes<RemoteLeader>
  #broker: OwnBroker | undefined
  #isSettled = false
  #isClosing = false

  constructor({ budget, host, turn }: Parts, group: LeaderWait, requests: RequestTable) {
    this.requests = requests
    const { clock, log, net } = host
    this.#group = group
    this.#pipes = new Pipes({ budget, host, turn })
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
    return [...this.server.connections.values()].some(({ isWaitingForOwn }) => isWaitingForOwn)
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
      leader.connect({ local: client.local, remote: client.remote }, (upstream) => {
        if (upstream && leader === this.leader && !pipes.isClosed) {
          upstream.write(first)
          pipes.add(client, upstream, leader)
        } else {
          upstream?.destroy()
          pipes.closeSoon(client)
        }
      })
  }

  disconnect(): void {
    this.#pipes.endWhere(() => true)
    for (const connection of this.server.connections.values()) connection.destroy()
  }

  /** Closes all connections when the requests under way have their responses. */
  close(): Promise<void> {
    this.#isClosing = true
    void this.#pipes.close(() => false)
    return this.server.close()
  }

  opened(broker: OwnBroker): void {
    this.#broker = broker
    this.own = broker.requests
    this.server.watch()
  }

  /** Called when the broker of this member begins to lead. */
  leads(): void {
    for (const connection of this.server.connections.values()) connection.brokerChanged()
  }

  /**
   * Called before the broker of this member is closed. Clients that wait for it lose their connections, as in
   * a crash: nobody knows yet whether the group has their messages.
   */
  closes(): void {
    const { barrier } = this
    this.#broker = undefined
    this.own = undefined
    for (const connection of this.server.connections.values()) {
      if (barrier && connection.isWaitingForOwn) connection.destroy()
      connection.brokerChanged()
    }
  }

  /** Sends the requests of clients to this leader from now on. */
  route(leader: Routing['leader']): void {
    this.leader = leader
    this.#isSettled = false
    this.#pipes.endWhere((to) => (leader ? to !== leader : !to.isHeard))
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
