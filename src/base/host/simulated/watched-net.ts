import type { Connection, ConnectionEvents, Endpoint, Listener, Net, NetSecurity } from '../../host.ts'

/**
 * A network that counts the data in transit between its users. A test waits until there is none
 * before it advances the time.
 */
export class WatchedNet implements Net {
  /** A counter that increases with every network event. */
  activity = 0
  /** Bytes written to other processes. */
  outsideBytes = 0
  /** Bytes in transit between users of this network. */
  inFlightBytes = 0
  pendingConnectCount = 0
  readonly #net: Net
  /** Open connections by local and remote address. */
  readonly #open = new Map<string, WatchedConnection>()

  constructor(net: Net) {
    this.#net = this.#watched(net)
  }

  listen(at: Endpoint, onConnection: (connection: Connection) => void, use?: 'clients'): Promise<Listener> {
    return this.#net.listen(at, onConnection, use)
  }

  connect(to: Endpoint, timeoutMs: number, signal?: AbortSignal): Promise<Connection> {
    return this.#net.connect(to, timeoutMs, signal)
  }

  /** Returns this network with TLS. Its traffic is counted here too, before encryption. */
  secured(security: NetSecurity): Net {
    return this.#net.secured(security)
  }

  /** The other end of a connection, if it also uses this network. */
  peerOf({ local, remote }: Connection): WatchedConnection | undefined {
    return this.#open.get(keyOf(remote, local))
  }

  forget({ local, remote }: Connection): void {
    this.activity++
    this.#open.delete(keyOf(local, remote))
  }

  #watched(net: Net): Net {
    return {
      listen: (at, onConnection, use) =>
        net.listen(at, (connection) => onConnection(this.#watch(connection)), use),
      connect: async (to, timeoutMs, signal) => {
        this.pendingConnectCount++
        try {
          return this.#watch(await net.connect(to, timeoutMs, signal))
        } finally {
          this.pendingConnectCount--
          this.activity++
        }
      },
      secured: (security) => this.#watched(net.secured(security)),
    }
  }

  #watch(connection: Connection): WatchedConnection {
    this.activity++
    const watched = new WatchedConnection(connection, this)
    this.#open.set(keyOf(connection.local, connection.remote), watched)
    return watched
  }
}

/** One end of a connection. Counts the data that passes through it. */
class WatchedConnection implements Connection {
  readonly remote: Endpoint
  readonly local: Endpoint
  readonly #connection: Connection
  readonly #net: WatchedNet
  /** Bytes that the other end has written and this end has not read. */
  #unreadBytes = 0

  constructor(connection: Connection, net: WatchedNet) {
    this.#connection = connection
    this.#net = net
    this.remote = connection.remote
    this.local = connection.local
  }

  get isVerified(): boolean {
    return this.#connection.isVerified ?? false
  }

  get bufferedBytes(): number {
    return this.#connection.bufferedBytes
  }

  start(events: ConnectionEvents): void {
    this.#connection.start({
      data: (chunk) => {
        this.#net.activity++
        this.#addUnreadBytes(-Math.min(chunk.length, this.#unreadBytes))
        events.data(chunk)
      },
      drained: () => events.drained(),
      closed: (error) => {
        this.#addUnreadBytes(-this.#unreadBytes)
        this.#net.forget(this)
        events.closed(error)
      },
    })
  }

  write(bytes: Buffer): boolean {
    this.#net.activity++
    const peer = this.#net.peerOf(this)
    if (peer) peer.#addUnreadBytes(bytes.length)
    else this.#net.outsideBytes += bytes.length
    return this.#connection.write(bytes)
  }

  pause(): void {
    this.#connection.pause()
  }

  resume(): void {
    this.#connection.resume()
  }

  end(): void {
    this.#net.activity++
    this.#connection.end()
  }

  destroy(): void {
    this.#net.activity++
    this.#connection.destroy()
  }

  #addUnreadBytes(bytes: number): void {
    this.#unreadBytes += bytes
    this.#net.inFlightBytes += bytes
  }
}

function keyOf(local: Endpoint, remote: Endpoint): string {
  return `${local.host}:${local.port} ${remote.host}:${remote.port}`
}
