import assert from 'node:assert/strict'
import type { Connection } from '#ternmq/base/host.ts'
import {
  FrameFlag,
  FrameType,
  frame,
  headerBlock,
  INITIAL_WINDOW_SIZE,
  numberFrame,
  PAYLOAD_BYTES_MAX,
  preface,
  SETTINGS_ACK,
  splitFrames,
} from '#ternmq/modules/rocketmq/grpc/test-kit/raw-frames.ts'
import type { Notes } from '../schedule-kind.ts'

const { DATA, GOAWAY, HEADERS, PING, RST_STREAM, SETTINGS, WINDOW_UPDATE } = FrameType
const { ACK, END_HEADERS, END_STREAM } = FrameFlag
const [NO_ERROR, REFUSED_STREAM, CANCEL] = [0, 7, 8]
const [PREFIX_BYTES, FIRST_WINDOW_BYTES] = [5, 65_535]

/** How a stream has ended. `unprocessed`: the server has promised that the request has no effect. */
export type Ending = 'complete' | 'unprocessed' | 'lost'

export interface StreamRequest {
  readonly headers: Readonly<Record<string, string>>
  /** One message with its prefix. */
  readonly body: Buffer
  /** Whether the client's side stays open after it. */
  readonly staysOpen: boolean
  received(message: Buffer): void
  ended(how: Ending): void
}

/** Bytes that each side may still send. */
interface Windows {
  readonly id: number
  sendable: number
  receivable: number
}

interface Stream extends Windows {
  readonly request: StreamRequest
  unsent: Buffer
  unread: Buffer
}

/**
 * The client's side of an HTTP/2 connection (RFC 9113), without timers. It checks the frames of the server (I36). It
 * does not decode headers, because each response has its status in a message.
 */
export class Channel {
  /** Whether streams may be opened. */
  isUsable = true
  readonly #connection: Connection
  readonly #notes: Pick<Notes, 'tally' | 'trail'>
  readonly #streams = new Map<number, Stream>()
  readonly #shared: Windows = { id: 0, sendable: FIRST_WINDOW_BYTES, receivable: FIRST_WINDOW_BYTES }
  readonly #ownWindowBytes: number
  #serverWindowBytes = FIRST_WINDOW_BYTES
  #nextId = 1
  #rest: Buffer = Buffer.alloc(0)
  #isClosed = false
  #isPinging = false

  /** @param windowBytes what it accepts on each stream */
  constructor(connection: Connection, windowBytes: number, notes: Pick<Notes, 'tally' | 'trail'>) {
    this.#connection = connection
    this.#ownWindowBytes = windowBytes
    this.#notes = notes
    connection.start({
      data: (chunk) => this.#read(chunk),
      drained: () => undefined,
      closed: () => this.close(),
    })
    this.#write(preface(windowBytes))
  }

  /** @returns a function that cancels the stream */
  open(request: StreamRequest): () => void {
    const id = this.#nextId
    const windows = { id, sendable: this.#serverWindowBytes, receivable: this.#ownWindowBytes }
    const stream = { ...windows, request, unsent: request.body, unread: Buffer.alloc(0) }
    this.#nextId += 2
    this.#streams.set(id, stream)
    this.#write(frame(HEADERS, END_HEADERS, id, headerBlock(request.headers)), ...this.#dataOf(stream))
    return () => this.#cancel(stream, 'lost')
  }

  /**
   * Sends a ping, or closes the connection if the last one has no response.
   * @returns whether it is still open
   */
  keepAlive(): boolean {
    if (this.#isPinging) this.close()
    this.#isPinging = true
    this.#write(frame(PING, 0, 0, Buffer.alloc(8)))
    return !this.#isClosed
  }

  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.isUsable = false
    this.#connection.destroy()
    for (const stream of this.#streams.values()) this.#end(stream, 'lost')
  }

  #write(...frames: Buffer[]): void {
    if (!this.#isClosed && frames.length > 0) this.#connection.write(Buffer.concat(frames))
  }

  /** The frames that the windows allow now. */
  *#dataOf(stream: Stream): Generator<Buffer> {
    while (stream.unsent.length > 0) {
      const { id, request, sendable, unsent } = stream
      const bytes = Math.min(unsent.length, sendable, this.#shared.sendable, PAYLOAD_BYTES_MAX)
      if (bytes <= 0) return this.#notes.tally.add('request waits for a window')
      stream.unsent = unsent.subarray(bytes)
      stream.sendable -= bytes
      this.#shared.sendable -= bytes
      yield frame(
        DATA,
        bytes === unsent.length && !request.staysOpen ? END_STREAM : 0,
        id,
        unsent.subarray(0, bytes),
      )
    }
  }

  #read(chunk: Buffer): void {
    const { frames, rest } = splitFrames(Buffer.concat([this.#rest, chunk]))
    for (const { flags, payload, streamId: id, type } of frames) {
      const bytes = payload.length
      assert(bytes <= PAYLOAD_BYTES_MAX, `I36: a frame has ${bytes} bytes`)
      this.#notes.trail.note(`${type} ${flags} ${id} ${bytes}`)
      if (type === DATA) this.#count(this.#shared, bytes, FIRST_WINDOW_BYTES)
      const stream = this.#streams.get(id)
      if (id === 0) this.#connectionFrame(type, flags, payload)
      else if (stream) this.#streamFrame(stream, type, flags, payload)
    }
    this.#rest = rest
    for (const stream of this.#streams.values()) this.#write(...this.#dataOf(stream))
  }

  #connectionFrame(type: number, flags: number, payload: Buffer): void {
    if (type === WINDOW_UPDATE) this.#shared.sendable += payload.readUInt32BE()
    else if (type === GOAWAY) this.#goAway(payload)
    else if (type === SETTINGS && flags !== ACK) this.#takeSettings(payload)
    else if (type === PING && flags === ACK) this.#isPinging = false
    else if (type === PING) this.#write(frame(PING, ACK, 0, payload))
  }

  #takeSettings(payload: Buffer): void {
    for (let at = 0; at < payload.length; at += 6) {
      if (payload.readUInt16BE(at) !== INITIAL_WINDOW_SIZE) continue
      const bytes = payload.readUInt32BE(at + 2)
      for (const stream of this.#streams.values()) stream.sendable += bytes - this.#serverWindowBytes
      this.#serverWindowBytes = bytes
    }
    this.#write(SETTINGS_ACK)
  }

  #goAway(payload: Buffer): void {
    const [lastId, code] = [payload.readUInt32BE(), payload.readUInt32BE(4)]
    assert.equal(code, NO_ERROR, `I36: GOAWAY with the error ${code}: ${payload.subarray(8)}`)
    this.#notes.tally.add('GOAWAY')
    this.isUsable = false
    for (const stream of this.#streams.values()) if (stream.id > lastId) this.#end(stream, 'unprocessed')
  }

  #streamFrame(stream: Stream, type: number, flags: number, payload: Buffer): void {
    if (type === WINDOW_UPDATE) stream.sendable += payload.readUInt32BE()
    else if (type === DATA) this.#takeData(stream, payload)
    else if (type === RST_STREAM) {
      const code = payload.readUInt32BE()
      assert(
        [NO_ERROR, REFUSED_STREAM, CANCEL].includes(code),
        `I36: a stream was reset with the error ${code}`,
      )
      this.#end(stream, code === REFUSED_STREAM ? 'unprocessed' : 'lost')
    } else if (type === HEADERS && flags & END_STREAM) {
      assert.equal(stream.unread.length, 0, 'I36: a response ends within a message')
      if (stream.request.staysOpen || stream.unsent.length > 0) this.#cancel(stream, 'complete')
      else this.#end(stream, 'complete')
    }
  }

  #takeData(stream: Stream, payload: Buffer): void {
    this.#count(stream, payload.length, this.#ownWindowBytes)
    let rest = Buffer.concat([stream.unread, payload])
    while (rest.length >= PREFIX_BYTES && rest.length >= PREFIX_BYTES + rest.readUInt32BE(1)) {
      const end = PREFIX_BYTES + rest.readUInt32BE(1)
      stream.request.received(rest.subarray(PREFIX_BYTES, end))
      rest = rest.subarray(end)
    }
    stream.unread = rest
  }

  /** Opens a window only when it is used up, so that the server has to wait. */
  #count(windows: Windows, bytes: number, windowBytes: number): void {
    windows.receivable -= bytes
    assert(windows.receivable >= 0, `I36: the window of stream ${windows.id} is exceeded`)
    if (windows.receivable > 0) return
    this.#notes.tally.add('response waits for a window')
    windows.receivable = windowBytes
    this.#write(numberFrame(WINDOW_UPDATE, windows.id, windowBytes))
  }

  #cancel(stream: Stream, how: Ending): void {
    if (this.#streams.has(stream.id)) this.#write(numberFrame(RST_STREAM, stream.id, CANCEL))
    this.#end(stream, how)
  }

  #end({ id, request }: Stream, how: Ending): void {
    if (this.#streams.delete(id)) request.ended(how)
  }
}
