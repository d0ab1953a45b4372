import { messageOf } from '../base/errors.ts'
import type { HttpEvents, HttpParser, HttpRequest, HttpResponse } from '../base/http-server.ts'
import { InputMemory } from './memory-account.ts'
import { SMALL_ITEM_BYTES } from './memory-budget.ts'
import { PeerConnection } from './peer-connection.ts'
import type { PeerLink } from './peer-link.ts'

/** The parser gets this many bytes at a time, which bounds the number of pipelined requests in memory. */
const PARSE_STEP_BYTES = 4096

/** A body's memory as a multiple of its size: its chunks, their concatenation, its text, and the parsed value. */
const BODY_COPY_COUNT = 4

export interface HttpService {
  parserOf(events: HttpEvents): HttpParser
  respond(request: HttpRequest, connection: HttpConnection): Promise<HttpResponse>
}

/** An HTTP/1.1 connection. It serves one request at a time, and reads a body only if the service asks for it. */
export class HttpConnection extends PeerConnection {
  readonly #link: PeerLink
  readonly #service: HttpService
  readonly #parser: HttpParser
  #unparsed: Buffer = Buffer.alloc(0)
  #headBytes = 0
  #bodyBytes = 0
  #wantsBody = false
  /** Memory to reserve before the body is read: its declared size, or the size limit if the body turns out larger. */
  #expectedBytes = 0
  readonly #onResponded: (() => void)[] = []
  #serving: Promise<void> = Promise.resolve()

  constructor(link: PeerLink, service: HttpService) {
    super(link)
    this.#link = link
    this.#service = service
    this.#parser = service.parserOf({
      request: (request, respond) => {
        this.#headBytes = 0
        this.onWaitStart()
        this.#serving = this.#serving.then(() => this.#serve(request, respond))
      },
      write: (parts, written) => {
        for (const part of parts) this.output.append(part)
        this.whenWritten(() => link.clock.endOfTurn(written))
      },
      end: () => this.end(),
    })
    this.start()
  }

  /** Reads the body of the current request. Returns undefined if it is too large. */
  async bodyOf(request: HttpRequest, bytesMax: number): Promise<Buffer | undefined> {
    const statedBytes = Number(request.header('content-length') ?? 0)
    if (statedBytes > bytesMax) return undefined
    this.#expectedBytes = statedBytes
    const parts: Buffer[] = []
    this.#wantsBody = true
    this.wake()
    try {
      for await (const part of request.body) {
        this.#bodyBytes += part.length
        this.countMemory(part.length)
        if (this.#bodyBytes > bytesMax) return undefined
        if (this.#bodyBytes > Math.max(statedBytes, SMALL_ITEM_BYTES)) this.#expectedBytes = bytesMax
        parts.push(part)
      }
      return Buffer.concat(parts)
    } finally {
      this.#wantsBody = false
      this.#expectedBytes = 0
    }
  }

  /** Calls back when the response to the current request is sent, or has failed. */
  whenResponded(callback: () => void): void {
    this.#onResponded.push(callback)
  }

  override isBackedUp(bytesMax?: number): boolean {
    return (
      (this.inFlightCount > Number(this.#wantsBody) && this.#unparsed.length > 0) ||
      super.isBackedUp(bytesMax)
    )
  }

  protected override received(chunk: Buffer): void {
    this.#unparsed = Buffer.concat([this.#unparsed, chunk])
    this.countMemory(chunk.length)
  }

  /** Feeds the HTTP parser. Returns false for a partial request, so that the request's time limit keeps running. */
  protected override handleNext(): boolean {
    while (this.#unparsed.length > 0) {
      if (this.isBackedUp()) return true
      if (this.input instanceof InputMemory && !this.input.admits(BODY_COPY_COUNT * this.#expectedBytes))
        return false
      const step = this.#unparsed.subarray(0, PARSE_STEP_BYTES)
      this.#unparsed = this.#unparsed.subarray(step.length)
      this.countMemory(-step.length)
      if (this.inFlightCount === 0) this.#headBytes += step.length
      this.#parser.push(step)
    }
    return false
  }

  protected override get partialRequestBytes(): number {
    return this.#wantsBody ? this.#bodyBytes + 1 : this.#headBytes
  }

  protected override closed(): void {
    this.#parser.push(null)
  }

  async #serve(request: HttpRequest, respond: (response: HttpResponse) => Promise<void>): Promise<void> {
    try {
      if (!this.isClosed) await respond(await this.#service.respond(request, this))
    } catch (error) {
      if (!this.isClosed)
        this.#link.log.warn(
          { peer: this.address, error: messageOf(error) },
          'could not complete an HTTP response',
        )
      this.destroy()
    }
    this.countMemory(-this.#bodyBytes)
    this.#bodyBytes = 0
    if (this.input instanceof InputMemory) this.input.handled()
    for (const callback of this.#onResponded.splice(0)) callback()
    this.onWaitEnd()
  }
}
