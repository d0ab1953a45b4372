import type { AccessControl } from '../../../access/access-control.ts'
import { Caller } from '../../../access/caller.ts'
import type { Principal } from '../../../auth/authority.ts'
import { keptBytes } from '../../../base/own-memory.ts'
import { PeerConnection } from '../../../transport/peer-connection.ts'
import type { PeerLink } from '../../../transport/peer-link.ts'
import type { BodyPart, ProduceHead, ProducePart } from './codec/produce-parts.ts'
import { RequestSplitter } from './codec/request-splitter.ts'
import type { WireWriter } from './codec/wire-writer.ts'

/** Reading pauses when so many requests, or bytes of them, wait for an earlier one. */
const POSTPONED_COUNT_MAX = 64
const POSTPONED_BYTES_MAX = 1024 * 1024

/** Handles the requests of all connections. A buffer has a request without its size. */
export interface RequestSink {
  readonly access: AccessControl
  /** Whether it may be handled while earlier requests of this kind have no response. */
  isPipelined(buffer: Buffer, at: number): boolean
  /** @throws MqError if the connection must be closed */
  dispatch(connection: KafkaConnection, buffer: Buffer, at: number, end: number): void
  /** Begins the call of a request that arrives in parts. @returns undefined if it has closed the connection */
  dispatchHead(connection: KafkaConnection, head: ProduceHead): PartSink | undefined
}

/** Handles the rest of such a request. It responds only after the last part. */
export interface PartSink {
  take(part: BodyPart): void
}

type Postponed = Buffer | ProducePart

/** The place of a response in the order of its connection. */
export class Place {
  isReady = false
  /** The response, if it could not be sent at once. */
  bytes: Buffer | undefined
}

/** A connection of a Kafka client. Responses leave in the order of their requests. */
export class KafkaConnection extends PeerConnection {
  readonly caller: Caller
  /** The client's library and its version, if it has named them in ApiVersions. */
  software = { name: '', version: '' }
  /** The client ids of its first Produce and its first Fetch. */
  producesAs: string | undefined
  fetchesAs: string | undefined
  /** Whether the client gets the direct addresses of the brokers. */
  isDirect = false
  readonly requests: RequestSplitter
  readonly #link: PeerLink
  readonly #sink: RequestSink
  /** Of the requests that were handled, and whose responses are not sent. */
  readonly #places: Place[] = []
  #arePipelined = false
  /** Copies of the requests that wait for these. */
  readonly #postponed: Postponed[] = []
  #postponedBytes = 0
  #partSink: PartSink | undefined
  #resume: (() => void) | undefined

  /**
   * @param onOpened called before anything is read
   * @param user one that has logged in at another broker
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

  /** Takes the next place. It must be passed to `send`. */
  expect(): Place {
    const place = new Place()
    this.#places.push(place)
    this.began()
    return place
  }

  /** Copies a response that must not be sent yet. */
  keep(place: Place, frame: WireWriter): void {
    place.bytes = frame.take()
    if (!this.isClosed) this.countMemory(place.bytes.length)
  }

  /** @param frame omitted if the response was passed to `keep`, or if there is none */
  send(place: Place, frame?: WireWriter): void {
    if (this.isClosed) return
    const { output } = this
    const places = this.#places
    place.isReady = true
    if (frame && place === places[0]) frame.moveTo(output)
    else if (frame) this.keep(place, frame)
    while (places[0]?.isReady) {
      const { bytes } = places.shift() as Place
      if (bytes) {
        output.append(bytes)
        this.countMemory(-bytes.length)
      }
      this.ended()
    }
    if (output.bytes > 0) this.markDirty()
    // continue later: the store may be the caller, and must not get a message during its callback
    if (places.length === 0 && this.#postponed.length > 0) this.#link.turn.addWork(this.#continue)
  }

  /** A client that waits for a response is not idle. A rebalance can take many minutes. */
  override endLateRequests(nowMs: number): boolean {
    if (this.#places.length > 0) this.lastActiveMs = nowMs
    return false
  }

  protected override get restBytes(): number {
    return this.requests.restBytes
  }

  protected override received(chunk: Buffer): void {
    this.requests.push(chunk)
  }

  protected override keepRest(): void {
    this.requests.hold()
  }

  protected override dropRest(): void {
    this.requests.clear()
  }

  protected override handleNext(): boolean {
    const first = this.#postponed[0]
    if (first && ('kind' in first ? this.#admitsParts : this.#admits(first, 0))) {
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
    if (part && isFirst && this.#admitsParts) this.#handlePart(part)
    else if (part)
      this.#postpone(part.kind === 'batch' ? { ...part, records: keptBytes(part.records) } : part)
    else if (isFirst && this.#admits(buffer, at)) this.#handle(buffer, at, end)
    else this.#postpone(keptBytes(buffer.subarray(at, end)))
  }

  #admits(buffer: Buffer, at: number): boolean {
    return this.#places.length === 0 || (this.#arePipelined && this.#sink.isPipelined(buffer, at))
  }

  get #admitsParts(): boolean {
    return this.#places.length === 0 || this.#arePipelined
  }

  /**
   * Reading pauses after some bytes until nothing is in flight. So while a request arrives, only its batches count
   * as in flight, and not its call.
   */
  #handlePart(part: ProducePart): void {
    const sink = this.#partSink
    if (part.kind === 'head') {
      this.#arePipelined = true
      this.#partSink = this.#sink.dispatchHead(this, part)
      if (this.#partSink) this.ended()
      return
    }
    if (part.kind === 'end') {
      this.#partSink = undefined
      this.began()
    }
    sink?.take(part)
    this.countRequest(bytesOf(part))
  }

  #handle(buffer: Buffer, at: number, end: number): void {
    const { onBareFrame } = this.requests
    this.#arePipelined = !onBareFrame && this.#sink.isPipelined(buffer, at)
    if (onBareFrame) onBareFrame(buffer.subarray(at, end))
    else this.#sink.dispatch(this, buffer, at, end)
    this.countRequest(end - at)
  }

  /** Reading continues for a while, because only that shows when the client has gone. */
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

  readonly #continue = (): void => {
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
