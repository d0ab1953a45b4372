import type { Connection, Host, TlsFacts } from '../../base/host.ts'
import { SparseLog } from '../../base/sparse-log.ts'
import type { Turn } from '../../base/turn.ts'
import { waitUntil } from '../../base/wait-until.ts'
import { WorkSlices } from '../../base/work-slices.ts'
import type { Leader, RemoteLeader } from '../../cluster/client-ports.ts'
import type { ConnectionBudget } from '../../transport/connection-budget.ts'
import { HeldConnection } from '../../transport/held-connection.ts'
import { PEER_LIMITS, type PeerParts } from '../../transport/peer-link.ts'
import { Pipe } from '../../transport/pipe.ts'
import type { GatewaySlot } from './gateway-slot.ts'
import type { Protocol } from './protocol.ts'
import type { LeaderWait, Router } from './service.ts'

/** After this time, a client is better off with another broker. */
const WAIT_MS_MAX = 4000

/** A little more than a gateway waits for its last responses. */
const DRAIN_MS_MAX = 3500

/** Thousands of closes in one turn would delay the heartbeats of Raft. */
const CLOSES_PER_TURN = 64

interface Parts {
  readonly host: Pick<Host, 'clock' | 'log'>
  readonly turn: Turn
  readonly budget: ConnectionBudget
  readonly protocol: Pick<Protocol, 'listener' | 'name' | 'title'>
  readonly slot: GatewaySlot
  /** Set if connections belong to the leader of a Raft group. */
  readonly group: Pick<LeaderWait, 'waitsForLeader'> | undefined
}

interface Held {
  readonly connection: HeldConnection
  readonly sinceMs: number
  /** Whether another member has passed it on. It is never passed on again. */
  readonly isRelayed: boolean
  /** Whether a gateway is being loaded for it, or a connection to the leader is being opened. */
  isPending: boolean
}

/**
 * Gives each connection to the gateway of the present role, or pipes it to the leader. While there is neither, new
 * connections are not read, so that the calls of their clients wait.
 */
export class ConnectionRouter implements Router {
  readonly #parts: Parts
  readonly #peerParts: PeerParts
  /** Like `#pipes`, they count in the budget. */
  readonly #held = new Set<Held>()
  readonly #pipes = new Map<Pipe, RemoteLeader>()
  /** These wait for their turn to be closed. */
  readonly #closing = new Set<Pipe | HeldConnection>()
  readonly #slices: WorkSlices
  #leader: Leader
  #isClosed = false

  constructor(parts: Parts) {
    const { budget, group, host, turn } = parts
    this.#parts = parts
    this.#slices = new WorkSlices(host.clock, CLOSES_PER_TURN)
    this.#leader = group ? undefined : 'self'
    const log = new SparseLog(host.log, host.clock)
    this.#peerParts = { clock: host.clock, turn, log, pool: budget.pool, limits: PEER_LIMITS, budget }
  }

  get connectionCount(): number {
    return this.#held.size + this.#pipes.size
  }

  accept(connection: Connection, isRelayed: boolean): void {
    const { host, slot } = this.#parts
    if (this.#isClosed) connection.destroy()
    else if (this.#leader !== 'self' || !slot.gateway) this.#hold(connection, isRelayed)
    // a relayed connection would deliver its first bytes during `start`
    else slot.accept(isRelayed ? new HeldConnection(connection, host.clock) : connection)
  }

  route(leader: Leader): void {
    if (!this.#parts.group) return
    this.#leader = leader
    this.#endFormerPipes()
    this.tick()
  }

  tick(): void {
    if (this.#leader === undefined) this.#endFormerPipes()
    for (const held of this.#held) this.#settle(held)
  }

  /** The leader closes the piped connections after their last responses, because this member has reported its stop. */
  async close(): Promise<void> {
    this.#isClosed = true
    for (const held of this.#held) this.#drop(held)
    const isDrained = (): boolean => ![...this.#pipes.values()].some((to) => to.drainsProxied && to.isHeard)
    if (!isDrained()) await waitUntil(this.#parts.host.clock, isDrained, DRAIN_MS_MAX)
    for (const pipe of this.#pipes.keys()) pipe.end()
  }

  /** A leader that hands over still responds to the calls under way, and then closes its connections itself. */
  #endFormerPipes(): void {
    const present = this.#leader
    for (const [pipe, leader] of this.#pipes)
      if (present ? leader !== present : !leader.isHeard) this.#closeSoon(pipe)
  }

  #closeSoon(item: Pipe | HeldConnection): void {
    const isIdle = this.#closing.size === 0
    this.#closing.add(item)
    if (isIdle) void this.#closeInSlices()
  }

  async #closeInSlices(): Promise<void> {
    for (const item of this.#closing) {
      if (!this.#isClosed && this.#slices.isDue()) await this.#slices.pause()
      if (item instanceof Pipe) item.end()
      else {
        this.#parts.budget.release(item.remote.host)
        item.destroy()
      }
      this.#closing.delete(item)
    }
  }

  #hold(given: Connection, isRelayed: boolean): void {
    const { clock, log } = this.#peerParts
    const reason = this.#parts.budget.admit(given.remote.host)
    if (reason !== undefined) {
      log.warn({ peer: given.remote, reason }, 'too many connections; rejected new ones')
      given.destroy()
      return
    }
    const connection = new HeldConnection(given, clock)
    const held = { connection, sinceMs: clock.monoMs(), isRelayed, isPending: false }
    this.#held.add(held)
    this.#settle(held)
  }

  #settle(held: Held): void {
    const { group, host, protocol, slot } = this.#parts
    const leader = this.#leader
    const isLate = host.clock.monoMs() - held.sinceMs >= (protocol.listener.waitMsMax ?? WAIT_MS_MAX)
    if (leader === 'self' && slot.hasRole) this.#serve(held)
    else if (held.connection.isClosed || held.isRelayed || isLate) this.#drop(held)
    else if (leader !== undefined && leader !== 'self') this.#proxy(held, leader)
    else if (group && !group.waitsForLeader) this.#drop(held)
  }

  #serve(held: Held): void {
    const { slot } = this.#parts
    if (slot.gateway) {
      this.#held.delete(held)
      this.#parts.budget.release(held.connection.remote.host)
      slot.accept(held.connection)
    } else if (!held.isPending) void this.#load(held)
  }

  async #load(held: Held): Promise<void> {
    const { slot } = this.#parts
    held.isPending = true
    await slot.demand()
    held.isPending = false
    if (!this.#held.has(held)) return
    if (slot.hasRole && !slot.gateway) this.#drop(held)
    else this.#settle(held)
  }

  /** After a failure, the next tick tries again. */
  #proxy(held: Held, leader: RemoteLeader): void {
    const { listener, name, title } = this.#parts.protocol
    if (!leader.ports[name]?.servesRelayed) {
      this.#peerParts.log.warn(
        {},
        `closed the connection of a client: the leader has no ${title}. Update it, or set its ${listener.modeSetting ?? listener.portSetting}`,
      )
      this.#drop(held)
    } else if (!held.isPending) {
      held.isPending = true
      if (!listener.readsTls) this.#connect(held, leader)
      else held.connection.whenTlsKnown(() => this.#connect(held, leader, held.connection.tls))
    }
  }

  #connect(held: Held, leader: RemoteLeader, tls?: TlsFacts): void {
    const { local, remote } = held.connection
    leader.connect(
      { local, remote, protocol: this.#parts.protocol.name, ...(tls && { tls }) },
      (upstream) => {
        held.isPending = false
        if (upstream && leader === this.#leader && this.#held.delete(held)) this.#pipe(held, upstream, leader)
        else upstream?.destroy()
      },
      () => this.#held.has(held),
    )
  }

  #pipe({ connection }: Held, upstream: Connection, leader: RemoteLeader): void {
    const { budget } = this.#parts
    const onClosed = (): void => {
      this.#pipes.delete(pipe)
      budget.release(connection.remote.host)
    }
    const pipe: Pipe = new Pipe(
      { id: budget.nextId(), connection, onClosed, ...this.#peerParts },
      upstream,
      () => this.#closeSoon(pipe),
    )
    this.#pipes.set(pipe, leader)
  }

  #drop(held: Held): void {
    this.#held.delete(held)
    this.#closeSoon(held.connection)
  }
}
