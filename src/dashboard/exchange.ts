export type Headers = Readonly<Record<string, string>>

/** The head of an HTTP request (method, URL, headers), and facts about its connection. */
export interface WebRequest {
  readonly method: string
  /** The request target: the URL's path and query. */
  readonly url: string
  /**
   * Returns a request header.
   * @param name in lowercase
   */
  header(name: string): string | undefined
  /** IP address of the other end of the connection. */
  readonly peer: string
  /** The local IP address of the connection. */
  readonly local: string
  readonly isTls: boolean
}

/** The response to a request. After its connection has closed, the methods have no effect. */
export interface Reply {
  head(statusCode: number, headers: Headers): void
  /**
   * Writes part of the body.
   * @param onSent called when the socket has accepted the bytes
   */
  write(bytes: Uint8Array, onSent?: () => void): void
  end(): void
  /** Closes the connection, so that an incomplete response does not look complete. */
  destroy(): void
}

/** An HTTP request together with its response. */
export interface Exchange extends WebRequest, Reply {
  /** Reads the request body. Undefined if it is longer than `bytesMax`, or does not arrive. */
  body(bytesMax: number): Promise<Uint8Array | undefined>
  /** Resolves when the response has been sent, or its connection has closed. */
  readonly closed: Promise<void>
}

export const JSON_TYPE = 'application/json; charset=utf-8'

/** Sends a whole response. */
export function send(reply: Reply, statusCode: number, headers: Headers, body: Uint8Array): void {
  reply.head(statusCode, { ...headers, 'content-length': String(body.length) })
  reply.write(body)
  reply.end()
}

export function sendJson(reply: Reply, statusCode: number, content: unknown, headers: Headers = {}): void {
  send(reply, statusCode, { ...headers, 'content-type': JSON_TYPE }, Buffer.from(JSON.stringify(content)))
}
