import {
  type Clock,
  type Connection,
  type ConnectionEvents,
  type Endpoint,
  LINGER_MS,
  type Timer,
} from '../../host.ts'
import { errnoError } from '../errno-error.ts'

/** Approximate interval of TCP retransmissions on an interrupted path. */
export const RETRY_MS = 1000

/** Overwrites a chunk after the call of `data`, to reveal code that keeps it without a copy. */
const INVALID_BYTE = 0xdb

/** The functions of the network that a connection uses. */
export interface NetworkLink {
  readonly clock: Clock
  /** Capacity of the kernel buffers of both ends, for one direction. */
  readonly bufferBytesMax: number
  /** When data that is sent now will arrive, unless the path is interrupted. */
  arrivalMs(): number
  isCut(from: string, to: string): boolean
  /** Splits a write into the pieces that are transferred. */
  pieces(bytes: Buffer): Buffer[]
  /** Called when an end of a connection is closed. */
  closed(connection: SimulatedConnection): void
}

/** Data in transit, or the end of the stream. */
interface Packet {
  readonly bytes: Buffer | undefined
  readonly atMs: number
}

/**
 * One end of a connection in a `SimulatedNetwork`. Data from the peer waits here until it has
 * arrived, the path is open and the owner reads. Up to `bufferBytesMax` waiting bytes count as
 * taken by the peer's kernel.
 */
export class SimulatedConnection implements Connection {
  readonly remote: Endpoint
  readonly local: Endpoint
  isVerified = false
  readonly #link: NetworkLink
  readonly #incoming: Packet[] = []
  #incomingBytes = 0
  #peer: SimulatedConnection | undefined
  #events: ConnectionEvents | undefined
  #error: Error | undefined
  #timer: Timer | undefined
  #lingerTimer: Timer | undefined
  #isResetPending = false
  #isPaused = false
  #isEnded = false
  #isClosed = false
  #mustCallDrained = false

  constructor(link: NetworkLink, local: Endpoint, remote: Endpoint) {
    this.#link = link
    this.local = local
    this.remote = remote
  }

  /** Creates both ends of a new connection. */
  static pair(
    link: NetworkLink,
    client: Endpoint,
    server: Endpoint,
  ): [SimulatedConnection, SimulatedConnection] {
    const near = new SimulatedConnection(link, client, server)
    const far = new SimulatedConnection(link, server, client)
    near.#peer = far
    far.#peer = near
    return [near, far]
  }

  get bufferedBytes(): number {
    return this.#peer ? Math.max(0, this.#peer.#incomingBytes - this.#link.bufferBytesMax) : 0
  }

  start(events: ConnectionEvents): void {
    this.#events = events
    if (this.#isClosed) this.#link.clock.after(0, () => events.closed(this.#error))
    else this.pump()
    this.#emitDrained()
  }

  write(bytes: Buffer): boolean {
    if (this.#isEnded || !this.#peer) return true
    if (this.#peer.#isClosed) {
      this.#scheduleReset()
      return true
    }
    for (const piece of this.#link.pieces(bytes)) this.#peer.#enqueuePacket(Buffer.from(piece))
    if (this.bufferedBytes === 0) return true
    this.#mustCallDrained = true
    return false
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    this.pump()
  }

  end(): void {
    if (this.#isEnded) return
    this.#isEnded = true
    this.#sendEnd()
    // incoming data is read and ignored, as in the real connection
    this.pump()
    if (!this.#isClosed) this.#lingerTimer = this.#link.clock.after(LINGER_MS, () => this.destroy())
  }

  destroy(): void {
    if (this.#isClosed) return
    this.#dropUnsent()
    this.#sendEnd()
    this.#close(undefined)
  }

  /** Resets the connection. The first `keepBytes` bytes in transit are still delivered, immediately. */
  reset(keepBytes: number): void {
    if (this.#isClosed) return
    this.#dropFromEnd(Math.max(0, this.#incomingBytes - keepBytes))
    const bytes = Buffer.concat(this.#incoming.map((parcel) => parcel.bytes ?? Buffer.alloc(0)))
    if (bytes.length > 0 && this.#isReading && !this.#isEnded) this.#passData(bytes)
    this.#close(errnoError('ECONNRESET', 'read', `${this.remote.host}:${this.remote.port}`))
  }

  /** Called when the other end has closed. This end gets a reset after one round trip, once the path is open. */
  #scheduleReset(): void {
    if (this.#isResetPending) return
    this.#isResetPending = true
    const wayMs = this.#link.arrivalMs() - this.#link.clock.monoMs()
    const report = (): void => {
      if (this.#link.isCut(this.remote.host, this.local.host)) this.#link.clock.after(RETRY_MS, report)
      else this.reset(0)
    }
    this.#link.clock.after(2 * wayMs, report)
  }

  /** The process of this end was killed: the kernel closes the connection, and no events are called. */
  abandon(): void {
    this.#events = undefined
    this.destroy()
  }

  /** Delivers data that has arrived if the owner reads and the path is open, and sets the timer for the next data. */
  pump(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    const [next] = this.#incoming
    if (!next || !this.#isReading || this.#link.isCut(this.remote.host, this.local.host)) return
    const waitMs = next.atMs - this.#link.clock.monoMs()
    this.#timer = this.#link.clock.after(Math.max(0, waitMs), () => this.#deliver())
  }

  /** Passes a chunk to the owner, then overwrites it: it is valid only during the call. */
  #passData(chunk: Buffer): void {
    this.#events?.data(chunk)
    chunk.fill(INVALID_BYTE)
  }

  get #isReading(): boolean {
    return !this.#isClosed && (this.#isEnded || (this.#events !== undefined && !this.#isPaused))
  }

  #deliver(): void {
    const nowMs = this.#link.clock.monoMs()
    const chunks: Buffer[] = []
    for (let next = this.#incoming[0]; next?.bytes && next.atMs <= nowMs; next = this.#incoming[0]) {
      chunks.push(next.bytes)
      this.#incoming.shift()
      this.#incomingBytes -= next.bytes.length
    }
    if (chunks.length > 0) {
      if (!this.#isEnded) this.#passData(chunks.length === 1 ? (chunks[0] as Buffer) : Buffer.concat(chunks))
      if (this.#peer) this.#peer.#emitDrained()
    } else if (this.#incoming[0] && this.#incoming[0].atMs <= nowMs) {
      this.#peerEnded()
    }
    this.pump()
  }

  /** A half-closed connection counts as closed: sends the remaining data, then closes this side too. */
  #peerEnded(): void {
    if (!this.#isEnded) this.#sendEnd()
    this.#close(undefined)
  }

  #sendEnd(): void {
    if (this.#peer) this.#peer.#enqueuePacket(undefined)
  }

  #dropUnsent(): void {
    if (this.#peer) this.#peer.#dropFromEnd(this.bufferedBytes)
  }

  #enqueuePacket(bytes: Buffer | undefined): void {
    if (this.#isClosed) return
    // A packet never arrives before an earlier one, because TCP does not reorder data.
    const atMs = Math.max(this.#link.arrivalMs(), this.#incoming.at(-1)?.atMs ?? 0)
    this.#incoming.push({ bytes, atMs })
    this.#incomingBytes += bytes?.length ?? 0
    if (this.#incoming.length === 1) this.pump()
  }

  #dropFromEnd(count: number): void {
    for (let left = count; left > 0; ) {
      const last = this.#incoming.pop()
      if (!last) return
      const length = last.bytes?.length ?? 0
      this.#incomingBytes -= Math.min(left, length)
      if (last.bytes && length > left) {
        this.#incoming.push({ bytes: last.bytes.subarray(0, length - left), atMs: last.atMs })
      }
      left -= length
    }
  }

  #emitDrained(): void {
    if (!this.#mustCallDrained || !this.#events || this.bufferedBytes > 0) return
    this.#mustCallDrained = false
    this.#link.clock.after(0, () => {
      if (!this.#isClosed) this.#events?.drained()
    })
  }

  #close(error: Error | undefined): void {
    if (this.#isClosed) return
    this.#isEnded = true
    this.#isClosed = true
    this.#error = error
    this.#timer?.cancel()
    this.#lingerTimer?.cancel()
    this.#incoming.length = 0
    this.#incomingBytes = 0
    this.#link.closed(this)
    const events = this.#events
    if (events) this.#link.clock.after(0, () => events.closed(error))
  }
}
