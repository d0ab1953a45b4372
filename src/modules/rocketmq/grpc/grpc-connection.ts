import type { AccessControl } from '../../../access/access-control.ts'
import { copiedString } from '../../../base/own-memory.ts'
import { checkClientId } from '../../../broker/topics/clients/client-registry.ts'
import { Http2Connection } from '../../../transport/http2/http2-connection.ts'
import type { Http2Engine } from '../../../transport/http2/http2-engine.ts'
import type { Http2Headers, Http2Stream } from '../../../transport/http2/http2-stream.ts'
import type { PeerLink } from '../../../transport/peer-link.ts'
import { Header } from './call-headers.ts'
import { Code } from './codec/generated/definition.ts'
import { GrpcCaller, type Signature } from './grpc-caller.ts'
import { Refusal } from './status.ts'

/** The gateway services and callbacks that a gRPC connection uses. */
export interface ConnectionOwner {
  readonly access: AccessControl
  readonly engine: Http2Engine
  opened(connection: GrpcConnection, stream: Http2Stream): void
  /** Called with 1 when a call begins, and with -1 when its stream is closed. */
  countCalls(count: number): void
  /** Ends the connection's Telemetry streams and waiting receives. */
  endLongStreams(connection: GrpcConnection): void
}

/** Maximum length of a client's language and version headers; longer values are truncated. */
const LABEL_LENGTH_MAX = 32

/** The connection of a gRPC client. */
export class GrpcConnection extends Http2Connection {
  readonly #owner: ConnectionOwner
  /** Cache of the last call's caller. The next call usually has the same headers. */
  #lastCaller: (Signature & { readonly caller: GrpcCaller }) | undefined

  constructor(link: PeerLink, owner: ConnectionOwner) {
    super(link, owner.engine)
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
    const clientId = headers[Header['x-mq-client-id']] ?? ''
    const authorization = authority ? (headers[Header.authorization] ?? '') : ''
    const dateTime = authority ? (headers[Header['x-mq-date-time']] ?? '') : ''
    const token = authority ? (headers[Header['x-mq-session-token']] ?? '') : ''
    const last = this.#lastCaller
    const isSame =
      last?.caller.clientId === clientId && last.authorization === authorization && last.dateTime === dateTime
    if (isSame && last.token === token && last.caller.isUnchanged) return last.caller
    if (clientId === '') throw new Refusal(Code.CLIENT_ID_REQUIRED, 'the header x-mq-client-id is missing')
    checkClientId(clientId)
    const caller = new GrpcCaller(access, this, {
      clientId,
      language: labelOf(headers[Header['x-mq-language']]),
      version: labelOf(headers[Header['x-mq-client-version']]),
    })
    if (authority) caller.authenticate(authority, { authorization, dateTime, token }, this.tls)
    this.#lastCaller = caller.loggingIn ? undefined : { authorization, dateTime, token, caller }
    return caller
  }

  override countStreams(count: number): void {
    super.countStreams(count)
    this.#owner.countCalls(count)
  }

  protected override get wrongProtocolAdvice(): string {
    return "This is TernMQ's port for the gRPC clients of RocketMQ 5. Other clients and tools use the port of the NameServer"
  }

  protected override opened(stream: Http2Stream): void {
    this.#owner.opened(this, stream)
  }

  protected override endLongStreams(): void {
    this.#owner.endLongStreams(this)
  }
}

function labelOf(header = ''): string {
  return copiedString(header.slice(0, LABEL_LENGTH_MAX))
}
