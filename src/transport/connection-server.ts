import type { Clock, Connection, Endpoint, Listener, Logger, Net, Timer } from '../base/host.ts'
import { RateLimitedLog } from '../base/rate-limited-log.ts'
import { StepRunner, type Steps } from '../base/steps.ts'
import type { Turn } from '../base/turn.ts'
import { CONNECTION_BYTES, ConnectionBudget } from './connection-budget.ts'
import type { PeerConnection } from './peer-connection.ts'
import { PEER_LIMITS, type PeerLimits, type PeerLink, type PeerParts } from './peer-link.ts'

/** The default idle timeout, as in RocketMQ's `NettyServerConfig.serverChannelMaxIdleTimeSeconds`. */
const IDLE_MS_MAX = 120_000

/** Maximum time between the first and the last byte of a request. */
export const REQUEST_MS_MAX = 30_000

const SWEEP_INTERVAL_MS = 5000

/** Maximum time that `close` waits for the responses to requests in flight, which usually take milliseconds. */
const DRAIN_MS_MAX = 3000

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
  /** Creates the gateway's connection object for an accepted byte stream. */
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
  readonly #sweeps: StepRunner
  readonly #finishing = new WeakMap<Served, Promise<void>>()
  #sweepTimer: Timer | undefined

  constructor(options: ConnectionServerOptions<Served>) {
    this.#options = options
    const { clock, limits = PEER_LIMITS, log, turn } = options
    const budget = options.budget ?? new ConnectionBudget(clock)
    this.#budget = budget
    this.#sweeps = new StepRunner(clock)
    this.#parts = { clock, turn, log: new RateLimitedLog(log, clock), pool: budget.pool, limits, budget }
  }

  /**
   * Starts accepting connections.
   * @returns the address with the actual port
   * @throws MqError portTaken
   */
  async listen(at: Endpoint): Promise<Endpoint> {
    const listener = await this.#options.net.listen(at, (connection) => this.accept(connection), 'clients')
    this.#listeners.push(listener)
    this.startIdleChecks()
    return listener.endpoint
  }

  /** Starts the periodic check that closes idle and slow connections. `listen` calls it too. */
  startIdleChecks(): void {
    this.#sweepTimer ??= this.#options.clock.after(SWEEP_INTERVAL_MS, this.#sweep)
  }

  /**
   * Stops accepting connections, waits a few seconds for responses to requests in flight, and
   * closes all connections.
   */
  async close(): Promise<void> {
    this.#sweepTimer?.cancel()
    await this.stopAccepting()
    await this.finishAll()
  }

  /** Gracefully closes the current connections, but keeps accepting new ones. */
  finishAll(): Promise<void> {
    return this.#finish([...this.connections.values()])
  }

  async #finish(open: readonly Served[]): Promise<void> {
    for (const each of open) if (!this.#finishing.has(each)) this.#finishing.set(each, each.finish())
    await new Promise<void>((resolve) => {
      const timer = this.#options.clock.after(DRAIN_MS_MAX, resolve)
      void Promise.all(open.map((connection) => this.#finishing.get(connection))).then(() => {
        timer.cancel()
        resolve()
      })
    })
    for (const connection of open) connection.end()
  }

  async stopAccepting(): Promise<void> {
    await Promise.all(this.#listeners.splice(0).map((listener) => listener.close()))
  }

  /** Serves a connection, which may have been accepted on another port. */
  accept(connection: Connection): void {
    const { host } = connection.remote
    const refusal = this.#budget.admit(host, this.connections.size)
    if (refusal !== undefined) {
      this.#parts.log.warn(
        { peer: connection.remote, reason: refusal },
        'too many connections; rejected new ones',
      )
      connection.destroy()
      return
    }
    const id = this.#budget.nextId()
    const { heap } = this.#budget.memory
    const bytes = CONNECTION_BYTES[connection.tls ? 'tls' : 'plain']
    heap.count('connections', bytes)
    const onClosed = (): void => {
      heap.count('connections', -bytes)
      this.#budget.release(host)
      const closed = this.connections.get(id)
      this.connections.delete(id)
      if (this.connections.size === 0) this.#budget.served.delete(this.connections)
      if (closed) this.#budget.time.run(() => this.#options.onClosed?.(closed))
    }
    const { budget, clock, limits, log, pool, turn } = this.#parts
    const served = this.#options.serve({ budget, clock, limits, log, pool, turn, id, connection, onClosed })
    if (!served.isClosed) {
      this.connections.set(id, served)
      this.#budget.served.add(this.connections)
    }
    connection.onRelayStop?.(() => void this.#finish([served]))
  }

  readonly #sweep = (): void => {
    const { clock, log } = this.#options
    this.#sweeps.begin(this.#closeIdle(), (error) =>
      log.error({ err: error }, 'could not close idle connections; retrying'),
    )
    this.#sweepTimer = clock.after(SWEEP_INTERVAL_MS, this.#sweep)
  };

  /** Closes connections that are idle or have an incomplete request for too long. */
  *#closeIdle(): Steps {
    const { clock, idleMsMax = IDLE_MS_MAX } = this.#options
    const { log } = this.#parts
    const nowMs = clock.monoMs()
    for (const connection of this.connections.values()) {
      if (connection.endLateRequests(nowMs)) yield
      const { lastActiveMs, requestBeganMs } = connection
      if (nowMs - lastActiveMs > idleMsMax || nowMs - (requestBeganMs ?? nowMs) > REQUEST_MS_MAX) {
        log.info(
          { peer: connection.address, idleMs: nowMs - lastActiveMs },
          'closed a connection that was idle or too slow',
        )
        connection.destroy()
        yield
      }
    }
  }
}
