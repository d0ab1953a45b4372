import type { Connection, TlsFacts } from '../../../base/host.ts'
import { WrappedConnection } from '../../../transport/wrapped-connection.ts'
import type { ClientEnds } from './reported-ports.ts'

/** A connection from another member, which looks like that of its client. */
export class RelayedConnection extends WrappedConnection {
  readonly #tls: TlsFacts | undefined

  constructor(inner: Connection, { local, remote, tls }: ClientEnds) {
    super(inner)
    this.remote = remote
    this.local = local
    this.isRelayed = true
    this.#tls = tls
  }

  /** The member's own certificate must never identify a client. */
  override get tls(): TlsFacts | undefined {
    return this.#tls
  }
}
