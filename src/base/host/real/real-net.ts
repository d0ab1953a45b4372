import { X509Certificate } from 'node:crypto'
import { ADDRCONFIG } from 'node:dns'
import {
  type AddressInfo,
  createServer,
  isIP,
  connect as openSocket,
  type Server,
  type Socket,
} from 'node:net'
import {
  type ConnectionOptions,
  checkServerIdentity,
  connect as openTlsSocket,
  type PeerCertificate,
  TLSSocket,
} from 'node:tls'
import { errnoOf, MqError, messageOf } from '../../errors.ts'
import type {
  ClientTls,
  Connection,
  Endpoint,
  Listener,
  Logger,
  Net,
  NetSecurity,
  Siblings,
} from '../../host.ts'
import { RateLimitedLog } from '../../rate-limited-log.ts'
import { connectAbortedError } from '../connect-aborted.ts'
import { firstConnected } from './address-race.ts'
import { collectBetweenAccepts } from './garbage.ts'
import { checkPortIsFree, portTaken } from './port-probe.ts'
import { ProxyAcceptor } from './proxy-acceptor.ts'
import { RealClock } from './real-clock.ts'
import { RealConnection } from './real-connection.ts'
import { realLookup } from './real-lookup.ts'
import { SharedBufferReads } from './shared-buffer-reads.ts'
import { siblingTokenFor } from './sibling-token.ts'
import { endsOf, plainAddress, type SocketEnds } from './socket-ends.ts'
import { TlsAcceptor } from './tls-acceptor.ts'
import { certificatesOf, secureContextOf, TLS_VERSION_MIN } from './tls-credentials.ts'

/**
 * Time without traffic after which the kernel checks that the other machine is still there. That also
 * keeps the connection in the tables of firewalls.
 */
const KEEP_ALIVE_MS = 30_000

/** Listen backlog, large because all clients connect at once after a restart. `net.core.somaxconn` caps it. */
const BACKLOG = 65_535

/** The network of the machine, accessed with `node:net` and `node:tls`. */
export class RealNet implements Net {
  readonly #log: Logger
  readonly #acceptLog: Logger
  readonly #acceptor: TlsAcceptor | undefined
  readonly #clientTls: ClientTls | undefined
  readonly #siblings: Siblings | undefined
  readonly #isProxy: NetSecurity['isProxy']
  readonly #platform: string
  /** Open outgoing sockets. Tracked only if the listeners use TLS, to recognize this process's own connections. */
  readonly #outgoing = new Set<Socket>()

  /**
   * `log` receives errors of connections that could not be accepted.
   * @param platform the operating system, as in `process.platform`
   * @throws MqError badSetting if the credentials cannot be used
   */
  constructor(
    log: Logger,
    { server, client, isProxy, siblings }: NetSecurity = {},
    platform: string = process.platform,
  ) {
    this.#log = log
    this.#acceptLog = new RateLimitedLog(log, new RealClock())
    this.#platform = platform
    this.#acceptor = server && new TlsAcceptor(server, this.#acceptLog)
    this.#clientTls = client
    this.#siblings = siblings ?? server?.siblings
    this.#isProxy = isProxy
    if (client) secureContextOf(client.credentials)
  }

  secured(security: NetSecurity): Net {
    return new RealNet(this.#log, security, this.#platform)
  }

  async listen(
    at: Endpoint,
    onConnection: (connection: Connection) => void,
    use?: 'clients',
  ): Promise<Listener> {
    await checkPortIsFree(at, this.#platform)
    const proxies = new ProxyAcceptor(this.#acceptLog, (socket, ends) =>
      onConnection(this.#acceptWithTlsDetection(socket, ends) ?? new RealConnection(socket, undefined, ends)),
    )
    return new Promise((resolve, reject) => {
      const server = createServer({ allowHalfOpen: false, noDelay: true, pauseOnConnect: true }, (socket) => {
        collectBetweenAccepts()
        socket.setKeepAlive(true, KEEP_ALIVE_MS)
        const isProxy = use === 'clients' ? this.#isProxy : undefined
        // a health check that has ended with a reset has no address any more
        if (isProxy && socket.remoteAddress === undefined) socket.destroy()
        else if (isProxy?.(plainAddress(socket.remoteAddress))) proxies.accept(socket)
        else onConnection(this.#acceptDirect(socket))
      })
      const onFailure = (error: Error): void => {
        reject(errnoOf(error) === 'EADDRINUSE' ? portTaken(at, error) : error)
      }
      server.once('error', onFailure)
      server.listen({ host: at.host, port: at.port, backlog: BACKLOG }, () => {
        server.off('error', onFailure)
        server.on('error', (error) =>
          this.#acceptLog.warn({ err: error, port: at.port }, 'could not accept a connection'),
        )
        resolve(new RealListener(server, at.host, proxies))
      })
    })
  }

  connect(to: Endpoint, timeoutMs: number, signal?: AbortSignal): Promise<Connection> {
    return new Promise((resolve, reject) => {
      const place = `${to.host}:${to.port}`
      const ended = new AbortController()
      const settled = (): void => {
        clearTimeout(timeout)
        signal?.removeEventListener('abort', onAbort)
      }
      const give = (error: MqError): void => {
        settled()
        ended.abort()
        reject(error)
      }
      const onAbort = (): void => give(connectAbortedError(place))
      const timeout = setTimeout(
        () => give(new MqError('timeout', `could not connect to ${place} within ${timeoutMs} ms`)),
        timeoutMs,
      )
      signal?.addEventListener('abort', onAbort)
      this.#connectToAny(to, ended.signal).then(
        (connection) => {
          settled()
          if (ended.signal.aborted) connection.destroy()
          else resolve(connection)
        },
        (error: unknown) => {
          const cause = mostUsefulError(error)
          const reason = errnoOf(cause) ?? messageOf(cause)
          give(new MqError('connectionLost', `could not connect to ${place}: ${reason}`, { cause }))
        },
      )
    })
  }

  async #connectToAny(to: Endpoint, ended: AbortSignal): Promise<Connection> {
    // as in `net.connect`: only families of addresses that this machine has
    const hints = this.#platform === 'win32' ? 0 : ADDRCONFIG
    const addresses = isIP(to.host) === 0 ? await realLookup(to.host, hints) : [to.host]
    return firstConnected(addresses, (address, lost) => this.#connectTo(to, address, [ended, lost]))
  }

  /** @param ends signals, any of which aborts the attempt */
  #connectTo(to: Endpoint, address: string, ends: readonly AbortSignal[]): Promise<Connection> {
    return new Promise((resolve, reject) => {
      for (const end of ends) end.throwIfAborted()
      const tls = this.#clientTls
      const reads = tls ? undefined : new SharedBufferReads()
      const socket = tls
        ? openSecureSocket(to, address, tls)
        : openSocket({ ...socketOptions(address, to.port), ...(reads && { onread: reads.onread }) })
      socket.pause() // otherwise Node.js would read before `start`
      const settled = (): void => {
        for (const end of ends) end.removeEventListener('abort', onFailure)
      }
      const onFailure = (error: unknown): void => {
        settled()
        socket.destroy()
        reject(error)
      }
      for (const end of ends) end.addEventListener('abort', onFailure)
      socket.once('error', onFailure)
      socket.once(tls ? 'secureConnect' : 'connect', () => {
        settled()
        socket.setKeepAlive(true, KEEP_ALIVE_MS)
        if (this.#acceptor) this.#outgoing.add(socket.once('close', () => this.#outgoing.delete(socket)))
        const connection = new RealConnection(
          socket,
          // Test `tls` first, because the first use of `TLSSocket` loads node:tls.
          tls && socket instanceof TLSSocket ? SharedBufferReads.ofSecured(socket) : reads,
        )
        socket.off('error', onFailure)
        const pass = this.#siblings && !tls ? siblingTokenFor(this.#siblings, connection) : undefined
        if (pass) socket.write(pass)
        resolve(connection)
      })
    })
  }

  /** Wraps a newly accepted, unread socket that does not come from a load balancer. */
  #acceptDirect(accepted: Socket): Connection {
    const reads = new SharedBufferReads()
    const socket = reads.takeOver(accepted)
    const ends = endsOf(socket)
    return this.#acceptWithTlsDetection(socket, ends, reads) ?? new RealConnection(socket, reads, ends)
  }

  /** Wraps an accepted socket so that its first byte selects TLS or plain. Undefined if TLS is off. */
  #acceptWithTlsDetection(
    accepted: Socket,
    ends: SocketEnds,
    reads?: SharedBufferReads,
  ): Connection | undefined {
    return this.#acceptor?.accept(accepted, ends, () => this.#isOwn(accepted), reads)
  }

  /** Whether this process opened the accepted connection itself, as a broker does to its own NameServer. */
  #isOwn(accepted: Socket): boolean {
    const isSame = (one?: string, other?: string): boolean =>
      one !== undefined && one.replace('::ffff:', '') === other?.replace('::ffff:', '')
    return [...this.#outgoing].some(
      (each) =>
        each.localPort === accepted.remotePort &&
        each.remotePort === accepted.localPort &&
        isSame(each.localAddress, accepted.remoteAddress) &&
        isSame(each.remoteAddress, accepted.localAddress),
    )
  }
}

/** Picks the most useful error of several addresses: one from a reached server, such as a wrong certificate. */
function mostUsefulError(error: unknown): unknown {
  if (!(error instanceof AggregateError)) return error
  const isUnreached = (each: unknown): boolean =>
    each instanceof Error && 'syscall' in each && each.syscall === 'connect'
  return error.errors.find((each) => !isUnreached(each)) ?? error.errors[0]
}

function socketOptions(host: string, port: number) {
  return { host, port, allowHalfOpen: false, noDelay: true }
}

/** Begins to connect with TLS. The server must be the expected one, or this process. */
function openSecureSocket(to: Endpoint, address: string, tls: ClientTls): TLSSocket {
  const socket: TLSSocket = openTlsSocket({
    ...socketOptions(address, to.port),
    ...tlsOptions(to, tls),
    // Node.js calls this host name check only if a trusted authority has signed the certificate.
    checkServerIdentity: (name, certificate) => {
      let revoked: Error | undefined
      const forget = tls.credentials.revocations?.watch(certificatesOf(certificate), 'server', (reason) => {
        revoked = new Error(reason)
        socket.destroy(revoked)
      })
      if (forget) socket.once('close', forget)
      const isHere = isOwnCertificate(certificate, tls) && socket.remoteAddress === socket.localAddress
      return revoked ?? (isHere ? undefined : checkServerIdentity(name, certificate))
    },
  })
  return socket
}

/** Whether a server presents the certificate of this process. */
function isOwnCertificate({ raw }: PeerCertificate, { ownCertificate }: ClientTls): boolean {
  return ownCertificate !== undefined && new X509Certificate(ownCertificate).raw.equals(raw)
}

function tlsOptions(to: Endpoint, { credentials, verifiesServer, serverName }: ClientTls): ConnectionOptions {
  return {
    minVersion: TLS_VERSION_MIN,
    secureContext: secureContextOf(credentials),
    rejectUnauthorized: verifiesServer,
    // a host name is sent to the server and compared with the certificate; an IP address is only
    // compared
    ...(serverName !== undefined && { servername: serverName }),
    ...(serverName === undefined && isIP(to.host) === 0 && { servername: to.host }),
  }
}

class RealListener implements Listener {
  readonly endpoint: Endpoint
  readonly #server: Server
  readonly #proxies: ProxyAcceptor

  constructor(server: Server, host: string, proxies: ProxyAcceptor) {
    this.#proxies = proxies
    this.#server = server
    this.endpoint = { host, port: portOf(server.address()) }
  }

  async close(): Promise<void> {
    // Node.js calls back only after the last connection has closed, but the port is free when this
    // call returns
    this.#server.close()
    this.#proxies.close()
  }
}

function portOf(address: AddressInfo | string | null): number {
  return address !== null && typeof address === 'object' ? address.port : 0
}
