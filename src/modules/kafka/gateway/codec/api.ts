import type { Draft, Type } from './schema.ts'
import type { WireReader } from './wire-reader.ts'
import type { WireWriter } from './wire-writer.ts'

/** The definition of one Kafka API, with the versions that this broker supports. */
export interface Api<Request, Response> {
  readonly key: number
  readonly name: string
  readonly versionMin: number
  readonly versionMax: number
  /** Whether ApiVersions omits the API, because this broker only returns an error for it. Default: false. */
  readonly isUnlisted?: boolean
  /** The minimum version to advertise in ApiVersions, if clients need a lower one. Default: `versionMin`. */
  readonly listedVersionMin?: number
  /** The highest version for clients that mistake an all-zero topic id for a real one. Default: `versionMax`. */
  readonly versionMaxWithoutIds?: number
  /** The highest version that uses topic names, if later versions use only topic ids. Default: `versionMax`. */
  readonly versionMaxByName?: number
  /** First version with compact lengths and tagged fields. Omitted if none has them. */
  readonly flexibleSince?: number
  readonly request: Type<Request>
  readonly response: Type<Response>
}

export type AnyApi = Api<unknown, unknown>
export type RequestOf<Of> = Of extends Api<infer Request, unknown> ? Request : never
export type ResponseOf<Of> = Of extends Api<unknown, infer Response> ? Response : never

export const API_VERSIONS_KEY = 18

/** Infers the types of a call from its schemas. */
export function defineApi<Request, Response>(api: Api<Request, Response>): Api<Request, Response> {
  return api
}

/** The header fields that a request shares with its response. */
export interface CallHeader {
  readonly version: number
  readonly correlationId: number
}

export function isFlexible(api: AnyApi, version: number): boolean {
  return api.flexibleSince !== undefined && version >= api.flexibleSince
}

/**
 * Writes the frame of a response:
 *
 *     size:int32  correlationId:int32  [tagged fields]  body
 *
 * The ApiVersions header has no tagged fields, because the client does not know the broker's versions yet.
 */
export function writeResponse<Response>(
  writer: WireWriter,
  api: Api<unknown, Response>,
  { correlationId, version }: CallHeader,
  response: Draft<Response>,
): void {
  writer.begin(isFlexible(api, version))
  writer.int32(0)
  writer.int32(correlationId)
  if (api.key !== API_VERSIONS_KEY) writer.emptyTags()
  api.response.write(writer, response, version)
  writer.endFrame()
}

/**
 * Reads what follows the client id in the frame of a request:
 *
 *     size:int32  key:int16  version:int16  correlationId:int32  clientId:string  [tagged fields]  body
 *
 * @throws MqError badBody
 */
export function readRequest<Request>(
  reader: WireReader,
  api: Api<Request, unknown>,
  version: number,
): Request {
  reader.isFlexible = isFlexible(api, version)
  reader.skipTags()
  return api.request.read(reader, version)
}
