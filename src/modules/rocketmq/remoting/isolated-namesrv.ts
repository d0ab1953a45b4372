import type { Clock, Timer } from '../../../base/host.ts'
import { readsListedRoutes } from '../../../protocol/frame/group-state.ts'
import type { HeaderScan } from '../../../protocol/frame/header-scan.ts'
import { RequestCode } from '../../../protocol/frame/request-code.ts'
import type { RemotingConnection } from '../../../remoting/remoting-connection.ts'

/** Interval between checks while the NameServer is isolated, and while it is not. */
const ISOLATED_CHECK_MS = 100
const NORMAL_CHECK_MS = 1000

/** Time within which a broker or tool sends its first request on a new connection. */
const FIRST_REQUEST_MS_MAX = 300

/**
 * Closes official clients' connections while a NameServer is isolated, because only that makes them switch NameServers.
 * The Java client connects to all NameServers every 3 s, so connections without a request are closed too.
 */
export class IsolatedNamesrv {
  readonly #clock: Clock
  readonly #isIsolated: () => boolean
  readonly #connections: () => Iterable<RemotingConnection>
  /** For each connection with a request: whether it stays open, as that of a broker, tool or TernMQ client. */
  readonly #staysOpen = new WeakMap<RemotingConnection, boolean>()
  #timer: Timer | undefined
  #isStopped = false

  constructor(clock: Clock, isIsolated: () => boolean, connections: () => Iterable<RemotingConnection>) {
    this.#clock = clock
    this.#isIsolated = isIsolated
    this.#connections = connections
  }

  /** Classifies a connection by its request. Called for each request. */
  classifyConnection(connection: RemotingConnection, header: HeaderScan): void {
    if (!this.#staysOpen.get(connection))
      this.#staysOpen.set(
        connection,
        header.code !== RequestCode.GET_ROUTEINFO_BY_TOPIC || readsListedRoutes(header),
      )
    // Start the checks now: a NameServer can become isolated only after heartbeats, and may get none afterwards.
    if (header.code === RequestCode.BROKER_HEARTBEAT && !this.#timer && !this.#isStopped) this.#check()
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  #check(): void {
    const isIsolated = this.#isIsolated()
    this.#timer = this.#clock.after(isIsolated ? ISOLATED_CHECK_MS : NORMAL_CHECK_MS, () => this.#check())
    if (!isIsolated) return
    const nowMs = this.#clock.monoMs()
    for (const connection of this.#connections())
      if (!(this.#staysOpen.get(connection) ?? nowMs - connection.lastActiveMs < FIRST_REQUEST_MS_MAX))
        connection.end()
  }
}
