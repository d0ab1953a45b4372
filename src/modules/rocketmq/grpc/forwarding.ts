import type { AccessControl } from '../../../access/access-control.ts'
import type { Call } from './call.ts'
import { type Codec, type Draft, encode } from './codec/codec.ts'
import type { Status } from './codec/generated/definition.ts'
import { GrpcCaller } from './grpc-caller.ts'
import type { ForwardedCall, GrpcCluster } from './grpc-parts.ts'
import { StatusOnly } from './stream-call.ts'

/** Codec that writes an already encoded response unchanged. */
const PassThroughCodec: Pick<Codec<Buffer>, 'write'> = { write: (writer, bytes) => writer.raw(bytes) }

/** The broker and topic to which a call is forwarded. */
export interface Destination {
  readonly brokerName: string
  readonly topic: string
  /** The queue for the messages of a send. Default: -1, for other calls. */
  readonly queueId?: number
}

/** A request in its encoded form, as received. */
export type RawRequest = Pick<ForwardedCall, 'method' | 'body'>

/** Forwards a call to another broker, and relays the response to the client. */
export async function forward(
  cluster: GrpcCluster,
  to: Destination,
  call: Call,
  request: RawRequest,
): Promise<void> {
  const forwarded = { ...request, address: call.caller.address, queueId: to.queueId ?? -1 }
  call.respond(PassThroughCodec, await cluster.forward(to, forwarded))
}

/** A call forwarded by another broker, which has already authorized the user. */
export class IncomingForwardedCall implements Call {
  readonly caller: GrpcCaller
  readonly forwardedQueueId: number
  readonly #statusOf: (error: unknown) => Status
  readonly #done: (response: Buffer) => void

  constructor(
    access: AccessControl,
    { address, queueId }: ForwardedCall,
    statusOf: (error: unknown) => Status,
    done: (response: Buffer) => void,
  ) {
    this.caller = new GrpcCaller(access, { id: 0, address })
    this.forwardedQueueId = queueId
    this.#statusOf = statusOf
    this.#done = done
  }

  respond<Value>(codec: Pick<Codec<Value>, 'write'>, response: Draft<Value>): void {
    this.#done(encode(codec, response))
  }

  refuse(error: unknown): void {
    this.respond(StatusOnly, { status: this.#statusOf(error) })
  }
}
