import type { Clock, Connection, Endpoint, Listener, Logger, Net, Timer } from '../base/host.ts'
import type { Turn } from '../base/turn.ts'
import { BufferPool } from './buffer-pool.ts'
import { ConnectionBudget } from './connection-budget.ts'
import {
  PEER_LIMITS,
  type PeerConnection,
  type PeerLimits,
  type PeerLink,
  type PeerParts,
} from './peer-connection.ts'

/** NettyServerConfig serverChannelMaxIdleTimeSeconds */
const IDLE_MS_MAX = 120_000

/** Maximum time between the first and the last byte of a request. */
const REQUEST_MS_MAX = 30_000

const SWEEP_INTERVAL_MS = 5000

/**
 * Maximum time that `close` waits for responses to requests in flight. A synchronous flush takes
 * milliseconds.
 */
const RESPONSES_MS_MAX = 3000

export interface ConnectionServerOptions<Served extends PeerConnection> {
  readonly clock: Clock
  readonly net: Net
  readonly log: Logger
  readonly turn: Turn
  /** Limits of each connection. */
  readonly limits?: PeerLimits | undefined
  /** A connection without traffic for this long is closed. Default: 120 s. */
  readonly idleMsMax?: number | undefined
  /** Shared by all servers of a process. It limits their connections and provides unique ids. */
  readonly budget?: ConnectionBudget | undefined
  /** Called once for each closed connection. */
  readonly onClosed?: ((connection: Served) => void) | undefined
  /** Creates the connection of a gateway for an accepted byte stream. */
  readonly serve: (link: PeerLink) => Served
}

/**
 * Accepts connections for one gateway on one or several ports, and closes those that are idle or
 * too slow. The gateway defines the protocol.
 */
export class ConnectionServer<Served extends PeerConnection> {
  /** Open connections by their id. */
  readonly connections = new Map<number, Served>()
  readonly #options: ConnectionServerOptions<Served>
  readonly #parts: PeerParts
  readonly #budget: ConnectionBudget
  readonly #listeners: Listener[] = []
  #sweepTimer: Timer | undefined
  #refusedCount = 0
  #refusalLoggedMs = Number.NEGATIVE_INFINITY

  constructor(options: ConnectionServerOptions<Served>) {
    this.#options = options
    const { clock, limits = PEER_LIMITS, log, turn } = options
    this.#parts = { clock, turn, log, pool: new BufferPool(), limits }
    this.#budget = options.budget ?? new ConnectionBudget(options.clock)
  }

  /**
   * Starts accepting connections.
   * @returns the address with the actual port
   * @throws MqError portTaken
   */
  async listen(at: Endpoint): Promise<Endpoint> {
    const listener = await this.#options.net.listen(at, (connection) => this.accept(connection), 'clients')
    this.#listeners.push(listener)
    this.#sweepTimer ??= this.#options.clock.after(SWEEP_INTERVAL_MS, this.#sweep)
    return listener.endpoint
  }

  /**
   * Stops accepting connections, waits a few seconds for responses to requests in flight, and
   * closes all connections.
   */
  async close(): Promise<void> {
    this.#sweepTimer?.cancel()
    await this.stopAccepting()
    const open = [...this.connections.values()]
    await new Promise<void>((resolve) => {
      const timer = this.#options.clock.after(RESPONSES_MS_MAX, resolve)
      void Promise.all(open.map((connection) => connection.finish())).then(() => {
        timer.cancel()
        resolve()
      })
    })
    for (const connection of open) connection.end()
  }

  async stopAccepting(): Promise<void> {
    await Promise.all(this.#listeners.splice(0).map((listener) => listener.close()))
  }

  /** Serves a connection. It may have arrived at another port. */
  accept(connection: Connection): void {
    const { host } = connection.remote
    const refusal = this.#budget.admit(host)
    if (refusal !== undefined) {
      this.#refused(connection.remote, refusal)
      connection.destroy()
      return
    }
    const id = this.#budget.nextId()
    const onClosed = (): void => {
      this.#budget.release(host)
      const closed = this.connections.get(id)
      this.connections.delete(id)
      if (closed) this.#options.onClosed?.(closed)
    }
    const served = this.#options.serve({ ...this.#parts, id, connection, onClosed })
    if (!served.isClosed) this.connections.set(id, served)
  }

  /** Logs rejected connections at most once per second, so that a flood does not fill the disk. */
  #refused(peer: Endpoint, reason: string): void {
    this.#refusedCount++
    const nowMs = this.#options.clock.monoMs()
    if (nowMs - this.#refusalLoggedMs < 1000) return
    this.#options.log.warn(
      { peer, reason, count: this.#refusedCount },
      'too many connections; rejected new ones',
    )
    this.#refusedCount = 0
    this.#refusalLoggedMs = nowMs
  }

  /** Closes connections that are idle or have an incomplete request for too long. */
  readonly #sweep = (): void => {
    const { clock, idleMsMax = IDLE_MS_MAX, log } = this.#options
    const nowMs = clock.monoMs()
    for (const connection of this.connections.values()) {
      const { lastActiveMs, requestBeganMs } = connection
      if (nowMs - lastActiveMs > idleMsMax || nowMs - (requestBeganMs ?? nowMs) > REQUEST_MS_MAX) {
        log.info(
          { peer: connection.address, idleMs: nowMs - lastActiveMs },
          'closed a connection that was idle or too slow',
        )
        connection.destroy()
      }
    }
    this.#sweepTimer = clock.after(SWEEP_INTERVAL_MS, this.#sweep)
  }
}
