import type { Codec, Draft } from './codec/codec.ts'
import type { GrpcCaller } from './grpc-caller.ts'

/** A unary gRPC call: one request, one response. Exactly one of its methods is called, once. */
export interface Call {
  readonly caller: GrpcCaller
  /** Set if another broker has forwarded the call: the queue that it chose for a send, or -1. */
  readonly forwardedQueueId: number | undefined
  respond<Value>(codec: Pick<Codec<Value>, 'write'>, response: Draft<Value>): void
  /** Responds with the status for an error. */
  refuse(error: unknown): void
}
