import type { Connection, TlsFacts } from '../../../base/host.ts'
import { WrappedConnection } from '../../../transport/wrapped-connection.ts'
import type { RelayedClient } from './reported-ports.ts'

/** A connection on which another member relays a client. It reports the client's addresses and certificate. */
export class RelayedConnection extends WrappedConnection {
  readonly #tls: TlsFacts | undefined

  constructor(inner: Connection, { local, remote, tls }: RelayedClient) {
    super(inner)
    this.remote = remote
    this.local = local
    this.isRelayed = true
    this.#tls = tls
  }

  /** The client's TLS identity. The relaying member's certificate must never identify a client. */
  override get tls(): TlsFacts | undefined {
    return this.#tls
  }
}
