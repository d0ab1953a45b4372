import { MqError } from '../../../base/errors.ts'
import type { Connection, ConnectionEvents } from '../../../base/host.ts'
import type { Turn } from '../../../base/turn.ts'
import { int32At, putInt32 } from '../../../protocol/bytes/big-endian.ts'
import type { BufferPool } from '../../../transport/buffer-pool.ts'
import { Output } from '../../../transport/output.ts'
import { WrappedConnection } from '../../../transport/wrapped-connection.ts'
import { RelayedConnection } from './relayed-connection.ts'
import type { ClientEnds } from './reported-ports.ts'

/** Frames between members: `bytes:int32 kind:uint8 content`, where `bytes` is the size of the content. */
export const FrameKind = {
  /** Has no content. Shows that the connection works. */
  NOTHING: 0,
  /** The next five are the handshake, in JSON. */
  HELLO: 1,
  CHALLENGE: 2,
  PROOF: 3,
  ACCEPTED: 4,
  REFUSED: 5,
  /** `MemberReport` as JSON. */
  REPORT: 6,
  /** A message of the engine: see `encodeEnvelope`. */
  MESSAGE: 7,
  /** `from:int64 end:int64`: asks for the first part of this range of the commit log. */
  FETCH: 8,
  /** `asked:int64 from:int64 bytes`: the response. `from` is later if the log begins there. */
  LOG: 9,
  /** `number:int64 from:int64 path`: asks for a part of a derived file. An empty path asks for their list. */
  READ_FILE: 10,
  /** `number:int64 isFound:int64 bytes`: the response. */
  FILE: 11,
  /** Has no content. Asks for the ends of expired queues. */
  LIST_EXPIRED: 12,
  /** The response, from `ExpiredQueues`. */
  EXPIRED: 13,
  /** A message of `ReplicaCalls`. */
  CALL: 14,
  /** `asked:int64 end:int64`: the response to FETCH if the records up to `end` are lost. */
  GAP: 15,
} as const

const HEAD_BYTES = 5

/** Maximum content from someone who is not authenticated. */
const HANDSHAKE_BYTES_MAX = 4096
const FRAME_BYTES_MAX = 1024 * 1024 * 1024

const EMPTY = Buffer.alloc(0)

/** The error for bytes of another protocol. */
export function notOfGroup(): MqError {
  return new MqError(
    'badFrame',
    'it does not speak as a member of a TernMQ group. Clients must use listenPort, and RocketMQ brokers (DLedger) cannot be members',
  )
}

export interface FrameEvents {
  /**
   * The content is valid during the call.
   * @throws an error to close the connection
   */
  frame(kind: number, content: Buffer): void
  closed(error: unknown): void
}

/** A connection between two members. All frames of a turn are sent in one write. */
export class FrameLink {
  events: FrameEvents
  /** Set when something arrives. */
  isHeard = false
  readonly connection: Connection
  readonly #turn: Turn
  readonly #pool: BufferPool
  readonly #output: Output
  #bytesMax = HANDSHAKE_BYTES_MAX
  #rest: Buffer = EMPTY
  #restBytes = 0
  #isDirty = false
  #isClosed = false
  #isReleased = false
  /** Gets the events instead, after `release`. */
  #heir: ConnectionEvents | undefined

  constructor(connection: Connection, { pool, turn }: { turn: Turn; pool: BufferPool }, events: FrameEvents) {
    this.connection = connection
    this.events = events
    this.#turn = turn
    this.#pool = pool
    this.#output = new Output(pool)
    connection.start({
      data: (chunk) => (this.#heir ? this.#heir.data(chunk) : this.#data(chunk)),
      drained: () => (this.#heir ?? this.#output).drained(),
      closed: (error) => {
        this.#output.discard()
        this.#pool.release(this.#takeRest())
        this.#heir?.closed(error)
        if (this.#isReleased) this.events.closed(error)
        else this.#closed(error)
      },
    })
  }

  get unsentBytes(): number {
    return this.#output.bytes + this.connection.bufferedBytes
  }

  /** Allows large frames. */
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
    if (!this.#isDirty) this.#turn.addSend(this.flush)
    this.#isDirty = true
  }

  sendJson(kind: number, content: object): void {
    this.send(kind, [Buffer.from(JSON.stringify(content))])
  }

  /** Sends the frames now, instead of at the end of the turn. */
  readonly flush = (): void => {
    this.#isDirty = false
    if (this.#isClosed) return
    this.#output.flush(this.connection)
    // a busy connection is never drained
    this.#output.drained(this.connection.bufferedBytes)
  }

  /**
   * Ends the frames, and returns the connection for other bytes. Its `start` must be called at once. Of
   * `events`, only `closed` is called from then on.
   * @param client whose addresses and certificate it shows instead of its own
   */
  release(client?: ClientEnds): Connection {
    this.flush()
    this.#isClosed = true
    this.#isReleased = true
    const released = client
      ? new RelayedConnection(this.connection, client)
      : new WrappedConnection(this.connection)
    released.start = (events): void => {
      this.#heir = events
    }
    return released
  }

  /** Closes after the frames are sent. */
  end(): void {
    this.flush()
    this.connection.end()
    this.#closed(undefined)
  }

  destroy(error?: unknown): void {
    this.connection.destroy()
    this.#closed(error)
  }

  #data(chunk: Buffer): void {
    this.isHeard = true
    try {
      let at = 0
      while (at < chunk.length && !this.#isClosed)
        at = this.#restBytes > 0 ? this.#continue(chunk, at) : this.#begin(chunk, at)
    } catch (error) {
      this.destroy(error)
    }
  }

  /** @returns the position after the bytes that it has used */
  #begin(chunk: Buffer, at: number): number {
    const end = chunk.length - at < HEAD_BYTES ? Number.POSITIVE_INFINITY : at + this.#frameBytes(chunk, at)
    if (end > chunk.length) return this.#continue(chunk, at)
    this.events.frame(chunk[at + 4] as number, chunk.subarray(at + HEAD_BYTES, end))
    return end
  }

  #continue(chunk: Buffer, at: number): number {
    const wanted = this.#restBytes < HEAD_BYTES ? HEAD_BYTES : this.#frameBytes(this.#rest, 0)
    if (this.#rest.length < wanted) {
      const grown = this.#pool.take(wanted)
      this.#rest.copy(grown, 0, 0, this.#restBytes)
      this.#pool.release(this.#rest)
      this.#rest = grown
    }
    const rest = this.#rest
    const taken = chunk.copy(rest, this.#restBytes, at, Math.min(chunk.length, at + wanted - this.#restBytes))
    this.#restBytes += taken
    if (this.#restBytes === wanted && wanted === this.#frameBytes(rest, 0)) {
      this.#takeRest()
      try {
        this.events.frame(rest[4] as number, rest.subarray(HEAD_BYTES, wanted))
      } finally {
        this.#pool.release(rest)
      }
    }
    return at + taken
  }

  #takeRest(): Buffer {
    const rest = this.#rest
    this.#rest = EMPTY
    this.#restBytes = 0
    return rest
  }

  #frameBytes(buffer: Buffer, at: number): number {
    const bytes = int32At(buffer, at)
    if (bytes >= 0 && bytes <= this.#bytesMax) return HEAD_BYTES + bytes
    throw notOfGroup()
  }

  #closed(error: unknown): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.events.closed(error)
  }
}
