import { checkClientId } from '../../broker/clients/client-registry.ts'
import {
  Http2Connection,
  type Http2Headers,
  type Http2Stream,
  type ServedStream,
} from '../../transport/http2/http2-connection.ts'
import type { PeerLink } from '../../transport/peer-link.ts'
import type { Caller } from './call.ts'
import { Code } from './codec/generated/definition.ts'
import type { Guard, Signature } from './guard.ts'
import { Refusal } from './status.ts'

/** What a connection needs of its gateway. */
export interface ConnectionOwner {
  readonly guard: Guard | undefined
  opened(connection: GrpcConnection, stream: Http2Stream, headers: Http2Headers): void
  /** See `Dispatcher.countCalls`. */
  countCalls(count: number): void
  /** See `Http2Connection.endLongStreams`. */
  endLongStreams(connection: GrpcConnection): void
}

/** Longer languages and versions are cut. */
const LABEL_LENGTH_MAX = 32

/** The connection of a gRPC client. */
export class GrpcConnection extends Http2Connection {
  readonly #owner: ConnectionOwner
  /** The caller of the last call. The next one usually has the same headers. */
  #last: (Signature & { readonly caller: Caller }) | undefined

  constructor(link: PeerLink, owner: ConnectionOwner) {
    super(link)
    this.#owner = owner
    this.start()
  }

  /**
   * Returns the client of a call.
   * @throws Refusal if it has no id, or its signature is wrong; MqError invalidParameter
   */
  callerOf(headers: Http2Headers): Caller {
    const { guard } = this.#owner
    const clientId = textOf(headers['x-mq-client-id'])
    const authorization = guard ? textOf(headers.authorization) : ''
    const dateTime = guard ? textOf(headers['x-mq-date-time']) : ''
    const last = this.#last
    const isSame =
      last?.caller.clientId === clientId && last.authorization === authorization && last.dateTime === dateTime
    if (isSame && (guard?.isCurrent(last.caller.principal) ?? true)) return last.caller
    if (clientId === '') throw new Refusal(Code.CLIENT_ID_REQUIRED, 'the header x-mq-client-id is missing')
    checkClientId(clientId)
    const { address, id, local } = this
    const { host } = this.remote
    const principal = guard?.authenticate({ authorization, dateTime }, { address, host })
    const caller = {
      id,
      address,
      host,
      local,
      clientId,
      principal,
      // one user cannot act as the client of another
      key: principal ? `${principal.name}\n${clientId}` : clientId,
      language: textOf(headers['x-mq-language']).slice(0, LABEL_LENGTH_MAX),
      version: textOf(headers['x-mq-client-version']).slice(0, LABEL_LENGTH_MAX),
    }
    this.#last = { authorization, dateTime, caller }
    return caller
  }

  override addStream(stream: ServedStream): void {
    super.addStream(stream)
    this.#owner.countCalls(1)
  }

  override removeStream(stream: ServedStream): void {
    super.removeStream(stream)
    this.#owner.countCalls(-1)
  }

  protected override get advice(): string {
    return "This is TernMQ's port for the gRPC clients of RocketMQ 5. Other clients and tools use the port of the NameServer"
  }

  protected override opened(stream: Http2Stream, headers: Http2Headers): void {
    this.#owner.opened(this, stream, headers)
  }

  protected override endLongStreams(): void {
    this.#owner.endLongStreams(this)
  }
}

export function textOf(header: string | string[] | undefined): string {
  return typeof header === 'string' ? header : ''
}
