import type { Connection, TlsFacts } from '../../base/host.ts'
import type { Leader, RemoteLeader } from '../../cluster/client-ports.ts'
import { HeldConnection } from '../../transport/held-connection.ts'
import type { GatewaySlot } from './gateway-slot.ts'
import { type PipeParts, Pipes } from './pipes.ts'
import type { Protocol } from './protocol.ts'
import type { LeaderWait, Router } from './service.ts'

/** After this time, a client is better off with another broker. */
const WAIT_MS_MAX = 4000

interface Parts extends PipeParts {
  readonly protocol: Pick<Protocol, 'listener' | 'name' | 'title'>
  readonly slot: GatewaySlot
  /** Set if connections belong to the leader of a Raft group. */
  readonly group: Pick<LeaderWait, 'waitsForLeader'> | undefined
}

interface Held {
  readonly connection: HeldConnection
  readonly sinceMs: number
  /** Whether another broker has passed it on. It is never passed on again. */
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
  /** Like `#pipes`, they count in the budget. */
  readonly #held = new Set<Held>()
  readonly #pipes: Pipes<RemoteLeader>
  #leader: Leader

  constructor(parts: Parts) {
    this.#parts = parts
    this.#pipes = new Pipes({ ...parts, resets: parts.protocol.listener.resetsUnserved })
    this.#leader = parts.group ? undefined : 'self'
  }

  get connectionCount(): number {
    return this.#held.size + this.#pipes.open.size
  }

  accept(connection: Connection, isRelayed: boolean): void {
    const { host, slot } = this.#parts
    if (this.#pipes.isClosed) connection.destroy()
    else if (this.#leader !== 'self' || !slot.gateway || slot.gateway.holdReason)
      this.#hold(connection, isRelayed)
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
    const closed = this.#pipes.close((to) => to.drainsProxied === true && to.isHeard)
    for (const held of this.#held) this.#drop(held)
    await closed
  }

  /** A leader that hands over still responds to the calls under way, and then closes its connections itself. */
  #endFormerPipes(): void {
    const present = this.#leader
    this.#pipes.endWhere((leader) => (present ? leader !== present : !leader.isHeard))
  }

  #hold(given: Connection, isRelayed: boolean): void {
    const { clock } = this.#parts.host
    if (!this.#pipes.admit(given)) return
    const connection = new HeldConnection(given, clock)
    const held = { connection, sinceMs: clock.monoMs(), isRelayed, isPending: false }
    this.#held.add(held)
    this.#settle(held)
  }

  #settle(held: Held): void {
    const { group, host, protocol, slot } = this.#parts
    const leader = this.#leader
    const isLate = host.clock.monoMs() - held.sinceMs >= (protocol.listener.waitMsMax ?? WAIT_MS_MAX)
    if (leader === 'self' && slot.hasRole && !slot.gateway?.holdReason) this.#serve(held)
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
      this.#pipes.log.warn(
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
        if (upstream && leader === this.#leader && this.#held.delete(held))
          this.#pipes.add(held.connection, upstream, leader)
        else upstream?.destroy()
      },
      () => this.#held.has(held),
    )
  }

  #drop(held: Held): void {
    this.#held.delete(held)
    this.#pipes.closeSoon(held.connection)
  }
}
