import { MqError } from '../../../base/errors.ts'
import type { Connection, ConnectionEvents } from '../../../base/host.ts'
import type { Turn } from '../../../base/turn.ts'
import { int32At, putInt32 } from '../../../protocol/bytes/big-endian.ts'
import type { BufferPool } from '../../../transport/buffer-pool.ts'
import { Output } from '../../../transport/output.ts'
import { WrappedConnection } from '../../../transport/wrapped-connection.ts'
import { RelayedConnection } from './relayed-connection.ts'
import type { RelayedClient } from './reported-ports.ts'

/** Frames between members: `bytes:int32 kind:uint8 content`, where `bytes` is the size of the content. */
export const FrameKind = {
  /** An empty keep-alive frame. */
  NOTHING: 0,
  /** This frame kind and the next four form the handshake. Their content is JSON. */
  HELLO: 1,
  CHALLENGE: 2,
  PROOF: 3,
  ACCEPTED: 4,
  REFUSED: 5,
  /** `MemberReport` as JSON. */
  REPORT: 6,
  /** A Raft engine message, in the format of `encodeEnvelope`. */
  MESSAGE: 7,
  /** `from:int64 end:int64`: asks for the first part of this range of the commit log. */
  FETCH: 8,
  /** `asked:int64 from:int64 bytes`: the response to FETCH. `from` exceeds `asked` if the log begins later. */
  LOG: 9,
  /** `number:int64 from:int64 path`: asks for a part of a derived file. An empty path asks for their list. */
  READ_FILE: 10,
  /** `number:int64 isFound:int64 bytes`: the response to READ_FILE. */
  FILE: 11,
  /** Requests the end offsets of queues whose messages have all expired. Has no content. */
  LIST_EXPIRED: 12,
  /** The response to LIST_EXPIRED, encoded by `ExpiredQueues`. */
  EXPIRED: 13,
  /** A request or response between replicas (`ReplicaCalls`). */
  CALL: 14,
  /** `asked:int64 end:int64`: the response to FETCH if the records up to `end` are lost. */
  GAP: 15,
} as const

const HEAD_BYTES = 5

/** Maximum frame content size before the peer is authenticated. */
const HANDSHAKE_BYTES_MAX = 4096
const FRAME_BYTES_MAX = 1024 * 1024 * 1024

const EMPTY = Buffer.alloc(0)

/** The error for a peer that does not speak the Raft group's protocol. */
export function wrongProtocolError(): MqError {
  return new MqError(
    'badFrame',
    'it does not speak as a member of a TernMQ group. Clients must use listenPort, and RocketMQ brokers (DLedger) cannot be members',
  )
}

export interface FrameEvents {
  /**
   * Handles a frame. The content is valid only during the call.
   * @throws an error to close the connection
   */
  frame(kind: number, content: Buffer): void
  closed(error: unknown): void
}

/** A connection between two members. All frames of a turn are sent in one write. */
export class FrameLink {
  events: FrameEvents
  /** Set when bytes arrive. `Peer.tick` clears it to detect silence. */
  isHeard = false
  readonly connection: Connection
  readonly #turn: Turn
  readonly #pool: BufferPool
  readonly #output: Output
  #bytesMax = HANDSHAKE_BYTES_MAX
  #partialFrame: Buffer = EMPTY
  #partialBytes = 0
  #needsFlush = false
  #isClosed = false
  #isReleased = false
  /** The handler for the connection's events once `release` has switched it to raw bytes. */
  #rawEvents: ConnectionEvents | undefined

  constructor(connection: Connection, { pool, turn }: { turn: Turn; pool: BufferPool }, events: FrameEvents) {
    this.connection = connection
    this.events = events
    this.#turn = turn
    this.#pool = pool
    this.#output = new Output(pool)
    connection.start({
      data: (chunk) => (this.#rawEvents ? this.#rawEvents.data(chunk) : this.#onData(chunk)),
      drained: () => (this.#rawEvents ?? this.#output).drained(),
      closed: (error) => {
        this.#output.discard()
        this.#pool.release(this.#takePartialFrame())
        this.#rawEvents?.closed(error)
        if (this.#isReleased) this.events.closed(error)
        else this.#closed(error)
      },
    })
  }

  get unsentBytes(): number {
    return this.#output.bytes + this.connection.bufferedBytes
  }

  /** Raises the frame size limit once the peer is authenticated. */
  authenticated(): void {
    this.#bytesMax = FRAME_BYTES_MAX
  }

  send(kind: number, parts: readonly Buffer[]): void {
    if (this.#isClosed) return
    const output = this.#output
    let bytes = 0
    for (const part of parts) bytes += part.length
    output.reserve(HEAD_BYTES + bytes)
    putInt32(output.buffer, output.at, bytes)
    output.buffer[output.at + 4] = kind
    output.at += HEAD_BYTES
    for (const part of parts) output.at += part.copy(output.buffer, output.at)
    if (!this.#needsFlush) this.#turn.addSend(this.flush)
    this.#needsFlush = true
  }

  sendJson(kind: number, content: object): void {
    this.send(kind, [Buffer.from(JSON.stringify(content))])
  }

  /** Sends the frames now, instead of at the end of the turn. */
  readonly flush = (): void => {
    this.#needsFlush = false
    if (this.#isClosed) return
    this.#output.flush(this.connection)
    // Free the sent buffers here, because a busy connection never reports that it has drained.
    this.#output.drained(this.connection.bufferedBytes)
  }

  /**
   * Stops framing and returns the connection for raw bytes. The caller must `start` it at once. This link's own
   * listener then gets only `closed`.
   * @param client the client whose addresses and certificate the returned connection reports
   */
  release(client?: RelayedClient): Connection {
    this.flush()
    this.#isClosed = true
    this.#isReleased = true
    const released = client
      ? new RelayedConnection(this.connection, client)
      : new WrappedConnection(this.connection)
    released.start = (events): void => {
      this.#rawEvents = events
    }
    return released
  }

  /** Closes the connection after the pending frames are sent. */
  end(): void {
    this.flush()
    this.connection.end()
    this.#closed(undefined)
  }

  destroy(error?: unknown): void {
    this.connection.destroy()
    this.#closed(error)
  }

  #onData(chunk: Buffer): void {
    this.isHeard = true
    try {
      let at = 0
      while (at < chunk.length && !this.#isClosed)
        at = this.#partialBytes > 0 ? this.#readPartialFrame(chunk, at) : this.#readFrame(chunk, at)
    } catch (error) {
      this.destroy(error)
    }
  }

  /** Reads a new frame from the chunk, and returns the position after the consumed bytes. */
  #readFrame(chunk: Buffer, at: number): number {
    const end = chunk.length - at < HEAD_BYTES ? Number.POSITIVE_INFINITY : at + this.#frameBytes(chunk, at)
    if (end > chunk.length) return this.#readPartialFrame(chunk, at)
    this.events.frame(chunk[at + 4] as number, chunk.subarray(at + HEAD_BYTES, end))
    return end
  }

  #readPartialFrame(chunk: Buffer, at: number): number {
    const wanted = this.#partialBytes < HEAD_BYTES ? HEAD_BYTES : this.#frameBytes(this.#partialFrame, 0)
    if (this.#partialFrame.length < wanted) {
      const grown = this.#pool.take(wanted)
      this.#partialFrame.copy(grown, 0, 0, this.#partialBytes)
      this.#pool.release(this.#partialFrame)
      this.#partialFrame = grown
    }
    const rest = this.#partialFrame
    const taken = chunk.copy(
      rest,
      this.#partialBytes,
      at,
      Math.min(chunk.length, at + wanted - this.#partialBytes),
    )
    this.#partialBytes += taken
    if (this.#partialBytes === wanted && wanted === this.#frameBytes(rest, 0)) {
      this.#takePartialFrame()
      try {
        this.events.frame(rest[4] as number, rest.subarray(HEAD_BYTES, wanted))
      } finally {
        this.#pool.release(rest)
      }
    }
    return at + taken
  }

  #takePartialFrame(): Buffer {
    const rest = this.#partialFrame
    this.#partialFrame = EMPTY
    this.#partialBytes = 0
    return rest
  }

  #frameBytes(buffer: Buffer, at: number): number {
    const bytes = int32At(buffer, at)
    if (bytes >= 0 && bytes <= this.#bytesMax) return HEAD_BYTES + bytes
    throw wrongProtocolError()
  }

  #closed(error: unknown): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.events.closed(error)
  }
}
