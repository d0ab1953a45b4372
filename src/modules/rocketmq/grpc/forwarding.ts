import type { AccessControl } from '../../../access/access-control.ts'
import type { Call } from './call.ts'
import { type Codec, type Draft, encode } from './codec/codec.ts'
import type { Status } from './codec/generated/definition.ts'
import { GrpcCaller } from './grpc-caller.ts'
import type { ForwardedCall, GrpcCluster } from './grpc-parts.ts'
import { StatusOnly } from './stream-call.ts'

/** Writes a response that is encoded already. */
const Encoded: Pick<Codec<Buffer>, 'write'> = { write: (writer, bytes) => writer.raw(bytes) }

/** Where a call belongs. */
export interface Destination {
  readonly brokerName: string
  readonly topic: string
  /** See `ForwardedCall`. Default: -1. */
  readonly queueId?: number
}

/** A request as it has arrived. */
export type RawRequest = Pick<ForwardedCall, 'method' | 'body'>

/** Lets another broker serve a call, and passes its response to the client. */
export async function forward(
  cluster: GrpcCluster,
  to: Destination,
  call: Call,
  request: RawRequest,
): Promise<void> {
  const forwarded = { ...request, address: call.caller.address, queueId: to.queueId ?? -1 }
  call.respond(Encoded, await cluster.forward(to, forwarded))
}

/** A call that another broker has passed on. That one has checked its user. */
export class ArrivedCall implements Call {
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
