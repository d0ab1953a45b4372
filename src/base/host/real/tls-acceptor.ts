import type { Socket } from 'node:net'
import type { Connection, Logger, ServerTls } from '../../host.ts'
import { beginsWithProxyHeader, UNEXPECTED_PROXY_HEADER } from '../../proxy-signature.ts'
import type { SharedBufferReads } from './shared-buffer-reads.ts'
import { siblingTokenBytesIn } from './sibling-token.ts'
import { SniffedConnection } from './sniffed-connection.ts'
import type { SocketEnds } from './socket-ends.ts'
import { secureContextOf } from './tls-credentials.ts'
import { TlsHandshakes } from './tls-handshakes.ts'

/**
 * Starts TLS on accepted sockets whose first byte begins a handshake. Plain and TLS connections
 * share a port (docs/protocol/remoting.md#tls).
 */
export class TlsAcceptor {
  readonly #tls: ServerTls
  readonly #log: Logger
  readonly #handshakes: TlsHandshakes

  /** @throws MqError badSetting if the credentials cannot be used */
  constructor(tls: ServerTls, log: Logger) {
    this.#tls = tls
    this.#log = log
    this.#handshakes = new TlsHandshakes(tls, log)
    if (!tls.isOnDemand) secureContextOf(tls.credentials)
  }

  /**
   * Accepts a TLS or plain connection on a socket from which nothing has been read.
   * @param isOwn returns whether this process has opened it. Its bytes then do not leave the machine
   * @param reads set if the socket passes its data to `reads` instead of emitting it
   */
  accept(socket: Socket, ends: SocketEnds, isOwn: () => boolean, reads?: SharedBufferReads): Connection {
    return new SniffedConnection(socket, ends, {
      reads,
      plainPartOf: (first) => this.#plainPartOf(first, ends, isOwn),
      secure: (connection) =>
        this.#handshakes.begin(socket, {
          peer: ends.remote,
          onSecured: (secured) => connection.onSecured(secured),
        }),
    })
  }

  #plainPartOf(first: Buffer, ends: SocketEnds, isOwn: () => boolean): Buffer | undefined {
    const { enforcedBy = 'tlsServerMode is enforcing', mode, siblings } = this.#tls
    const passBytes = siblings ? siblingTokenBytesIn(first, siblings, ends) : 0
    if (passBytes > 0 || mode === 'permissive' || isOwn()) return first.subarray(passBytes)
    this.#log.warn(
      { peer: ends.remote, port: ends.local.port },
      beginsWithProxyHeader(first)
        ? UNEXPECTED_PROXY_HEADER
        : `closed a connection without TLS, because ${enforcedBy}. Turn TLS on in the client`,
    )
    return undefined
  }
}
