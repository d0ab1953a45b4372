import type { Connection, TlsFacts } from '../../base/host.ts'
import type { Leader, RemoteLeader } from '../../cluster/client-ports.ts'
import { HeldConnection } from '../../transport/held-connection.ts'
import type { GatewaySlot } from './gateway-slot.ts'
import { type PipeParts, ProxyPipes } from './pipes.ts'
import type { Protocol } from './protocol.ts'
import type { LeaderWait, Router } from './service.ts'

/** Default wait for a gateway or leader. The connection is then closed, so the client can try another broker. */
const WAIT_MS_MAX = 4000

interface ConnectionRouterParts extends PipeParts {
  readonly protocol: Pick<Protocol, 'listener' | 'name' | 'title'>
  readonly slot: GatewaySlot
  /** The Raft group, if this port's connections are served by its leader. */
  readonly group: Pick<LeaderWait, 'waitsForLeader'> | undefined
}

interface WaitingConnection {
  readonly connection: HeldConnection
  readonly sinceMs: number
  /** Whether another broker forwarded this connection. A connection is forwarded at most once. */
  readonly isRelayed: boolean
  /** Whether the connection waits for a gateway to load, or for a link to the leader to open. */
  isPending: boolean
}

/**
 * Passes each connection to the gateway of the broker's current role, or proxies it to the Raft leader. While neither
 * exists, new connections are not read, so their clients wait.
 */
export class ConnectionRouter implements Router {
  readonly #parts: ConnectionRouterParts
  /** Connections that wait for a gateway or leader. They count against the connection budget. */
  readonly #waiting = new Set<WaitingConnection>()
  readonly #pipes: ProxyPipes<RemoteLeader>
  #leader: Leader

  constructor(parts: ConnectionRouterParts) {
    this.#parts = parts
    this.#pipes = new ProxyPipes({ ...parts, resets: parts.protocol.listener.resetsUnserved })
    this.#leader = parts.group ? undefined : 'self'
  }

  get connectionCount(): number {
    return this.#waiting.size + this.#pipes.open.size
  }

  accept(connection: Connection, isRelayed: boolean): void {
    const { host, slot } = this.#parts
    if (this.#pipes.isClosed) connection.destroy()
    else if (this.#leader !== 'self' || !slot.gateway || slot.gateway.holdReason)
      this.#addWaiting(connection, isRelayed)
    // Wrap a relayed connection, so that its first bytes do not arrive while the gateway is still calling `start`.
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
    for (const held of this.#waiting) this.#tryRoute(held)
  }

  /** Closes all connections. The Raft leader closes the proxied ones itself, after their last responses. */
  async close(): Promise<void> {
    const closed = this.#pipes.close((to) => to.drainsProxied === true && to.isHeard)
    for (const held of this.#waiting) this.#drop(held)
    await closed
  }

  /** Closes pipes to former leaders. During a handover, the old leader first finishes its calls and closes them. */
  #endFormerPipes(): void {
    const present = this.#leader
    this.#pipes.endWhere((leader) => (present ? leader !== present : !leader.isHeard))
  }

  #addWaiting(given: Connection, isRelayed: boolean): void {
    const { clock } = this.#parts.host
    if (!this.#pipes.admit(given)) return
    const connection = new HeldConnection(given, clock)
    const held = { connection, sinceMs: clock.monoMs(), isRelayed, isPending: false }
    this.#waiting.add(held)
    this.#tryRoute(held)
  }

  #tryRoute(held: WaitingConnection): void {
    const { group, host, protocol, slot } = this.#parts
    const leader = this.#leader
    const isLate = host.clock.monoMs() - held.sinceMs >= (protocol.listener.waitMsMax ?? WAIT_MS_MAX)
    if (leader === 'self' && slot.hasRole && !slot.gateway?.holdReason) this.#passToGateway(held)
    else if (held.connection.isClosed || held.isRelayed || isLate) this.#drop(held)
    else if (leader !== undefined && leader !== 'self') this.#proxy(held, leader)
    else if (group && !group.waitsForLeader) this.#drop(held)
  }

  #passToGateway(held: WaitingConnection): void {
    const { slot } = this.#parts
    if (slot.gateway) {
      this.#waiting.delete(held)
      this.#parts.budget.release(held.connection.remote.host)
      slot.accept(held.connection)
    } else if (!held.isPending) void this.#loadGateway(held)
  }

  async #loadGateway(held: WaitingConnection): Promise<void> {
    const { slot } = this.#parts
    held.isPending = true
    await slot.ensureGateway()
    held.isPending = false
    if (!this.#waiting.has(held)) return
    if (slot.hasRole && !slot.gateway) this.#drop(held)
    else this.#tryRoute(held)
  }

  /** Proxies a waiting connection to the leader. If connecting fails, the next tick retries. */
  #proxy(held: WaitingConnection, leader: RemoteLeader): void {
    const { listener, name, title } = this.#parts.protocol
    if (!leader.ports[name]?.servesRelayed) {
      this.#pipes.log.warn(
        {},
        `closed the connection of a client: the leader has no ${title}. Update it, or set its ${listener.modeSetting ?? listener.portSetting}`,
      )
      this.#drop(held)
    } else if (!held.isPending) {
      held.isPending = true
      if (!listener.readsTls) this.#connectToLeader(held, leader)
      else held.connection.whenTlsKnown(() => this.#connectToLeader(held, leader, held.connection.tls))
    }
  }

  #connectToLeader(held: WaitingConnection, leader: RemoteLeader, tls?: TlsFacts): void {
    const { local, remote } = held.connection
    leader.connect(
      { local, remote, protocol: this.#parts.protocol.name, ...(tls && { tls }) },
      (upstream) => {
        held.isPending = false
        if (upstream && leader === this.#leader && this.#waiting.delete(held))
          this.#pipes.add(held.connection, upstream, leader)
        else upstream?.destroy()
      },
      () => this.#waiting.has(held),
    )
  }

  #drop(held: WaitingConnection): void {
    this.#waiting.delete(held)
    this.#pipes.closeSoon(held.connection)
  }
}
