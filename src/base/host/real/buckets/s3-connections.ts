import http, { type ClientRequest, type IncomingHttpHeaders, type IncomingMessage } from 'node:http'
import https from 'node:https'
import type { OnReadOpts, Socket } from 'node:net'
import { createSecureContext } from 'node:tls'
import type { ByteRange } from '../../../bucket.ts'
import type { Clock, Timer } from '../../../host.ts'
import type { S3Account } from './s3-account.ts'
import { ResponseContent } from './s3-content.ts'
import type { EnvVariables, RequestHead } from './s3-packages.ts'
import { problemOfConnection, problemOfProxy, S3Problem } from './s3-problems.ts'
import { proxyOf, requestTo, TunnelAgent } from './s3-proxy.ts'

/** All connections read into one buffer. New memory for each read would cause many full garbage collections. */
const onread: OnReadOpts = {
  buffer: Buffer.allocUnsafeSlow(256 << 10),
  callback(this: Socket, bytes: number, buffer: Uint8Array): boolean {
    this.emit('data', buffer.subarray(0, bytes))
    return true
  },
}

/** HTTP agent options. `timeout` closes unused connections before servers and NAT gateways drop them. */
const AGENT_OPTIONS = { keepAlive: true, maxSockets: 64, timeout: 15_000, onread }
const CONNECT_TIMEOUT_MS = 4000
const RETRY_CONNECT_MS = 12_000
/** How long to wait for `100 Continue` before sending the body anyway. Some proxies never send it. */
const CONTINUE_MS = 1000
const BYTES_BEFORE_PAUSE = 288 << 10
const REFUSAL_WAIT_MS = 250

interface OutgoingRequest {
  readonly url: URL
  readonly head: RequestHead
  readonly chunks: AsyncIterable<Buffer> | undefined
  readonly range: ByteRange | undefined
  readonly isRepeated: boolean
  /** Idle timeout of the request: the longest time without progress. */
  readonly idleMs: number
  /** The HTTP proxy that forwards this request. Only set for requests without TLS. */
  readonly forwarder?: URL | undefined
}

export interface Reply {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  readonly content: Buffer
}

/** The HTTP connections of a bucket. */
export class S3Connections {
  readonly #httpAgent = new http.Agent(AGENT_OPTIONS)
  readonly #httpsAgent: https.Agent
  readonly #exchanges = new Set<HttpExchange>()
  readonly #pool: Pool
  readonly #variables: EnvVariables

  constructor(clock: Clock, { ca, variables }: S3Account) {
    this.#pool = { clock, progressMs: 0 }
    this.#variables = variables
    this.#httpsAgent = new TunnelAgent(variables, {
      ...AGENT_OPTIONS,
      ...(ca && { ca, secureContext: createSecureContext({ ca }) }),
    })
  }

  /**
   * Sends a request. Settles only when the body chunks are no longer in use, as a retry may share their buffer.
   * @throws S3Problem, or the error from reading the chunks
   */
  async send(sending: OutgoingRequest): Promise<Reply> {
    const { url } = sending
    const proxy = proxyOf(url, this.#variables)
    // Forward plain HTTP instead of tunnelling it, because proxies often allow tunnels only to port 443.
    const forwarder = url.protocol === 'http:' ? proxy : undefined
    const exchange = new HttpExchange(
      this.#request(sending, forwarder),
      { ...sending, forwarder },
      this.#pool,
    )
    this.#exchanges.add(exchange)
    try {
      const reply = await exchange.run()
      const isOfProxy =
        reply.status >= 400 && !reply.content.includes('<Code>') && !reply.headers['retry-after']
      if (forwarder && isOfProxy && /^(403|407|50[234])$/.test(String(reply.status)))
        throw problemOfProxy(reply.status, forwarder, url)
      return reply
    } finally {
      this.#exchanges.delete(exchange)
    }
  }

  close(): void {
    for (const exchange of this.#exchanges) exchange.fail(new S3Problem('closed'))
    this.#httpAgent.destroy()
    this.#httpsAgent.destroy()
  }

  #request(
    { url, head: { method, path, headers } }: OutgoingRequest,
    forwarder: URL | undefined,
  ): ClientRequest {
    const [client, agent] =
      (forwarder ?? url).protocol === 'https:' ? [https, this.#httpsAgent] : [http, this.#httpAgent]
    try {
      if (forwarder) return requestTo(forwarder, { method, path: url.origin + path, headers, agent })
      return client.request(url, { method, path, headers, agent })
    } catch (error) {
      throw problemOfConnection(error, url)
    }
  }
}

interface Pool {
  readonly clock: Clock
  /** Time of the last progress on any connection. A queued request does not time out while this advances. */
  progressMs: number
}

/** One request with its response. */
class HttpExchange {
  readonly #request: ClientRequest
  readonly #sending: OutgoingRequest
  readonly #pool: Pool
  #timer: Timer
  #progressMs: number
  #result: Reply | S3Problem | undefined
  #isRefused = false
  #wake: (() => void) | undefined

  constructor(request: ClientRequest, sending: OutgoingRequest, pool: Pool) {
    this.#request = request
    this.#sending = sending
    this.#pool = pool
    this.#progressMs = pool.clock.monoMs()
    this.#timer = pool.clock.after(Math.min(sending.idleMs, CONNECT_TIMEOUT_MS), this.#checkTimeout)
    request.on('error', this.fail)
    request.on('socket', () => {
      this.#progressMs = Math.max(this.#progressMs, pool.progressMs)
    })
    request.on('response', (response) => this.#failOnThrow(() => this.#receive(response)))
  }

  async run(): Promise<Reply> {
    try {
      await this.#upload()
      while (!this.#result) await this.#waitFor()
      if (this.#result instanceof S3Problem) throw this.#result
      return this.#result
    } finally {
      this.#timer.cancel()
      if (!this.#request.writableEnded) this.#request.destroy()
    }
  }

  readonly fail = (error: unknown): void => {
    const { forwarder, url } = this.#sending
    const isOfProxy = forwarder && !(error instanceof S3Problem)
    this.#end(isOfProxy ? problemOfProxy(error, forwarder, url) : problemOfConnection(error, url))
    this.#request.destroy()
  }

  /**
   * Sends the body. A retry pauses after its first bytes: the S3 server versitygw sends `100 Continue`, refuses after
   * 264 KiB and closes, and a write would fail before Node.js has read the response.
   */
  async #upload(): Promise<void> {
    const { head, chunks = [], isRepeated } = this.#sending
    if (head.headers.expect) await this.#pause(CONTINUE_MS, (done) => this.#request.once('continue', done))
    let bytesToPause = isRepeated ? BYTES_BEFORE_PAUSE : Number.POSITIVE_INFINITY
    for await (let chunk of chunks) {
      if (chunk.length > bytesToPause) {
        await this.#write(chunk.subarray(0, bytesToPause))
        await this.#pause(REFUSAL_WAIT_MS)
        chunk = chunk.subarray(bytesToPause)
        bytesToPause = Number.POSITIVE_INFINITY
      }
      bytesToPause -= chunk.length
      if (this.#result || this.#isRefused) return this.#refuseEarlySuccess()
      await this.#write(chunk)
    }
    this.#request.end()
  }

  async #write(chunk: Buffer): Promise<void> {
    await this.#waitFor((done) => this.#request.write(chunk, done))
    if (!this.#result) this.#recordProgress()
  }

  async #pause(delayMs: number, start?: (done: () => void) => unknown): Promise<void> {
    const timer = this.#pool.clock.after(delayMs, () => this.#wake?.())
    await this.#waitFor(start)
    timer.cancel()
  }

  #refuseEarlySuccess(): void {
    if (this.#isRefused || this.#result instanceof S3Problem) return
    throw new S3Problem(`${this.#sending.url.origin} confirmed an object before it was sent`, 'retryOnce')
  }

  /** Waits until `start` calls back or the request has a result. */
  #waitFor(start?: (done: () => void) => unknown): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve
      if (this.#result) resolve()
      else start?.(resolve)
    })
  }

  #receive(response: IncomingMessage): void {
    const { statusCode: status = 0, headers } = response
    this.#isRefused = status >= 300
    this.#recordProgress()
    response.on('error', this.fail)
    const content = new ResponseContent(response, this.#sending.range)
    const end = (): void => this.#failOnThrow(() => this.#end({ status, headers, content: content.end() }))
    response.on('end', end)
    response.on('data', (chunk: Buffer) => {
      this.#recordProgress()
      if (content.add(chunk)) return
      end()
      this.#request.destroy()
    })
  }

  #failOnThrow(work: () => void): void {
    try {
      work()
    } catch (error) {
      this.fail(error)
    }
  }

  #end(result: Reply | S3Problem): void {
    this.#result ??= result
    this.#timer.cancel()
    this.#wake?.()
  }

  #recordProgress(): void {
    this.#progressMs = this.#pool.clock.monoMs()
    this.#pool.progressMs = this.#progressMs
  }

  readonly #checkTimeout = (): void => {
    const { socket } = this.#request
    const { clock, progressMs } = this.#pool
    const sinceMs = socket ? this.#progressMs : Math.max(this.#progressMs, progressMs)
    const { forwarder, idleMs, isRepeated, url } = this.#sending
    const connectMs = isRepeated ? RETRY_CONNECT_MS : CONNECT_TIMEOUT_MS
    const restMs = sinceMs + (socket?.connecting ? connectMs : idleMs) - clock.monoMs()
    if (restMs >= 1) this.#timer = clock.after(restMs, this.#checkTimeout)
    else if (forwarder && socket?.connecting) this.fail(new Error('no response in time'))
    else
      this.fail(
        new S3Problem(`${url.origin} does not respond in time`, socket?.connecting ? 'retryOnce' : 'wait'),
      )
  }
}
