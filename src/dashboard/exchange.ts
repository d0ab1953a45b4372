export type Headers = Readonly<Record<string, string>>

/** The start of an HTTP request, and its connection. */
export interface WebRequest {
  readonly method: string
  /** Path and query. */
  readonly url: string
  /** @param name in small letters */
  header(name: string): string | undefined
  /** IP address of the other end of the connection. */
  readonly peer: string
  /** IP address of this end. */
  readonly local: string
  readonly isTls: boolean
}

/** The response to a request. After its connection has closed, the methods have no effect. */
export interface Reply {
  head(statusCode: number, headers: Headers): void
  /** @param onSent called when the connection has taken the bytes */
  write(bytes: Uint8Array, onSent?: () => void): void
  end(): void
  /** Closes the connection, so that an incomplete response does not look complete. */
  destroy(): void
}

/** A request with its response. */
export interface Exchange extends WebRequest, Reply {
  /** Undefined if the body is longer than `bytesMax`, or does not arrive. */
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
