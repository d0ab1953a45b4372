import type { Codec, Draft } from './codec/codec.ts'
import type { GrpcCaller } from './grpc-caller.ts'

/** A call with one request and one response. One of its methods is called, once. */
export interface Call {
  readonly caller: GrpcCaller
  /** Set if another broker has passed the call on. See `ForwardedCall.queueId`. */
  readonly forwardedQueueId: number | undefined
  respond<Value>(codec: Pick<Codec<Value>, 'write'>, response: Draft<Value>): void
  /** Responds with the status for an error. */
  refuse(error: unknown): void
}
