import { messageOf } from '../../base/errors.ts'
import type { Clock, Connection, Logger } from '../../base/host.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { ByteRate } from '../byte-rate.ts'
import { takesCalls } from '../calls/replica-calls.ts'
import { FRAME_HEAD_BYTES, HEARTBEAT_MS, putFrameHead, SILENCE_MS_MAX } from '../stream/ha-frame.ts'
import { ControlKind, encodeControl, type Member, SLAVE_MESSAGE_BYTES_MAX } from '../stream/handshake.ts'
import { SlaveReader } from '../stream/slave-reader.ts'
import { ChangeQueue } from './change-queue.ts'
import { CopyPace } from './copy-pace.ts'
import { LogSource } from './log-source.ts'

/** Bytes sent at once. */
const SEND_BYTES = 256 * 1024

/** Maximum size of the changes of tables that wait for one slave. */
const CHANGES_BYTES_MAX = 64 * 1024 * 1024

/** Pause of a stream that has reached damage which waits for its repair. */
const REPAIR_PAUSE_MS = 50

/** What the master does with the messages of a slave. */
export interface LinkEvents {
  /** A TernMQ slave sent a message of the handshake, or later one of `ReplicaCalls`. */
  message(link: SlaveLink, content: Buffer): void
  /** The other side is no slave. The connection is closed. */
  stranger(link: SlaveLink): void
  /**
   * A RocketMQ slave has reported where the stream begins: answered by `beginPlain` or `destroy`.
   */
  plainStart(link: SlaveLink, offset: number): void
  acked(link: SlaveLink): void
  closed(link: SlaveLink): void
}

interface Parts {
  readonly connection: Connection
  readonly clock: Clock
  readonly log: Logger
  readonly store: MessageStore
  /** Maximum size of a frame for a RocketMQ slave (haTransferBatchSize). */
  readonly plainFrameBytes: number
  readonly events: LinkEvents
}

/** The master's side of the connection to one slave: sends the log and receives the reports. */
export class SlaveLink {
  readonly address: string
  /** The slave, if it is a TernMQ broker. */
  member: Member | undefined
  /** Offset up to which the slave has the log; -1 until it copies. */
  ackedEnd = -1
  /** Bytes sent since the start of the connection. */
  sentBytes = 0
  readonly #parts: Parts
  readonly #source: LogSource
  #sendBuffer: Buffer | undefined
  readonly #changes = new ChangeQueue()
  readonly #pace: CopyPace
  /** Offset of the next byte to send; -1 until the stream begins. */
  #sentEnd = -1
  /** Whether a RocketMQ slave has reported where the stream begins. */
  #hasReported = false
  /** Whether a read from the files is under way. */
  #isLoading = false
  /** Whether other connections come first until the next turn. */
  #isYielding = false
  /** Whether the connection has not taken all output. Until then, it uses `#sendBuffer`. */
  #isFull = false
  /** Whether the connection is closed, or will be. */
  #isOver = false
  readonly #reader: SlaveReader
  readonly #rate: ByteRate
  #receivedMs: number
  #sentMs: number

  constructor(parts: Parts) {
    this.#parts = parts
    const { connection, clock, store } = parts
    const { host, port } = connection.remote
    this.address = `${host}:${port}`
    this.#source = new LogSource(store)
    this.#pace = new CopyPace(store.storedEnd)
    this.#receivedMs = clock.monoMs()
    this.#sentMs = this.#receivedMs
    this.#rate = new ByteRate(this.#receivedMs)
    this.#reader = new SlaveReader({
      message: (content) => parts.events.message(this, content),
      report: (offset) => this.#takeReport(offset),
      stranger: () => {
        this.destroy()
        parts.events.stranger(this)
      },
    })
    connection.start({
      data: (chunk) => {
        this.#receivedMs = clock.monoMs()
        this.#reader.take(chunk)
      },
      drained: () => {
        this.#isFull = false
        this.send()
      },
      closed: () => this.#closed(),
    })
  }

  /** Whether the slave follows RocketMQ's protocol, without a check of its log. */
  get isRocketmq(): boolean {
    return this.#reader.isRocketmq
  }

  get connection(): Connection {
    return this.#parts.connection
  }

  /** Bytes sent per second, measured over the last second. */
  get bytesPerSecond(): number {
    return this.#rate.perSecond
  }

  /** Offset of the next byte to send. */
  get sentEnd(): number {
    return this.#sentEnd
  }

  /** Begins the stream of a TernMQ slave: from now on, the slave sends reports. */
  begin(offset: number): void {
    this.#reader.beginReports()
    this.#source.takesGaps = takesCalls(this.member?.release)
    this.#sentEnd = offset
    // the last messages of the slave may not be on its disk yet, so only its reports count. The first
    // one follows at once
    this.ackedEnd = 0
    this.send()
  }

  /**
   * Begins the stream of a RocketMQ slave.
   * @param reported end of its log
   */
  beginPlain(offset: number, reported: number): void {
    if (this.#isOver) return
    this.#sentEnd = offset
    this.ackedEnd = Math.min(reported, offset)
    this.send()
  }

  /** Sends a frame at once, whatever waits. */
  write(frame: Buffer): void {
    if (this.#isOver) return
    this.#sentMs = this.#parts.clock.monoMs()
    if (!this.#parts.connection.write(frame)) this.#isFull = true
  }

  /** Sends changes of tables after the log that precedes them. */
  sendChanges(frame: Buffer): void {
    if (this.#isOver) return
    this.#changes.add(frame, this.#parts.store.storedEnd)
    this.send()
    if (this.#changes.bytes <= CHANGES_BYTES_MAX) return
    this.#parts.log.warn({ slave: this.address }, 'the slave is far behind: it gets all tables again')
    this.destroy()
  }

  /** Called when the slave has proved that it belongs to the cluster. */
  authenticated(): void {
    this.#reader.messageBytesMax = SLAVE_MESSAGE_BYTES_MAX
  }

  /** Sends what is due, then closes the connection. */
  end(frame?: Buffer): void {
    if (frame) this.write(frame)
    while (this.#changes.nextAfter <= this.#sentEnd) this.write(this.#changes.take())
    this.#stop()
    this.#parts.connection.end()
  }

  /** Closes the connection at once. */
  destroy(): void {
    this.#stop()
    this.#parts.connection.destroy()
  }

  #stop(): void {
    this.#isOver = true
    this.#reader.stop()
    this.#changes.clear()
  }

  /** Sends a heartbeat if nothing else was sent. Closes a silent connection. */
  tick(nowMs: number): void {
    this.#rate.read(this.sentBytes, nowMs)
    if (nowMs - this.#receivedMs > SILENCE_MS_MAX) {
      this.#parts.log.warn({ slave: this.address }, 'the slave sent nothing for 20 s: closing its connection')
      this.destroy()
    } else if (nowMs - this.#sentMs >= HEARTBEAT_MS && this.#sentEnd >= 0 && !this.#isFull)
      this.write(this.#idleFrame())
  }

  /** A heartbeat tells a TernMQ slave that it has all messages. A stalled one gets a frame without effect instead. */
  #idleFrame(): Buffer {
    const { damage, storedEnd } = this.#parts.store
    if (this.member && (this.#sentEnd < storedEnd || damage.isEndOpen))
      return encodeControl(ControlKind.REPLICAS, { replicas: [] })
    const heartbeat = Buffer.alloc(FRAME_HEAD_BYTES)
    putFrameHead(heartbeat, 0, this.#sentEnd, 0)
    return heartbeat
  }

  /** Whether the stream has begun, and the connection takes more. */
  get #canSend(): boolean {
    return this.#sentEnd >= 0 && !this.#isFull && !this.#isLoading && !this.#isYielding && !this.#isOver
  }

  /** Sends new messages and changes of tables, as far as the connection takes them. */
  send(): void {
    const { store } = this.#parts
    while (this.#canSend) {
      if (this.#changes.nextAfter <= this.#sentEnd) this.write(this.#changes.take())
      else if (this.#sentEnd >= store.storedEnd) return
      else this.#sendLog()
    }
  }

  #sendLog(): void {
    const { storedEnd } = this.#parts.store
    const turnBytes = this.#pace.turnBytes(storedEnd)
    const bytes = this.#fill(this.#sentEnd + turnBytes)
    if (bytes === 0) {
      void this.#load(turnBytes)
      return
    }
    this.write((this.#sendBuffer as Buffer).subarray(0, bytes))
    this.sentBytes += bytes
    if (this.#pace.sent(bytes, this.#sentEnd, storedEnd)) this.#yield()
  }

  /** Lets other connections come first. */
  #yield(): void {
    this.#isYielding = true
    this.#parts.clock.endOfTurn(() => {
      this.#isYielding = false
      this.send()
    })
  }

  /**
   * Fills the buffer with frames. None crosses the end of a file.
   * @returns the number of bytes; 0 if the log must be read from its files first
   */
  #fill(endMax: number): number {
    const { plainFrameBytes, store } = this.#parts
    const { files } = store.log
    this.#sendBuffer ??= Buffer.allocUnsafeSlow(SEND_BYTES)
    const buffer = this.#sendBuffer
    const frameBytesMax = this.isRocketmq ? plainFrameBytes : SEND_BYTES
    const sendableEnd = Math.min(store.storedEnd, this.#changes.nextAfter, endMax)
    let at = 0
    while (at + FRAME_HEAD_BYTES < buffer.length && this.#sentEnd < sendableEnd) {
      const fileEnd = files.startOf(this.#sentEnd) + files.fileBytes
      const room = Math.min(buffer.length - at - FRAME_HEAD_BYTES, frameBytesMax)
      const end = Math.min(sendableEnd, fileEnd, this.#sentEnd + room)
      const bytes = this.#source.copy(buffer, at + FRAME_HEAD_BYTES, this.#sentEnd, end)
      if (bytes === 0) break
      putFrameHead(buffer, at, this.#sentEnd, bytes)
      at += FRAME_HEAD_BYTES + bytes
      this.#sentEnd += bytes
    }
    return at
  }

  async #load(bytes: number): Promise<void> {
    const { clock, log, store } = this.#parts
    this.#isLoading = true
    try {
      const part = await this.#source.load(this.#sentEnd, store.storedEnd, bytes)
      if (part.gapEnd !== undefined) {
        this.write(encodeControl(ControlKind.GAP, { from: this.#sentEnd, end: part.gapEnd }))
        this.#sentEnd = part.gapEnd
      } else if (part.bytes === 0)
        await new Promise<void>((resolve) => void clock.after(REPAIR_PAUSE_MS, resolve))
    } catch (error) {
      if (this.#isOver) return
      log.error({ slave: this.address, error: messageOf(error) }, 'could not read the log for a slave')
      this.destroy()
    }
    this.#isLoading = false
    this.send()
  }

  #takeReport(offset: number): void {
    if (this.#sentEnd < 0) {
      // a slave that waits for the answer repeats its report
      if (!this.#hasReported) this.#parts.events.plainStart(this, offset)
      this.#hasReported = true
    } else {
      // a wrong report must not confirm later messages
      this.ackedEnd = Math.min(offset, this.#sentEnd)
      this.#parts.events.acked(this)
    }
  }

  #closed(): void {
    this.#stop()
    this.#parts.events.closed(this)
  }
}
