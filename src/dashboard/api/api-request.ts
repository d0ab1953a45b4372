import type { Credentials } from '../../protocol/frame/signature.ts'

/** An API request that has passed the access checks. It is plain data, so it can be sent to a worker thread. */
export interface ApiRequest {
  readonly method: string
  /** The path after `/api/v1/`, such as `topic/list` or `message/export.csv`. */
  readonly route: string
  readonly query: string
  /** The body of a POST request. Undefined for other methods. */
  readonly body: Uint8Array | undefined
  /** Whether the client accepts a streamed NDJSON response. */
  readonly isStream: boolean
  readonly isReadOnly: boolean
  readonly caller: Caller
}

/** The user on whose behalf an API call runs. */
export interface Caller {
  /** Identifies the caller: the session id or, without a session, the user and address. */
  readonly owner: string
  /** The credentials that sign requests to the cluster. Undefined if no users exist. */
  readonly credentials: Credentials | undefined
  /** IP address of the browser or script. */
  readonly address: string
}

export const NDJSON_TYPE = 'application/x-ndjson'

export const OPENAPI_ROUTE = 'openapi.json'
