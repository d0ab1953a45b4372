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

/** Each response has its status in the same field. This one has no other. */
export const StatusOnly = HeartbeatResponse

/** How the calls of one method are served. */
export interface Service {
  readonly operation: Operation<never>
  /** @throws Refusal if a request of this size is too large */
  checkSize(bytes: number): void
  /** Must not throw. */
  serve(call: StreamCall, request: Buffer): void
  /** Returns the status for an error, and logs it if it is a bug. */
  statusOf(error: unknown): Status
}

/** A call of a client with one request. */
export class StreamCall extends GrpcStream implements Call, ReadyWork {
  readonly caller: GrpcCaller
  readonly forwardedQueueId = undefined
  /** The header `grpc-timeout`. */
  readonly timeout: string | undefined
  /** See `GrpcStream.closed`. */
  onClosed: ((isComplete: boolean) => void) | undefined
  readonly #service: Service
  /** Until it is served. */
  #request = NO_BYTES
  #hasRequest = false
  #isInFlight = false

  constructor(connection: Http2Connection, stream: Http2Stream, caller: GrpcCaller, service: Service) {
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
      this.waits()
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

  /** Calls back when the response may be sent. */
  whenCommitted(send: () => void): void {
    this.works()
    this.caller.afterCommit(this.#service.operation, () => {
      send()
      this.waits()
    })
  }

  /** Counts the call as in flight. */
  works(): void {
    if (this.#isInFlight) return
    this.#isInFlight = true
    this.retain()
    this.connection.began()
  }

  /** The reverse of `works`: the call is over, or waits for messages. */
  waits(): void {
    if (!this.#isInFlight) return
    this.#isInFlight = false
    this.release()
    this.connection.ended()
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
      this.works()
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
