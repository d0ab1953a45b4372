import type { Socket } from 'node:net'
import { createServer, type Server, type TLSSocket } from 'node:tls'
import { messageOf } from '../../errors.ts'
import type { Connection, Logger, ServerTls, TlsCredentials } from '../../host.ts'
import { beginsWithProxyHeader, UNEXPECTED_PROXY_HEADER } from '../../proxy-signature.ts'
import type { LentReads } from './lent-reads.ts'
import { passBytesIn } from './sibling-pass.ts'
import { SniffedConnection } from './sniffed-connection.ts'
import type { Ends } from './socket-ends.ts'
import { secureContextOf, secureContextOptions, TLS_VERSION_MIN } from './tls-credentials.ts'

/** Maximum time from the first byte to the end of the handshake. */
const HANDSHAKE_MS_MAX = 10_000

const WITHOUT_TLS =
  'closed a connection without TLS, because tlsServerMode is enforcing. Turn TLS on in the client'

/**
 * Starts TLS on accepted sockets whose first byte begins a handshake. Plain and TLS connections
 * share a port (docs/protocol/remoting.md#tls).
 */
export class TlsAcceptor {
  readonly #tls: ServerTls
  readonly #log: Logger
  /** Connections during their handshake, by address. */
  readonly #handshakes = new Map<string, SniffedConnection>()
  #server: Server | undefined
  #used: TlsCredentials | undefined

  /** @throws MqError badSetting if the credentials cannot be used */
  constructor(tls: ServerTls, log: Logger) {
    this.#tls = tls
    this.#log = log
    if (!tls.isOnDemand) secureContextOf(tls.credentials)
  }

  /**
   * @param socket a new connection from which nothing has been read
   * @param isOwn returns whether this process has opened it. Its bytes then do not leave the machine
   * @param reads see `RealConnection`
   */
  accept(socket: Socket, ends: Ends, isOwn: () => boolean, reads?: LentReads): Connection {
    const place = placeOf(socket)
    return new SniffedConnection(socket, ends, {
      reads,
      plainPartOf: (first) => this.#plainPartOf(first, ends, isOwn),
      secure: (connection) => {
        this.#handshakes.set(place, connection)
        socket.once('close', () => this.#handshakes.delete(place))
        try {
          this.#presentServer().emit('connection', socket)
        } catch (error) {
          this.#failed(socket, messageOf(error))
        }
      },
    })
  }

  #plainPartOf(first: Buffer, ends: Ends, isOwn: () => boolean): Buffer | undefined {
    const { mode, siblings } = this.#tls
    const passBytes = siblings ? passBytesIn(first, siblings, ends) : 0
    if (passBytes > 0 || mode === 'permissive' || isOwn()) return first.subarray(passBytes)
    this.#log.warn(
      { peer: ends.remote },
      beginsWithProxyHeader(first) ? UNEXPECTED_PROXY_HEADER : WITHOUT_TLS,
    )
    return undefined
  }

  #secured(socket: TLSSocket): void {
    const place = placeOf(socket)
    const connection = this.#handshakes.get(place)
    const isUntrusted = !socket.authorized && Object.keys(socket.getPeerCertificate()).length > 0
    if (isUntrusted && this.#tls.clientAuth !== 'none') {
      this.#failed(socket, `untrusted certificate: ${messageOf(socket.authorizationError)}`)
    } else if (connection) connection.isSecured(socket)
    else socket.destroy()
    this.#handshakes.delete(place)
  }

  #failed(socket: Socket, reason: string): void {
    // a client that has hung up has no address
    const peer = this.#handshakes.get(placeOf(socket))?.remote
    this.#log.info({ peer, reason }, 'connection closed: TLS handshake failed')
    socket.destroy()
  }

  /** Uses changed credentials for this and all later handshakes. */
  #presentServer(): Server {
    const { credentials } = this.#tls
    if (!this.#server) this.#server = this.#newServer(credentials)
    else if (credentials !== this.#used) this.#server.setSecureContext(secureContextOptions(credentials))
    this.#used = credentials
    return this.#server
  }

  #newServer(credentials: TlsCredentials): Server {
    const { clientAuth, protocols } = this.#tls
    const server = createServer({
      ...secureContextOptions(credentials),
      ...(protocols && { ALPNProtocols: [...protocols] }),
      minVersion: TLS_VERSION_MIN,
      handshakeTimeout: HANDSHAKE_MS_MAX,
      requestCert: clientAuth !== 'none',
      rejectUnauthorized: clientAuth === 'require',
    })
    server.on('secureConnection', (socket) => this.#secured(socket))
    server.on('tlsClientError', (error, socket) => this.#failed(socket, messageOf(error)))
    return server
  }
}

function placeOf(socket: Socket): string {
  return `${socket.remoteAddress}:${socket.remotePort}>${socket.localPort}`
}
