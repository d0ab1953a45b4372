import type { Credentials } from '../../protocol/frame/signature.ts'

/** A request for a verb that has passed the rules of access. It is plain data, so another thread can take it. */
export interface ApiRequest {
  readonly method: string
  /** What follows `/api/v1/`: `topic/list`, `message/export.csv`. */
  readonly route: string
  readonly query: string
  /** Of a POST. */
  readonly body: Uint8Array | undefined
  /** Whether it accepts NDJSON. */
  readonly isStream: boolean
  readonly isReadOnly: boolean
  readonly caller: Caller
}

/** For whom a verb runs. */
export interface Caller {
  /** The session. Without one, the user and its address. */
  readonly owner: string
  /** Signs the requests. Undefined if no users exist. */
  readonly credentials: Credentials | undefined
  /** IP address of the browser or script. */
  readonly address: string
}

export const NDJSON_TYPE = 'application/x-ndjson'

export const OPENAPI_ROUTE = 'openapi.json'
