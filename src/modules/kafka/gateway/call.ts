import type { Operation } from '../../../access/operation.ts'
import type { Access, Action } from '../../../auth/policy.ts'
import type { AuditItem } from './audit/audit-items.ts'
import type { Api } from './codec/api.ts'
import type { Draft } from './codec/schema.ts'
import type { KafkaConnection, PartSink } from './kafka-connection.ts'
import type { ErrorFields, Role } from './refusal.ts'

/** The client that sent a request. Permission checks use the `Caller` of the client's connection. */
export interface KafkaCaller {
  readonly connection: KafkaConnection
  readonly version: number
  /** The client id from the request header. Empty if the client sent none. */
  readonly clientId: string
  /** Whether the client's user has a permission. A refusal is logged, unless `isQuiet`. */
  mayDo(access: Access, isQuiet?: boolean): boolean
  /** Whether the client's user may do one of these actions on a topic, given by its Kafka name. */
  mayUseTopic(name: string, anyOf: readonly Action[], isQuiet?: boolean): boolean
}

/** A request that must get exactly one response. Further responses are ignored. */
export interface Call<Response> extends KafkaCaller {
  /** Encodes the response at once, so its buffers may be reused afterwards. */
  respond(response: Draft<Response>): void
  /** Sends the error response that the handler's `refuse` builds for this error. */
  fail(error: unknown): void
  /** Ends a call whose client expects no response. */
  endSilently(): void
}

/**
 * Serves one Kafka API. As in Kafka, a request is handled only after all earlier requests of its connection have been
 * answered.
 */
export interface Handler<Request, Response> extends Operation<Request> {
  readonly api: Api<Request, Response>
  /** The broker role that the call needs. Unless it is `any`, only the master or leader handles the call. */
  readonly role: Role
  /** Returns the items of a change for the audit log. `none` for reads and for ordinary application traffic. */
  readonly audit:
    | ((request: Request, response: Draft<Response>, clientId: string) => readonly AuditItem[])
    | 'none'
  /** Whether the audit log merges repeats of the call into one counted entry. Default: false. */
  readonly isRepeated?: boolean
  /** Whether a request may start before earlier pipelined requests are answered. Default: false. */
  readonly isPipelined?: boolean
  /** For the role `any`: whether a follower, which may lag, forwards the request to the leader. Default: false. */
  prefersLeader?(request: Request): boolean
  /**
   * Handles a request. A thrown error is answered through `refuse`.
   * @returns the response; undefined if the handler ends the call itself, now or later
   */
  handle(request: Request, call: Call<Response>): Draft<Response> | Promise<Draft<Response>> | undefined
  /** Replaces `handle`, and the role and permission checks, for a large request that is streamed in parts. */
  handleParts?(request: Request, call: Call<Response>): PartSink
  /**
   * Builds a response that gives the same error to every item of a request.
   * @returns undefined if the connection must be closed instead
   */
  refuse(request: Request, error: ErrorFields, caller: KafkaCaller): Draft<Response> | undefined
}

export type AnyHandler = Handler<unknown, unknown>

/** Infers the types of a handler from its `api`. */
export function defineHandler<Request, Response>(
  handler: { readonly api: Api<Request, Response> } & NoInfer<Handler<Request, Response>>,
): AnyHandler {
  return handler as AnyHandler
}

/** A family of related Kafka calls, such as fetch or group management, with its lifecycle hooks. */
export interface ApiFamily {
  readonly handlers: readonly AnyHandler[]
  /** Called before the first request of a new connection. */
  connectionOpened?(connection: KafkaConnection): void
  connectionClosed?(connection: KafkaConnection): void
  /** Ends the family's waiting calls and timers. The broker is still open when this is called. */
  stop?(): void
}
