import type { Clock, Timer } from '../../../base/host.ts'
import { readsListedRoutes } from '../../../protocol/frame/group-state.ts'
import type { HeaderScan } from '../../../protocol/frame/header-scan.ts'
import { RequestCode } from '../../../protocol/frame/request-code.ts'
import type { RemotingConnection } from '../../../remoting/remoting-connection.ts'

/** Time between two checks while the NameServer is isolated, and while it is not. */
const CHECK_MS = 100
const WATCH_MS = 1000

/** Time for the first request of a broker or a tool. */
const SILENT_MS_MAX = 300

/**
 * Closes the connections of official clients while a NameServer is isolated: they change their NameServer only then.
 * The Java client connects to all of them every 3 s, so connections without a request are closed too.
 */
export class IsolatedNamesrv {
  readonly #clock: Clock
  readonly #isIsolated: () => boolean
  readonly #connections: () => Iterable<RemotingConnection>
  /** For each connection with a request: whether it belongs to a broker, a tool or TernMQ's client. */
  readonly #stays = new WeakMap<RemotingConnection, boolean>()
  #timer: Timer | undefined
  #isStopped = false

  constructor(clock: Clock, isIsolated: () => boolean, connections: () => Iterable<RemotingConnection>) {
    this.#clock = clock
    this.#isIsolated = isIsolated
    this.#connections = connections
  }

  /** Called for each request. */
  note(connection: RemotingConnection, header: HeaderScan): void {
    if (!this.#stays.get(connection))
      this.#stays.set(
        connection,
        header.code !== RequestCode.GET_ROUTEINFO_BY_TOPIC || readsListedRoutes(header),
      )
    // a NameServer becomes isolated only after heartbeats, and may get none then
    if (header.code === RequestCode.BROKER_HEARTBEAT && !this.#timer && !this.#isStopped) this.#check()
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  #check(): void {
    const isIsolated = this.#isIsolated()
    this.#timer = this.#clock.after(isIsolated ? CHECK_MS : WATCH_MS, () => this.#check())
    if (!isIsolated) return
    const nowMs = this.#clock.monoMs()
    for (const connection of this.#connections())
      if (!(this.#stays.get(connection) ?? nowMs - connection.lastActiveMs < SILENT_MS_MAX)) connection.end()
  }
}
