import type { AccessControl } from '../../../access/access-control.ts'
import { Caller } from '../../../access/caller.ts'
import type { Operation } from '../../../access/operation.ts'
import type { Principal } from '../../../auth/principal.ts'
import { unpooledCopy } from '../../../base/own-memory.ts'
import { PeerConnection } from '../../../transport/peer-connection.ts'
import type { PeerLink } from '../../../transport/peer-link.ts'
import type { BodyPart, ProduceHead, ProducePart } from './codec/produce-parts.ts'
import { RequestSplitter } from './codec/request-splitter.ts'
import type { WireWriter } from './codec/wire-writer.ts'
import { RangeSharing } from './fetch/range-sharing.ts'

/** Reading pauses when this many requests, or `POSTPONED_BYTES_MAX` of them, wait for an earlier request. */
const POSTPONED_COUNT_MAX = 64
const POSTPONED_BYTES_MAX = 1024 * 1024

/** Handles the requests of all connections. Requests are passed without their size prefix. */
export interface RequestSink {
  readonly access: AccessControl
  /** Whether the request may start while earlier pipelined requests are unanswered. */
  isPipelined(buffer: Buffer, at: number): boolean
  /** @throws MqError if the connection must be closed */
  dispatch(connection: KafkaConnection, buffer: Buffer, at: number, end: number): void
  /** Begins the call of a streamed request. @returns undefined if the connection was closed instead */
  dispatchHead(connection: KafkaConnection, head: ProduceHead): PartSink | undefined
}

/** Receives the remaining parts of a streamed request, and responds only after the last part. */
export interface PartSink {
  handlePart(part: BodyPart): void
}

type Postponed = Buffer | ProducePart

/** A reserved position in a connection's response order. */
export class PendingResponse {
  isReady = false
  /** The response, if it could not be sent at once. */
  bytes: Buffer | undefined
}

/** A connection of a Kafka client. Responses leave in the order of their requests. */
export class KafkaConnection extends PeerConnection {
  readonly caller: Caller
  /** The client's library and its version, if it has named them in ApiVersions. */
  software = { name: '', version: '' }
  /** The client ids of the connection's first Produce and first Fetch. */
  producesAs: string | undefined
  fetchesAs: string | undefined
  /** Whether the client uses `kafkaDirectPort`, and so gets the brokers' internal, not advertised, addresses. */
  isDirect = false
  /** Called before a request that needs a login, if the client has not used SASL. */
  onMissingLogin: (() => void) | undefined
  readonly rangeSharing = new RangeSharing()
  readonly requests: RequestSplitter
  readonly #link: PeerLink
  readonly #sink: RequestSink
  /** The requests that were dispatched, but whose responses are not sent yet, in order. */
  readonly #pendingResponses: PendingResponse[] = []
  #arePipelined = false
  /** Copies of the requests that wait until the earlier responses are sent. */
  readonly #postponed: Postponed[] = []
  #postponedBytes = 0
  #partSink: PartSink | undefined
  #resume: (() => void) | undefined

  /**
   * @param onOpened called before anything is read
   * @param user set for a forwarded call, whose user has logged in at another broker
   */
  constructor(
    link: PeerLink,
    sink: RequestSink,
    onOpened: (connection: KafkaConnection) => void,
    user?: Principal,
  ) {
    super(link)
    this.#link = link
    this.#sink = sink
    this.caller = new Caller(sink.access, { address: this.address, ip: this.remote.host }, user)
    this.requests = new RequestSplitter(this.input)
    onOpened(this)
    this.start()
  }

  /** Whether the client is logged in as a request requires. Logs a refusal. */
  hasRequiredLogin(operation: Operation<never>): boolean {
    if (this.caller.user === undefined && operation.permissions !== 'none') this.onMissingLogin?.()
    return this.caller.hasRequiredLogin(operation)
  }

  /** Reserves the next position in the response order. It must be passed to `send`. */
  reserveResponse(): PendingResponse {
    const place = new PendingResponse()
    this.#pendingResponses.push(place)
    this.onWaitStart()
    return place
  }

  /** Copies a response that must not be sent yet. */
  holdResponse(place: PendingResponse, frame: WireWriter): void {
    place.bytes = frame.take()
    if (!this.isClosed) this.countMemory(place.bytes.length)
  }

  /** Sends a response in order. @param frame omitted if it was passed to `holdResponse`, or if there is none */
  send(place: PendingResponse, frame?: WireWriter): void {
    if (this.isClosed) return
    const { output } = this
    const places = this.#pendingResponses
    place.isReady = true
    if (frame && place === places[0]) frame.moveTo(output)
    else if (frame) this.holdResponse(place, frame)
    while (places[0]?.isReady) {
      const { bytes } = places.shift() as PendingResponse
      if (bytes) {
        output.append(bytes)
        this.countMemory(-bytes.length)
      }
      this.onWaitEnd()
    }
    if (output.bytes > 0) this.markDirty()
    // Handle postponed requests later, because this may run in a store callback, which must not append messages.
    if (places.length === 0 && this.#postponed.length > 0) this.#link.turn.addWork(this.#handlePostponed)
  }

  /** Keeps a connection that waits for a response from counting as idle. A rebalance can take many minutes. */
  override endLateRequests(nowMs: number): boolean {
    if (this.#pendingResponses.length > 0) this.lastActiveMs = nowMs
    return false
  }

  protected override get partialRequestBytes(): number {
    return this.requests.restBytes
  }

  protected override received(chunk: Buffer): void {
    this.requests.push(chunk)
  }

  protected override copyUnhandledInput(): void {
    this.requests.hold()
  }

  protected override releaseInputBuffers(): void {
    this.requests.clear()
  }

  protected override handleNext(): boolean {
    const first = this.#postponed[0]
    if (first && ('kind' in first ? this.#canDispatchParts : this.#canDispatch(first, 0))) {
      this.#postponed.shift()
      this.#postponedBytes -= bytesOf(first)
      this.countMemory(-bytesOf(first))
      if ('kind' in first) this.#handlePart(first)
      else this.#handle(first, 0, first.length)
      return true
    }
    if (!this.requests.next()) return false
    this.#handleOrPostpone(first === undefined)
    return true
  }

  #handleOrPostpone(isFirst: boolean): void {
    const { buffer, at, end, part } = this.requests
    if (part && isFirst && this.#canDispatchParts) this.#handlePart(part)
    else if (part)
      this.#postpone(part.kind === 'batch' ? { ...part, records: unpooledCopy(part.records) } : part)
    else if (isFirst && this.#canDispatch(buffer, at)) this.#handle(buffer, at, end)
    else this.#postpone(unpooledCopy(buffer.subarray(at, end)))
  }

  #canDispatch(buffer: Buffer, at: number): boolean {
    return this.#pendingResponses.length === 0 || (this.#arePipelined && this.#sink.isPipelined(buffer, at))
  }

  get #canDispatchParts(): boolean {
    return this.#pendingResponses.length === 0 || this.#arePipelined
  }

  /**
   * Handles one part of a streamed Produce. Only its batches count as in flight, not the whole call: backpressure
   * pauses reading until nothing is in flight, so the rest of the request would never be read.
   */
  #handlePart(part: ProducePart): void {
    const sink = this.#partSink
    if (part.kind === 'head') {
      this.#arePipelined = true
      this.#partSink = this.#sink.dispatchHead(this, part)
      if (this.#partSink) this.onWaitEnd()
      return
    }
    if (part.kind === 'end') {
      this.#partSink = undefined
      this.onWaitStart()
    }
    sink?.handlePart(part)
    this.countRequest(bytesOf(part))
  }

  #handle(buffer: Buffer, at: number, end: number): void {
    const { onBareFrame } = this.requests
    this.#arePipelined = !onBareFrame && this.#sink.isPipelined(buffer, at)
    if (onBareFrame) onBareFrame(buffer.subarray(at, end))
    else this.#sink.dispatch(this, buffer, at, end)
    this.countRequest(end - at)
  }

  /** Queues a request behind earlier ones. Reading continues up to a limit, to notice if the client disconnects. */
  #postpone(request: Postponed): void {
    this.#postponed.push(request)
    this.#postponedBytes += bytesOf(request)
    this.countMemory(bytesOf(request))
    if (this.#postponed.length < POSTPONED_COUNT_MAX && this.#postponedBytes < POSTPONED_BYTES_MAX) return
    void this.exclusive(
      new Promise<void>((resolve) => {
        this.#resume = resolve
      }),
    )
  }

  readonly #handlePostponed = (): void => {
    const resume = this.#resume
    this.#resume = undefined
    if (resume) resume()
    else this.handleMore()
  }
}

function bytesOf(request: Postponed): number {
  if (!('kind' in request)) return request.length
  if (request.kind === 'topic') return request.name.length
  return request.kind === 'batch' ? request.records.length : 0
}
