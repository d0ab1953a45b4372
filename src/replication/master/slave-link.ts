import { messageOf } from '../../base/errors.ts'
import type { Clock, Connection, Logger } from '../../base/host.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { ByteRate } from '../byte-rate.ts'
import { supportsReplicaCalls } from '../calls/replica-calls.ts'
import { FRAME_HEAD_BYTES, HEARTBEAT_MS, putFrameHead, SILENCE_MS_MAX } from '../stream/ha-frame.ts'
import { ControlKind, encodeControl, type HaIdentity, SLAVE_MESSAGE_BYTES_MAX } from '../stream/handshake.ts'
import { SlaveReader } from '../stream/slave-reader.ts'
import { ChangeQueue } from './change-queue.ts'
import { CopyPace } from './copy-pace.ts'
import { LogSource } from './log-source.ts'

/** The number of bytes sent to a slave in one write. */
const SEND_BYTES = 256 * 1024

/** Maximum total size of the table changes queued for one slave. */
const CHANGES_BYTES_MAX = 64 * 1024 * 1024

/** Retry delay when the stream reaches a damaged log range that awaits repair. */
const REPAIR_PAUSE_MS = 50

/** The master's callbacks for one slave connection. */
export interface LinkEvents {
  /** Called with a TernMQ slave's handshake message or, later, a `ReplicaCalls` message. */
  message(link: SlaveLink, content: Buffer): void
  /** Called after closing a connection that does not speak the slave protocol. */
  stranger(link: SlaveLink): void
  /** Called with a RocketMQ slave's start offset. The master must call `beginRocketmq` or `destroy`. */
  rocketmqStart(link: SlaveLink, offset: number): void
  acked(link: SlaveLink): void
  closed(link: SlaveLink): void
}

interface SlaveLinkParts {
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
  /** The slave's identity; undefined unless it is a TernMQ broker. */
  member: HaIdentity | undefined
  /** Offset up to which the slave has the log; -1 until it copies. */
  ackedEnd = -1
  /** Bytes sent since the start of the connection. */
  sentBytes = 0
  readonly #parts: SlaveLinkParts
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
  /** Whether sending is paused until the next turn, so that other connections are served. */
  #isYielding = false
  /** Whether the connection has backpressure. It then still references `#sendBuffer`, which must not be reused. */
  #hasBackpressure = false
  /** Whether the connection is closed, or will be. */
  #isClosed = false
  readonly #reader: SlaveReader
  readonly #rate: ByteRate
  #receivedMs: number
  #sentMs: number

  constructor(parts: SlaveLinkParts) {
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
      report: (offset) => this.#onReport(offset),
      stranger: () => {
        this.destroy()
        parts.events.stranger(this)
      },
    })
    connection.start({
      data: (chunk) => {
        this.#receivedMs = clock.monoMs()
        this.#reader.consume(chunk)
      },
      drained: () => {
        this.#hasBackpressure = false
        this.send()
      },
      closed: () => this.#closed(),
    })
  }

  /** Whether the slave uses RocketMQ's replication protocol, which cannot verify the slave's log. */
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

  /** Starts streaming to a TernMQ slave, which then reports its log end. */
  begin(offset: number): void {
    this.#reader.beginReports()
    this.#source.takesGaps = supportsReplicaCalls(this.member?.release)
    this.#sentEnd = offset
    // Count only reported offsets, because the slave's last messages may not be on its disk yet. Its first report
    // follows at once.
    this.ackedEnd = 0
    this.send()
  }

  /**
   * Starts streaming to a RocketMQ slave.
   * @param reported the end of the slave's log
   */
  beginRocketmq(offset: number, reported: number): void {
    if (this.#isClosed) return
    this.#sentEnd = offset
    this.ackedEnd = Math.min(reported, offset)
    this.send()
  }

  /** Sends a frame at once, ahead of queued table changes. */
  write(frame: Buffer): void {
    if (this.#isClosed) return
    this.#sentMs = this.#parts.clock.monoMs()
    if (!this.#parts.connection.write(frame)) this.#hasBackpressure = true
  }

  /** Queues table changes, to be sent after the log that precedes them. */
  sendChanges(frame: Buffer): void {
    if (this.#isClosed) return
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

  /** Sends `frame` and the table changes that are due, then closes the connection. */
  end(frame?: Buffer): void {
    if (frame) this.write(frame)
    while (this.#changes.nextAfter <= this.#sentEnd) this.write(this.#changes.dequeue())
    this.#stop()
    this.#parts.connection.end()
  }

  /** Closes the connection at once. */
  destroy(): void {
    this.#stop()
    this.#parts.connection.destroy()
  }

  #stop(): void {
    this.#isClosed = true
    this.#reader.stop()
    this.#changes.clear()
  }

  /** Sends a heartbeat if nothing else was sent. Closes a silent connection. */
  tick(nowMs: number): void {
    this.#rate.read(this.sentBytes, nowMs)
    if (nowMs - this.#receivedMs > SILENCE_MS_MAX) {
      this.#parts.log.warn({ slave: this.address }, 'the slave sent nothing for 20 s: closing its connection')
      this.destroy()
    } else if (nowMs - this.#sentMs >= HEARTBEAT_MS && this.#sentEnd >= 0 && !this.#hasBackpressure)
      this.write(this.#idleFrame())
  }

  /** A keep-alive frame. A heartbeat tells a TernMQ slave that it has caught up, so a lagging one gets a no-op. */
  #idleFrame(): Buffer {
    const { damage, storedEnd } = this.#parts.store
    if (this.member && (this.#sentEnd < storedEnd || damage.isEndOpen))
      return encodeControl(ControlKind.REPLICAS, { replicas: [] })
    const heartbeat = Buffer.alloc(FRAME_HEAD_BYTES)
    putFrameHead(heartbeat, 0, this.#sentEnd, 0)
    return heartbeat
  }

  /** Whether the stream has begun and can accept more bytes now. */
  get #canSend(): boolean {
    return (
      this.#sentEnd >= 0 && !this.#hasBackpressure && !this.#isLoading && !this.#isYielding && !this.#isClosed
    )
  }

  /** Sends new messages and table changes until there is backpressure. */
  send(): void {
    const { store } = this.#parts
    while (this.#canSend) {
      if (this.#changes.nextAfter <= this.#sentEnd) this.write(this.#changes.dequeue())
      else if (this.#sentEnd >= store.storedEnd) return
      else this.#sendLog()
    }
  }

  #sendLog(): void {
    const { storedEnd } = this.#parts.store
    const turnBytes = this.#pace.turnBytes(storedEnd)
    const bytes = this.#fillSendBuffer(this.#sentEnd + turnBytes)
    if (bytes === 0) {
      void this.#load(turnBytes)
      return
    }
    this.write((this.#sendBuffer as Buffer).subarray(0, bytes))
    this.sentBytes += bytes
    if (this.#pace.sent(bytes, this.#sentEnd, storedEnd)) this.#yield()
  }

  /** Pauses sending until the end of the turn, so that other connections are served. */
  #yield(): void {
    this.#isYielding = true
    this.#parts.clock.endOfTurn(() => {
      this.#isYielding = false
      this.send()
    })
  }

  /**
   * Fills the send buffer with frames. No frame crosses the end of a log file.
   * @returns the number of bytes; 0 if the log must be read from its files first
   */
  #fillSendBuffer(endMax: number): number {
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
      if (this.#isClosed) return
      log.error({ slave: this.address, error: messageOf(error) }, 'could not read the log for a slave')
      this.destroy()
    }
    this.#isLoading = false
    this.send()
  }

  #onReport(offset: number): void {
    if (this.#sentEnd < 0) {
      // Handle only the first report, because a waiting slave repeats it.
      if (!this.#hasReported) this.#parts.events.rocketmqStart(this, offset)
      this.#hasReported = true
    } else {
      // Cap the offset, so that a wrong report cannot confirm unsent messages.
      this.ackedEnd = Math.min(offset, this.#sentEnd)
      this.#parts.events.acked(this)
    }
  }

  #closed(): void {
    this.#stop()
    this.#parts.events.closed(this)
  }
}
