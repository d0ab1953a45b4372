/** A request of HTTP/1.1 whose head has arrived. */
export interface HttpRequest {
  readonly method: string
  /** Path and query, as they were sent. */
  readonly target: string
  /** @param name in lower case */
  header(name: string): string | undefined
  /** The request body. It can be read only once. */
  readonly body: AsyncIterable<Buffer>
}

export interface HttpResponse {
  readonly status: number
  readonly headers: Readonly<Record<string, string>>
  /** The response body. The parts of an iterable are produced one at a time, as they are sent. */
  readonly body?: string | Iterable<string> | undefined
}

/** Callbacks through which an `HttpParser` delivers requests and writes to its connection. */
export interface HttpEvents {
  request(request: HttpRequest, respond: (response: HttpResponse) => Promise<void>): void
  write(parts: readonly Buffer[], written: () => void): void
  end(): void
}

/** The server's side of HTTP/1.1, without a socket or a timer. */
export interface HttpParser {
  /** Feeds received bytes to the parser, which keeps the buffer. Null means that the connection is closed. */
  push(chunk: Buffer | null): void
}
