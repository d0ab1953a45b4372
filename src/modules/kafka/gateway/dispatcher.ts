import type { AccessControl } from '../../../access/access-control.ts'
import { MqError } from '../../../base/errors.ts'
import { apiVersionsHandler } from './api-versions.ts'
import type { AnyHandler } from './call.ts'
import { API_VERSIONS_KEY, readRequest } from './codec/api.ts'
import { ErrorCode } from './codec/error-code.ts'
import { PRODUCE_FORMAT, type ProduceHead } from './codec/produce-parts.ts'
import { WireReader } from './codec/wire-reader.ts'
import { WireWriter } from './codec/wire-writer.ts'
import { serveAtFollower } from './forwarding/to-leader.ts'
import type { KafkaConnection, PartSink, RequestSink } from './kafka-connection.ts'
import type { GatewayParts } from './kafka-parts.ts'
import { type CallParts, RunningCall } from './running-call.ts'

/** Decodes each request and calls its handler. Kafka's protocol has no response for an unreadable request. */
export class Dispatcher implements RequestSink {
  readonly access: AccessControl
  readonly #parts: CallParts
  /** The handlers by Kafka API key. */
  readonly #handlers = new Map<number, AnyHandler>()
  readonly #reader = new WireReader()

  constructor(parts: GatewayParts, handlers: readonly AnyHandler[]) {
    this.access = parts.access
    this.#parts = { ...parts, writer: new WireWriter() }
    for (const handler of [
      apiVersionsHandler(
        parts,
        handlers.map(({ api }) => api),
      ),
      ...handlers,
    ])
      this.#handlers.set(handler.api.key, handler)
  }

  isPipelined(buffer: Buffer, at: number): boolean {
    return this.#handlers.get(buffer.readInt16BE(at))?.isPipelined === true
  }

  dispatch(connection: KafkaConnection, buffer: Buffer, at: number, end: number): void {
    const reader = this.#reader.begin(buffer, at, end)
    const key = reader.int16()
    const version = reader.int16()
    const correlationId = reader.int32()
    const handler = this.#handlers.get(key)
    if (!handler)
      throw new MqError(
        'notSupported',
        `this broker does not have the call with Kafka's key ${key}. Is the client one for Kafka?`,
      )
    const { api } = handler
    if (version < api.versionMin || version > api.versionMax) {
      this.#refuseVersion(connection, handler, version, correlationId)
      return
    }
    if (!connection.hasRequiredLogin(handler)) {
      connection.destroy()
      return
    }
    const clientId = reader.string() ?? ''
    const request = readRequest(reader, api, version)
    const call = new RunningCall(this.#parts, connection, handler, {
      version,
      correlationId,
      clientId,
      request,
    })
    if (this.#parts.cluster.isLeader) call.run()
    else serveAtFollower(this.#parts, call, { handler, request, bytes: buffer.subarray(at, end) })
  }

  dispatchHead(connection: KafkaConnection, head: ProduceHead): PartSink | undefined {
    const handler = this.#handlers.get(PRODUCE_FORMAT.key)
    if (handler?.handleParts && connection.hasRequiredLogin(handler))
      return handler.handleParts(head.request, new RunningCall(this.#parts, connection, handler, head))
    connection.destroy()
    return undefined
  }

  /** Refuses an unsupported version. ApiVersions gets a version 0 response, so a newer client can downgrade. */
  #refuseVersion(
    connection: KafkaConnection,
    handler: AnyHandler,
    version: number,
    correlationId: number,
  ): void {
    const { key, name, versionMin, versionMax } = handler.api
    const errorMessage = `${name} has the versions ${versionMin} to ${versionMax}, but the client uses ${version}. Let it ask for the versions, or update it`
    if (key !== API_VERSIONS_KEY) throw new MqError('notSupported', errorMessage)
    const given = { version: 0, correlationId, clientId: '', request: undefined }
    const call = new RunningCall(this.#parts, connection, handler, given)
    call.refuse({ errorCode: ErrorCode.UNSUPPORTED_VERSION, errorMessage })
  }
}
