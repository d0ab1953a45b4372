import type { AccessControl } from '../../access/access-control.ts'
import { checkClientId } from '../../broker/clients/client-registry.ts'
import {
  Http2Connection,
  type Http2Headers,
  type Http2Stream,
  type ServedStream,
} from '../../transport/http2/http2-connection.ts'
import type { PeerLink } from '../../transport/peer-link.ts'
import { Code } from './codec/generated/definition.ts'
import { GrpcCaller, type Signature } from './grpc-caller.ts'
import { Refusal } from './status.ts'

/** What a connection needs of its gateway. */
export interface ConnectionOwner {
  readonly access: AccessControl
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
  #last: (Signature & { readonly caller: GrpcCaller }) | undefined

  constructor(link: PeerLink, owner: ConnectionOwner) {
    super(link)
    this.#owner = owner
    this.start()
  }

  /**
   * Returns the client of a call.
   * @throws Refusal if it has no id; AccessDenied; MqError invalidParameter
   */
  callerOf(headers: Http2Headers): GrpcCaller {
    const { access } = this.#owner
    const { authority } = access
    const clientId = textOf(headers['x-mq-client-id'])
    const authorization = authority ? textOf(headers.authorization) : ''
    const dateTime = authority ? textOf(headers['x-mq-date-time']) : ''
    const last = this.#last
    const isSame =
      last?.caller.clientId === clientId && last.authorization === authorization && last.dateTime === dateTime
    if (isSame && last.caller.isUnchanged) return last.caller
    if (clientId === '') throw new Refusal(Code.CLIENT_ID_REQUIRED, 'the header x-mq-client-id is missing')
    checkClientId(clientId)
    const caller = new GrpcCaller(access, this, {
      clientId,
      language: textOf(headers['x-mq-language']).slice(0, LABEL_LENGTH_MAX),
      version: textOf(headers['x-mq-client-version']).slice(0, LABEL_LENGTH_MAX),
    })
    if (authority) caller.authenticate(authority, { authorization, dateTime })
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
