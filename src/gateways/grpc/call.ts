import type { Principal } from '../../auth/authority.ts'
import type { Endpoint } from '../../base/host.ts'
import type { Peer } from '../../base/peer.ts'
import type { Codec, Draft } from './codec/codec.ts'

/** The client of a call, from its connection and its headers. */
export interface Caller extends Peer {
  readonly host: string
  /** The address that it has connected to. Undefined if another broker has passed the call on. */
  readonly local?: Endpoint
  readonly clientId: string
  /** Identifies the client among all. Its calls can use several connections. */
  readonly key: string
  readonly language: string
  readonly version: string
  /** Undefined if calls need no signature. */
  readonly principal: Principal | undefined
}

/** A call with one request and one response. One of its methods is called, once. */
export interface Call {
  readonly caller: Caller
  /** Set if another broker has passed the call on. See `ForwardedCall.queueId`. */
  readonly forwardedQueueId: number | undefined
  respond<Value>(codec: Pick<Codec<Value>, 'write'>, response: Draft<Value>): void
  /** Responds with the status for an error. */
  refuse(error: unknown): void
}
