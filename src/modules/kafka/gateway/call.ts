import type { Operation } from '../../../access/operation.ts'
import type { Access, Action } from '../../../auth/policy.ts'
import type { AuditItem } from './audit/audit-items.ts'
import type { Api } from './codec/api.ts'
import type { Draft } from './codec/schema.ts'
import type { KafkaConnection, PartSink } from './kafka-connection.ts'
import type { ErrorFields, Role } from './refusal.ts'

/** The client of one request. Its checks use the `Caller` of its connection. */
export interface KafkaCaller {
  readonly connection: KafkaConnection
  readonly version: number
  /** Empty if the client has sent none. */
  readonly clientId: string
  /** Whether its user has a permission. A refusal is logged, unless `isQuiet`. */
  mayDo(access: Access, isQuiet?: boolean): boolean
  /** `mayDo` for a topic, by its Kafka name. */
  mayUseTopic(name: string, anyOf: readonly Action[], isQuiet?: boolean): boolean
}

/** A request that must get one response. Later ones are ignored. */
export interface Call<Response> extends KafkaCaller {
  /** Encodes the response at once, so its buffers may be reused afterwards. */
  respond(response: Draft<Response>): void
  /** Responds with the result of the handler's `refuse`. */
  fail(error: unknown): void
  /** Ends a call whose client expects no response. */
  endSilently(): void
}

/**
 * Serves one of Kafka's calls. As in Kafka, a request is handled when the earlier ones of its connection have
 * their responses.
 */
export interface Handler<Request, Response> extends Operation<Request> {
  readonly api: Api<Request, Response>
  /** Unless it is `any`, only the master or leader handles the call. */
  readonly role: Role
  /** Returns the parts of a change with their outcomes. `none` for reads, and for the work of applications. */
  readonly audit:
    | ((request: Request, response: Draft<Response>, clientId: string) => readonly AuditItem[])
    | 'none'
  /** Whether the audit log counts repeats in one entry. Default: false. */
  readonly isRepeated?: boolean
  /** Whether it need not wait for earlier calls of the same kind. Default: false. */
  readonly isPipelined?: boolean
  /** With the role `any`: whether a follower asks the leader first, because it may be behind. Default: false. */
  prefersLeader?(request: Request): boolean
  /**
   * An error that it throws leads to `refuse`.
   * @returns the response; undefined if the handler ends the call itself, now or later
   */
  handle(request: Request, call: Call<Response>): Draft<Response> | Promise<Draft<Response>> | undefined
  /** Replaces `handle`, and the checks of role and caller, for a request whose items follow in parts. */
  handleParts?(request: Request, call: Call<Response>): PartSink
  /**
   * Returns the response that gives one error to all parts of a request.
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

/** A part of the gateway. */
export interface Feature {
  readonly handlers: readonly AnyHandler[]
  /** Called before its first request. */
  connectionOpened?(connection: KafkaConnection): void
  connectionClosed?(connection: KafkaConnection): void
  /** Ends its waiting calls and its timers. The broker is still open. */
  stop?(): void
}
