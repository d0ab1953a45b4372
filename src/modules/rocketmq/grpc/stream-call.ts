import type { Operation } from '../../../access/operation.ts'
import type { Http2Connection, ReadyWork } from '../../../transport/http2/http2-connection.ts'
import type { Http2Stream } from '../../../transport/http2/http2-stream.ts'
import type { Call } from './call.ts'
import { Header } from './call-headers.ts'
import { type Codec, type Draft, encodeFramed, NO_BYTES } from './codec/codec.ts'
import type { Status } from './codec/generated/definition.ts'
import { HeartbeatResponse } from './codec/generated/service.ts'
import type { GrpcCaller } from './grpc-caller.ts'
import { GrpcStream } from './grpc-stream.ts'
import { GrpcStatus } from './status.ts'

/** Codec for a response with only a status. It fits every method, because all use the same status field. */
export const StatusOnly = HeartbeatResponse

/** Serves the calls of one gRPC method. */
export interface MethodService {
  readonly operation: Operation<never>
  /** @throws Refusal if a request of this size is too large */
  checkSize(bytes: number): void
  /** Decodes and handles a request. Must not throw. */
  serve(call: StreamCall, request: Buffer): void
  /** Returns the status for an error, and logs it if it is a bug. */
  statusOf(error: unknown): Status
}

/** A gRPC call with a single request, on its HTTP/2 stream. */
export class StreamCall extends GrpcStream implements Call, ReadyWork {
  readonly caller: GrpcCaller
  readonly forwardedQueueId = undefined
  /** The header `grpc-timeout`. */
  readonly timeout: string | undefined
  /** Called when the stream has closed; `isComplete` is true if the whole response was sent. */
  onClosed: ((isComplete: boolean) => void) | undefined
  readonly #service: MethodService
  /** The encoded request, kept until it is served. */
  #request = NO_BYTES
  #hasRequest = false
  #isInFlight = false

  constructor(connection: Http2Connection, stream: Http2Stream, caller: GrpcCaller, service: MethodService) {
    super(connection, stream)
    this.caller = caller
    this.timeout = stream.headers[Header['grpc-timeout']]
    this.#service = service
  }

  respond<Value>(codec: Pick<Codec<Value>, 'write'>, response: Draft<Value>): void {
    const bytes = encodeFramed(codec, response)
    if (this.caller.awaitsCommit(this.#service.operation)) this.whenCommitted(() => this.end(bytes))
    else {
      this.end(bytes)
      this.markIdle()
    }
  }

  refuse(error: unknown): void {
    this.respond(StatusOnly, { status: this.#service.statusOf(error) })
  }

  /** Refuses the call before its request is read. */
  refuseUnread(error: unknown): void {
    this.#hasRequest = true
    this.stopReading()
    this.refuse(error)
  }

  /** Calls `send` once the changes that this gRPC call has made are committed. */
  whenCommitted(send: () => void): void {
    this.markInFlight()
    this.caller.afterCommit(this.#service.operation, () => {
      send()
      this.markIdle()
    })
  }

  markInFlight(): void {
    if (this.#isInFlight) return
    this.#isInFlight = true
    this.retain()
    this.connection.onWaitStart()
  }

  /** Stops counting the call as in flight: it has ended, or waits for messages. */
  markIdle(): void {
    if (!this.#isInFlight) return
    this.#isInFlight = false
    this.release()
    this.connection.onWaitEnd()
  }

  protected override get needsMessage(): boolean {
    return !this.#hasRequest
  }

  protected override accepts(bytes: number): boolean {
    try {
      this.#service.checkSize(bytes)
      return true
    } catch (error) {
      this.refuseUnread(error)
      return false
    }
  }

  protected override received(message: Buffer): void {
    this.#hasRequest = true
    this.stopReading()
    this.#request = message
    this.retain()
    this.connection.whenReady(this)
  }

  run(): void {
    const request = this.#request
    this.#request = NO_BYTES
    if (!this.isClosed) {
      this.markInFlight()
      this.#service.serve(this, request)
    }
    this.release()
  }

  override inputEnded(): void {
    if (!this.#hasRequest)
      this.fail(GrpcStatus.INTERNAL, 'the call has ended before its request was complete')
  }

  protected override closed(isComplete: boolean): void {
    this.onClosed?.(isComplete)
  }
}
