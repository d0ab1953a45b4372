import type { Connection, Host } from '../../base/host.ts'
import { SparseLog } from '../../base/sparse-log.ts'
import type { Turn } from '../../base/turn.ts'
import type { ConnectionBudget } from '../../transport/connection-budget.ts'
import { HeldConnection } from '../../transport/held-connection.ts'
import { PEER_LIMITS, type PeerParts } from '../../transport/peer-link.ts'
import { Pipe } from '../../transport/pipe.ts'
import type { LazyGateway } from '../../server/grpc/lazy-gateway.ts'

/** Longest time for which a connection waits for a leader. Its client then tries the next member. */
const HOLD_MS_MAX = 4000

/** The leader, if it is another member. */
export interface GrpcLeader {
  /** Whether it has sent something lately. */
  readonly isHeard: boolean
  /** False if its gRPC is disabled, or its release has none. */
  readonly hasGrpc: boolean
  /**
   * Opens a connection on which it serves a 5.x client.
   * @param done gets undefined if that fails
   */
  connectGrpc(client: Connection, done: (connection: Connection | undefined) => void): void
}

/** The gateway of one leadership. */
export type LeaderGateway = Pick<LazyGateway, 'abandon' | 'accept' | 'close' | 'connectionCount' | 'drain'>

interface Parts {
  readonly host: Pick<Host, 'clock' | 'log'>
  readonly turn: Turn
  readonly budget: ConnectionBudget
  /** Whether connections wait for a leader. They do not if there has been none for a while. */
  readonly isPatient: () => boolean
}

interface Held {
  readonly connection: HeldConnection
  readonly sinceMs: number
  /** Whether a connection to the leader is being opened for it. */
  isCalling: boolean
}

/**
 * The 5.x clients of a member of a Raft group. A connection belongs to one leadership: the leader serves it, and
 * any other member passes its bytes to the leader. Without a leader, new connections are not read, so that the
 * calls of their clients wait.
 */
export class MemberGrpc {
  readonly #parts: Parts
  readonly #peerParts: PeerParts
  /** Held connections. Like `#pipes`, they count in the budget. */
  readonly #held = new Set<Held>()
  readonly #pipes = new Map<Pipe, GrpcLeader>()
  #gateway: LeaderGateway | undefined
  #leader: 'self' | GrpcLeader | undefined
  #isClosed = false

  constructor(parts: Parts) {
    const { budget, host, turn } = parts
    this.#parts = parts
    const log = new SparseLog(host.log, host.clock)
    this.#peerParts = { clock: host.clock, turn, log, pool: budget.pool, limits: PEER_LIMITS, budget }
  }

  get connectionCount(): number {
    return this.#held.size + this.#pipes.size + (this.#gateway?.connectionCount ?? 0)
  }

  /** Whether no client of this leader is left. */
  get isDrained(): boolean {
    return (this.#gateway?.connectionCount ?? 0) === 0
  }

  /** Takes a connection of the gRPC port, which has not been started. */
  accept(connection: Connection): void {
    if (this.#isClosed) connection.destroy()
    else if (this.#leader === 'self' && this.#gateway) this.#gateway.accept(connection)
    else this.#hold(connection)
  }

  /** Takes a connection on which another member passes on a client. It is never passed on again. */
  acceptRelayed(connection: Connection): void {
    if (this.#leader === 'self' && this.#gateway)
      this.#gateway.accept(new HeldConnection(connection, this.#parts.host.clock))
    else connection.destroy()
  }

  /** Called when the broker of this member begins to lead. */
  leads(gateway: LeaderGateway): void {
    this.#gateway = gateway
  }

  /** Called at a hand-over. The clients of this leader get their responses, and connect again. */
  drain(): void {
    void this.#gateway?.drain()
  }

  /** Called before the broker of this member is closed. No call gets a response from it any more. */
  closes(): void {
    this.#gateway?.abandon()
    this.#gateway = undefined
  }

  /** Gives new connections to this leader from now on. */
  route(leader: 'self' | GrpcLeader | undefined): void {
    if (leader === this.#leader) return
    this.#leader = leader
    this.#endFormerPipes()
    this.#settleAll()
  }

  /** Called several times per second. */
  tick(): void {
    if (this.#leader === undefined) this.#endFormerPipes()
    this.#settleAll()
  }

  /** Closes all connections. Calls that this member serves itself get their responses first. */
  async close(): Promise<void> {
    this.#isClosed = true
    for (const held of this.#held) this.#drop(held)
    for (const pipe of this.#pipes.keys()) pipe.end()
    await this.#gateway?.close()
  }

  /** A leader that hands over still responds to the calls under way, and then closes its connections itself. */
  #endFormerPipes(): void {
    const present = this.#leader
    for (const [pipe, leader] of this.#pipes) if (present ? leader !== present : !leader.isHeard) pipe.end()
  }

  #hold(connection: Connection): void {
    const { clock, log } = this.#peerParts
    const reason = this.#parts.budget.admit(connection.remote.host)
    if (reason !== undefined) {
      log.warn({ peer: connection.remote, reason }, 'too many connections; rejected new ones')
      connection.destroy()
      return
    }
    const held = {
      connection: new HeldConnection(connection, clock),
      sinceMs: clock.monoMs(),
      isCalling: false,
    }
    this.#held.add(held)
    this.#settle(held)
  }

  #settleAll(): void {
    for (const held of this.#held) this.#settle(held)
  }

  #settle(held: Held): void {
    const { clock, log } = this.#peerParts
    const leader = this.#leader
    if (leader === 'self' && this.#gateway) {
      this.#forget(held)
      this.#gateway.accept(held.connection)
    } else if (held.connection.isClosed || clock.monoMs() - held.sinceMs >= HOLD_MS_MAX) this.#drop(held)
    else if (leader === undefined || leader === 'self') {
      if (!this.#parts.isPatient()) this.#drop(held)
    } else if (!leader.hasGrpc) {
      log.warn(
        {},
        'closed the connection of a 5.x client: the leader has no gRPC. Update it, or set its grpcServerMode',
      )
      this.#drop(held)
    } else if (!held.isCalling) this.#call(held, leader)
  }

  /** After a failure, the next tick tries again. */
  #call(held: Held, leader: GrpcLeader): void {
    held.isCalling = true
    leader.connectGrpc(held.connection, (upstream) => {
      held.isCalling = false
      if (upstream && leader === this.#leader && this.#held.delete(held)) this.#pipe(held, upstream, leader)
      else upstream?.destroy()
    })
  }

  #pipe({ connection }: Held, upstream: Connection, leader: GrpcLeader): void {
    const { budget } = this.#parts
    const onClosed = (): void => {
      this.#pipes.delete(pipe)
      budget.release(connection.remote.host)
    }
    const pipe = new Pipe({ ...this.#peerParts, id: budget.nextId(), connection, onClosed }, upstream)
    this.#pipes.set(pipe, leader)
  }

  #drop(held: Held): void {
    this.#forget(held)
    held.connection.destroy()
  }

  #forget(held: Held): void {
    this.#held.delete(held)
    this.#parts.budget.release(held.connection.remote.host)
  }
}
