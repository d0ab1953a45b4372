import { AccessDenied } from '../../../access/caller.ts'
import { MqError } from '../../../base/errors.ts'
import type { Logger } from '../../../base/host.ts'
import type { Http2Stream } from '../../../transport/http2/http2-stream.ts'
import type { Call } from './call.ts'
import { failureHeaders, Header, isGrpcCall } from './call-headers.ts'
import { type TelemetryOwner, TelemetryStream } from './clients/telemetry-stream.ts'
import { type Codec, decode } from './codec/codec.ts'
import { Code, type Status } from './codec/generated/definition.ts'
import { methods, SERVICE, TelemetryCommand } from './codec/generated/service.ts'
import { forward, IncomingForwardedCall, type RawRequest } from './forwarding.ts'
import { GrpcCaller } from './grpc-caller.ts'
import type { GrpcConnection } from './grpc-connection.ts'
import type { ForwardedCall, GrpcParts } from './grpc-parts.ts'
import { refuseForMemory, STREAM_BYTES } from './grpc-stream.ts'
import {
  clientHandlers,
  type Handler,
  type HandlerParts,
  type Handlers,
  type MethodName,
  messageHandlers,
  settingsAccesses,
} from './methods.ts'
import { topicOf } from './names.ts'
import { NonGrpcRequest } from './non-grpc-request.ts'
import { GrpcStatus, quoted, Refusal, statusOf } from './status.ts'
import { type MethodService, StreamCall } from './stream-call.ts'

/** Size limit of a request, not counting the message bodies of a send. */
const REQUEST_BYTES_MAX = 256 * 1024

/** Number of concurrent calls that a connection may have even when the broker has too many open calls. */
const GUARANTEED_CALLS = 32

const TELEMETRY_PATH = `/${SERVICE}/Telemetry`

interface DispatcherParts extends HandlerParts, Pick<GrpcParts, 'access' | 'budget' | 'cluster'> {
  readonly log: Logger
}

/** Decodes a request and handles it. Must not throw. */
type ServeCall<Kind extends Call> = (call: Kind, body: Buffer) => void

/** Finds the handler of each gRPC call, checks the caller's permissions, and turns errors into responses. */
export class Dispatcher implements TelemetryOwner {
  readonly #parts: DispatcherParts
  /** The served methods, by HTTP/2 request path. */
  readonly #services = new Map<string, MethodService>()
  /** Handlers of the calls that other brokers may forward, by method name. */
  readonly #forwardable: ReadonlyMap<string, ServeCall<Call>>
  /** Number of open calls on all connections. */
  #callCount = 0

  constructor(parts: DispatcherParts) {
    this.#parts = parts
    const forwardable = entriesOf(messageHandlers(parts))
    this.#forwardable = new Map(forwardable.map(([name, handler]) => [name, this.#serveOf(name, handler)]))
    for (const [name, handler] of [...forwardable, ...entriesOf(clientHandlers(parts))])
      this.#addService(name, handler)
  }

  /** Starts the call for a newly opened HTTP/2 stream. */
  opened(connection: GrpcConnection, stream: Http2Stream): void {
    const path = stream.headers[Header[':path']] ?? ''
    const service = this.#services.get(path)
    if (this.#lacksMemory(connection)) refuseForMemory(connection, stream)
    else if (!isGrpcCall(stream.headers)) new NonGrpcRequest(connection, stream)
    else if (service || path === TELEMETRY_PATH) this.#beginCall(connection, stream, service)
    else
      stream.refuse(
        failureHeaders(GrpcStatus.UNIMPLEMENTED, `the method ${quoted(path.slice(1))} is not implemented`),
      )
  }

  /** Called with 1 when a call begins, and with -1 when its stream is closed. */
  countCalls(count: number): void {
    this.#callCount += count
  }

  /** Handles a call that another broker has forwarded. */
  handleForwarded(forwarded: ForwardedCall): Promise<Buffer> {
    return new Promise((resolve) => {
      const call = new IncomingForwardedCall(this.#parts.access, forwarded, this.#statusOf, resolve)
      const serve = this.#forwardable.get(forwarded.method)
      if (serve) serve(call, forwarded.body)
      else
        call.refuse(new MqError('notSupported', `the method ${quoted(forwarded.method)} cannot be passed on`))
    })
  }

  received(stream: TelemetryStream, body: Buffer): Promise<void> {
    return this.#handleCommand(stream, body).catch((error) => stream.refuse(this.#statusOf(error)))
  }

  closed(stream: TelemetryStream): void {
    this.#parts.sessions.closed(stream)
  }

  /** Whether to refuse a new call for lack of memory. Open calls may use only half, so large requests still fit. */
  #lacksMemory(connection: GrpcConnection): boolean {
    const areMany = 2 * this.#callCount * STREAM_BYTES > this.#parts.budget.memory.limitBytes
    return (areMany && connection.streamCount >= GUARANTEED_CALLS) || connection.hasUsedItsShare
  }

  /** Begins a gRPC call on a stream. @param service undefined for the Telemetry call */
  #beginCall(connection: GrpcConnection, stream: Http2Stream, service: MethodService | undefined): void {
    let caller: GrpcCaller
    let refusal: unknown
    try {
      caller = connection.callerOf(stream.headers)
    } catch (error) {
      caller = new GrpcCaller(this.#parts.access, connection)
      refusal = error
    }
    const { loggingIn } = caller
    if (service) {
      const call = new StreamCall(
        connection,
        stream,
        caller,
        loggingIn ? afterLogin(loggingIn, service) : service,
      )
      if (refusal) call.refuseUnread(refusal)
      return
    }
    const telemetry = new TelemetryStream(connection, stream, caller, this)
    const begin = (error: unknown): void => {
      if (!stream.isClosed) this.#beginTelemetry(telemetry, error)
    }
    if (loggingIn) loggingIn.then(begin, begin)
    else this.#beginTelemetry(telemetry, refusal)
  }

  #beginTelemetry(stream: TelemetryStream, refusal: unknown): void {
    try {
      if (refusal) throw refusal
      this.#parts.sessions.opened(stream)
    } catch (error) {
      stream.refuse(this.#statusOf(error))
    }
  }

  async #handleCommand(stream: TelemetryStream, body: Buffer): Promise<void> {
    const { sessions } = this.#parts
    if (stream.caller.loggingIn) await stream.caller.loggingIn
    const command = decode(TelemetryCommand, body)
    if (!stream.caller.isUnchanged) {
      // The user's account has changed. End the stream, so that the client opens a newly signed one.
      stream.finish()
      return
    }
    if (command.settings) {
      checkSize(body.length, 0)
      stream.caller.admit({ permissions: settingsAccesses }, command.settings)
    }
    await sessions.received(stream, command, body)
  }

  #addService(method: MethodName, handler: Handler<unknown, StreamCall>): void {
    const { broker } = this.#parts
    this.#services.set(`/${SERVICE}/${method}`, {
      operation: handler,
      checkSize: (bytes) => checkSize(bytes, method === 'SendMessage' ? broker.settings.maxMessageSize : 0),
      serve: this.#serveOf(method, handler),
      statusOf: this.#statusOf,
    })
  }

  #serveOf<Kind extends Call>(method: MethodName, handler: Handler<unknown, Kind>): ServeCall<Kind> {
    const codec: Pick<Codec<unknown>, 'read'> = methods[method].request
    return (call, body) => {
      try {
        const handling = this.#handle(handler, decode(codec, body), call, { method, body })
        handling?.catch((error) => call.refuse(error))
      } catch (error) {
        call.refuse(error)
      }
    }
  }

  #handle<Kind extends Call>(
    handler: Handler<unknown, Kind>,
    request: unknown,
    call: Kind,
    raw: RawRequest,
  ): Promise<void> | void {
    const { broker, cluster } = this.#parts
    const { brokerName: ownName } = broker.settings
    const { isSlave } = broker.role
    if (call.forwardedQueueId !== undefined) {
      if (isSlave) throw new MqError('notMaster', `the call has reached a slave of ${ownName}: try again`)
      return handler.handle(request, call, raw)
    }
    authorize(call.caller, handler, request)
    const owner = handler.ownerOf?.(request)
    const brokerName = owner?.brokerName ?? ownName
    if (!owner || (brokerName === ownName && !isSlave)) return handler.handle(request, call, raw)
    return forward(cluster, { brokerName, topic: topicOf(owner.topic) }, call, raw)
  }

  readonly #statusOf = (error: unknown): Status => {
    const status = statusOf(error)
    if (status.code === Code.INTERNAL_ERROR) this.#parts.log.error({ err: error }, 'a gRPC call has failed')
    return status
  }
}

function entriesOf<Kind extends Call>(handlers: Handlers<Kind>): [MethodName, Handler<unknown, Kind>][] {
  return Object.entries(handlers) as [MethodName, Handler<unknown, Kind>][]
}

/** Checks the caller's permissions for a request. @throws AccessDenied; Refusal for an invalid name */
function authorize(caller: GrpcCaller, handler: Handler<unknown, never>, request: unknown): void {
  try {
    caller.admit(handler, request)
  } catch (error) {
    if (handler.lookup !== undefined && error instanceof AccessDenied) {
      const subject = handler
        .permissions(request)
        .map(({ resource }) => `${resource.type}:${resource.name}`)
        .join(' ')
      caller.audit(
        { request: handler.lookup, subject, details: `(${error.message})`, outcome: 'refused' },
        'messages',
      )
    }
    throw error
  }
}

/**
 * @param bodyBytesMax extra bytes allowed for message bodies
 * @throws Refusal
 */
function checkSize(bytes: number, bodyBytesMax: number): void {
  if (bytes <= bodyBytesMax + REQUEST_BYTES_MAX) return
  if (bodyBytesMax === 0)
    throw new Refusal(
      Code.PAYLOAD_TOO_LARGE,
      `the request may have at most ${REQUEST_BYTES_MAX} bytes, got ${bytes}`,
    )
  throw new Refusal(
    Code.MESSAGE_BODY_TOO_LARGE,
    `the request has ${bytes} bytes, more than maxMessageSize ${bodyBytesMax}`,
  )
}

/** Returns a service that handles a request only after its caller's token has been checked. */
function afterLogin(login: Promise<void>, service: MethodService): MethodService {
  return {
    ...service,
    serve(call, request) {
      const copy = Buffer.from(request)
      login.then(
        () => service.serve(call, copy),
        (error: unknown) => call.refuse(error),
      )
    },
  }
}
