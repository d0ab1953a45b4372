import type { Socket } from 'node:net'
import { createServer, type Server, type TLSSocket } from 'node:tls'
import { messageOf } from '../../errors.ts'
import type { Endpoint, Logger, ServerTls, TlsCredentials } from '../../host.ts'
import { passHelloInPieces } from './hello-pieces.ts'
import { certificatesOf, secureContextOptions, TLS_VERSION_MIN } from './tls-credentials.ts'

/**
 * First byte of a TLS handshake. A RocketMQ frame starts with the highest byte of its length, which
 * is 0 or 1 because frames are small. HTTP starts with a letter.
 */
export const TLS_HANDSHAKE = 0x16

/** Maximum time from the first byte to the end of the handshake. */
const HANDSHAKE_MS_MAX = 10_000

interface Handshake {
  readonly peer: Endpoint
  readonly onSecured: (socket: TLSSocket) => void
}

/** Performs the server's side of TLS handshakes on accepted sockets. */
export class TlsHandshakes {
  readonly #tls: ServerTls
  readonly #log: Logger
  /** Handshakes in progress, by address. */
  readonly #handshakes = new Map<string, Handshake>()
  #server: Server | undefined
  #usedCredentials: TlsCredentials | undefined

  constructor(tls: ServerTls, log: Logger) {
    this.#tls = tls
    this.#log = log
  }

  /** Starts a handshake. A failure is logged, and closes the socket. */
  begin(socket: Socket, handshake: Handshake): void {
    const place = placeOf(socket)
    this.#handshakes.set(place, handshake)
    socket.once('close', () => this.#handshakes.delete(place))
    passHelloInPieces(socket)
    try {
      this.#currentServer().emit('connection', socket)
    } catch (error) {
      this.#failed(socket, messageOf(error))
    }
  }

  #secured(socket: TLSSocket): void {
    const place = placeOf(socket)
    const handshake = this.#handshakes.get(place)
    if (this.#tls.clientAuth !== 'none') this.#checkCertificate(socket, handshake?.peer)
    if (handshake && !socket.destroyed) handshake.onSecured(socket)
    else socket.destroy()
    this.#handshakes.delete(place)
  }

  /** Checks a client's certificate. A resumed TLS session keeps its original one, but Node.js gives no chain for it. */
  #checkCertificate(socket: TLSSocket, peer: Endpoint | undefined): void {
    const certificate = socket.getPeerX509Certificate()
    if (!certificate) return
    if (!socket.authorized) {
      this.#failed(socket, `untrusted certificate: ${messageOf(socket.authorizationError)}`)
      return
    }
    const forget = this.#usedCredentials?.revocations?.watch(
      certificatesOf(certificate),
      'client',
      (reason) => {
        this.#log.warn({ peer, reason }, 'connection closed: certificate refused')
        socket.destroy()
      },
    )
    if (forget) socket.once('close', forget)
  }

  #failed(socket: Socket, reason: string): void {
    // a client that has hung up has no address
    const peer = this.#handshakes.get(placeOf(socket))?.peer
    this.#log.info({ peer, reason }, 'connection closed: TLS handshake failed')
    socket.destroy()
  }

  /** Returns the TLS server, updated to the current credentials. */
  #currentServer(): Server {
    const { credentials } = this.#tls
    if (!this.#server) this.#server = this.#newServer(credentials)
    else if (credentials !== this.#usedCredentials)
      this.#server.setSecureContext(secureContextOptions(credentials))
    this.#usedCredentials = credentials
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
