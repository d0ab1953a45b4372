/** The status of a response, and the start of its body. */
export interface PostResponse {
  readonly status: number
  readonly text: string
  /** The header Retry-After. */
  readonly retryAfter?: string | undefined
}

/** Sends JSON to a URL. Rejects when the signal aborts it. */
export type HttpPost = (url: URL, json: string, signal: AbortSignal) => Promise<PostResponse>

export type RequestHeaders = Readonly<Record<string, string>>
export type ResponseHeaders = Readonly<Record<string, unknown>>

/**
 * Reads a URL, and follows no redirect. It stops reading when the body is longer than `bytesMax`. Rejects when the
 * signal aborts it.
 */
export type HttpGet = (
  url: URL,
  options: { readonly headers: RequestHeaders; readonly bytesMax: number; readonly signal: AbortSignal },
) => Promise<{ readonly status: number; readonly body: Buffer }>

/** Sends binary bodies to HTTP servers, and returns the start of each response. */
export interface Uploads {
  /** Sends a POST. Follows no redirect, because another server must not get the headers. */
  post(
    url: URL,
    headers: RequestHeaders,
    body: Uint8Array,
    signal: AbortSignal,
  ): Promise<{ readonly status: number; readonly body: Buffer }>
  /** Returns an HTTP/2 client for this origin, which connects at its first request. */
  http2(origin: string): Http2Uploads
}

export interface Http2Uploads {
  /**
   * Resolves with the body when the stream has closed.
   * @param onHeaders called with the headers of the response, and with its trailers
   */
  request(
    headers: RequestHeaders,
    body: Uint8Array,
    onHeaders: (got: ResponseHeaders) => void,
  ): Promise<Buffer>
  close(): void
}
