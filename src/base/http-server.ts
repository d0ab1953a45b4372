/** A request of HTTP/1.1 whose head has arrived. */
export interface HttpRequest {
  readonly method: string
  /** Path and query, as they were sent. */
  readonly target: string
  /** @param name in lower case */
  header(name: string): string | undefined
  /** Can be read once. */
  readonly body: AsyncIterable<Buffer>
}

export interface HttpResponse {
  readonly status: number
  readonly headers: Readonly<Record<string, string>>
  /** Each part is created when the one before it is sent. */
  readonly body?: string | Iterable<string> | undefined
}

/** The connection of an `HttpParser`. */
export interface HttpEvents {
  request(request: HttpRequest, respond: (response: HttpResponse) => Promise<void>): void
  write(parts: readonly Buffer[], written: () => void): void
  end(): void
}

/** The server's side of HTTP/1.1, without a socket or a timer. */
export interface HttpParser {
  /** Keeps the chunk. Null: the connection is closed. */
  push(chunk: Buffer | null): void
}
