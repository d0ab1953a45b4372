import type { Exchange, Headers } from '../exchange.ts'

/** The parts of a request that a test sets. Default: a GET from this machine. */
export interface TestRequest {
  readonly method?: string
  readonly headers?: Headers
  readonly peer?: string
  readonly isTls?: boolean
  readonly json?: unknown
}

/** A request for tests, which records its response. */
export class TestExchange implements Exchange {
  readonly method: string
  readonly url: string
  readonly peer: string
  readonly local = '192.0.2.1'
  readonly isTls: boolean
  readonly closed: Promise<void>
  statusCode = 0
  headers: Headers = {}
  text = ''
  isDestroyed = false
  /** While it is set, the reader takes nothing. */
  held: (() => void)[] | undefined
  close = (): void => undefined
  readonly #given: TestRequest

  constructor(url: string, given: TestRequest = {}) {
    this.#given = given
    this.url = url
    this.method = given.method ?? (given.json === undefined ? 'GET' : 'POST')
    this.peer = given.peer ?? '127.0.0.1'
    this.isTls = given.isTls ?? false
    this.closed = new Promise((resolve) => {
      this.close = resolve
    })
  }

  /** The lines of the body, each as JSON. */
  get lines(): Record<string, unknown>[] {
    return this.text.split('\n').flatMap((line) => (line === '' ? [] : [JSON.parse(line)]))
  }

  get json(): Record<string, unknown> {
    return JSON.parse(this.text)
  }

  header(name: string): string | undefined {
    const type: Headers = this.#given.json === undefined ? {} : { 'content-type': 'application/json' }
    const all: Headers = { host: '127.0.0.1:8082', ...type, ...this.#given.headers }
    return all[name]
  }

  async body(bytesMax: number): Promise<Uint8Array | undefined> {
    const bytes = Buffer.from(JSON.stringify(this.#given.json) ?? '')
    return bytes.length > bytesMax ? undefined : bytes
  }

  head(statusCode: number, headers: Headers): void {
    this.statusCode = statusCode
    this.headers = headers
  }

  write(bytes: Uint8Array, onSent = (): void => undefined): void {
    this.text += Buffer.from(bytes).toString()
    if (this.held) this.held.push(onSent)
    else onSent()
  }

  /** Lets the reader take everything. */
  read(): void {
    const { held = [] } = this
    this.held = undefined
    for (const onSent of held) onSent()
  }

  end(): void {
    this.close()
  }

  destroy(): void {
    this.isDestroyed = true
    this.close()
  }
}
