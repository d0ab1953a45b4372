import { topicAccess } from '../../../auth/accesses.ts'
import type { Access, Action } from '../../../auth/policy.ts'
import { MqError } from '../../../base/errors.ts'
import { storedTopicOf } from '../model/names.ts'
import { auditCall } from './audit/call-audit.ts'
import type { AnyHandler, Call } from './call.ts'
import { type CallHeader, writeResponse } from './codec/api.ts'
import type { Draft } from './codec/schema.ts'
import type { WireWriter } from './codec/wire-writer.ts'
import type { KafkaConnection, PendingResponse } from './kafka-connection.ts'
import type { GatewayParts } from './kafka-parts.ts'
import { type ErrorFields, errorFieldsOf, Refusal } from './refusal.ts'
import { RESPONSE_BYTES_MAX, RESPONSE_TOO_LARGE } from './response-budget.ts'

/** The dependencies that all calls of a gateway share. */
export interface CallParts extends GatewayParts {
  readonly writer: WireWriter
}

/** A request from its arrival to its response. */
export class RunningCall implements Call<unknown> {
  readonly connection: KafkaConnection
  readonly version: number
  readonly correlationId: number
  readonly clientId: string
  readonly #parts: CallParts
  readonly #handler: AnyHandler
  readonly #request: unknown
  /** The call's position in the connection's response order. Undefined after the response. */
  #pendingResponse: PendingResponse | undefined

  constructor(
    parts: CallParts,
    connection: KafkaConnection,
    handler: AnyHandler,
    given: CallHeader & { readonly clientId: string; readonly request: unknown },
  ) {
    this.#parts = parts
    this.connection = connection
    this.#handler = handler
    this.version = given.version
    this.correlationId = given.correlationId
    this.clientId = given.clientId
    this.#request = given.request
    this.#pendingResponse = connection.reserveResponse()
    parts.watcher?.began(handler.api, given.clientId)
  }

  run(): void {
    try {
      this.connection.caller.admit(this.#handler, this.#request)
      const result = this.#handler.handle(this.#request, this)
      if (result instanceof Promise)
        result.then((response) => this.respond(response)).catch((error) => this.fail(error))
      else if (result !== undefined) this.respond(result)
    } catch (error) {
      this.fail(error)
    }
  }

  mayDo(access: Access, isQuiet = false): boolean {
    return this.connection.caller.mayDo(access, isQuiet)
  }

  mayUseTopic(name: string, anyOf: readonly Action[], isQuiet = false): boolean {
    if (!this.#parts.access.authority) return true
    const stored = storedTopicOf(name)
    // Let an invalid name pass here, so that it is refused as invalid instead of unauthorized.
    return stored === undefined || this.mayDo(topicAccess(stored, anyOf), isQuiet)
  }

  respond(response: Draft<unknown>): void {
    const { connection } = this
    const { cluster, watcher, writer } = this.#parts
    const place = this.#pendingResponse
    const { api } = this.#handler
    if (!place) return
    if (!connection.isClosed) this.#write(response)
    this.#pendingResponse = undefined
    auditCall(this.#handler, this.#request, response, this)
    if (connection.isClosed) return
    if (writer.errorCode !== 0) watcher?.failed(api, writer.errorCode)
    if (connection.caller.awaitsCommit(this.#handler) && cluster.isLeader) {
      connection.holdResponse(place, writer)
      connection.caller.afterCommit(this.#handler, () => connection.send(place))
    } else connection.send(place, writer)
  }

  #write(response: Draft<unknown>): void {
    const { log, writer } = this.#parts
    const { api } = this.#handler
    writeResponse(writer, api, this, response)
    if (writer.size <= RESPONSE_BYTES_MAX) return
    log.warn({ call: api.name, bytes: writer.size }, 'a response to a Kafka client is too large')
    writeResponse(writer, api, this, this.#handler.refuse(this.#request, RESPONSE_TOO_LARGE, this) ?? {})
    // Close the connection if the response has no error field, or failed Metadata would look like an empty list.
    if (writer.errorCode === 0) this.connection.destroy()
  }

  /** Responds with the frame that the leader has returned for this request. */
  relay(frame: Buffer): void {
    const { writer } = this.#parts
    const place = this.#pendingResponse
    this.#pendingResponse = undefined
    writer.begin().raw(frame)
    if (place) this.connection.send(place, writer)
  }

  fail(error: unknown): void {
    const { api, role } = this.#handler
    if (!(error instanceof Refusal || error instanceof MqError))
      this.#parts.log.error({ err: error, call: api.name }, 'a request of a Kafka client has failed')
    this.refuse(errorFieldsOf(error, role))
  }

  refuse(error: ErrorFields): void {
    if (!this.#pendingResponse) return
    const response = this.#handler.refuse(this.#request, error, this)
    if (response !== undefined) this.respond(response)
    else {
      this.endSilently()
      this.connection.destroy()
    }
  }

  endSilently(): void {
    const place = this.#pendingResponse
    this.#pendingResponse = undefined
    if (place) this.connection.send(place)
  }
}
