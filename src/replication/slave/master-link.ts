import { MqError, messageOf } from '../../base/errors.ts'
import type { Clock, Connection, Logger, Timer } from '../../base/host.ts'
import { StepRunner, type Steps } from '../../base/steps.ts'
import { COPY_STEP_BYTES, CopySlices } from '../../store/copy/copy-slices.ts'
import type { LogCopier } from '../../store/copy/log-copier.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { ByteRate } from '../byte-rate.ts'
import {
  encodeReport,
  type FrameEvents,
  HaFrameReader,
  HEARTBEAT_MS,
  SILENCE_MS_MAX,
} from '../stream/ha-frame.ts'
import { ControlKind } from '../stream/handshake.ts'
import { FrameEnds } from './frame-ends.ts'

const TICK_MS = 1000

/** The slave stops reading above this many unsynced or unconfirmed bytes, as the master's disk may be faster. */
const UNSAVED_BYTES_MAX = 64 * 1024 * 1024

/** How often a slave that has stopped reading checks its disk. */
const DISK_CHECK_MS = 5

interface MasterLinkParts {
  readonly connection: Connection
  readonly clock: Clock
  readonly log: Logger
  readonly store: MessageStore
  readonly copier: LogCopier
  /** Handles what the master sends. */
  readonly frames: Pick<FrameEvents, 'log' | 'heartbeat'> & {
    /** Handles a control frame. Returns work that must finish before the next frame, if any. */
    control(kind: number, content: Buffer): Steps | undefined
  }
  /** Called when the master has sent state that this release cannot apply. */
  readonly onUnsupported: (reason: string) => void
  readonly onClosed: () => void
}

/** The slave's side of the connection to its master: receives the log and reports what is stored. */
export class MasterLink {
  /** Monotonic time at which bytes last arrived from the master. */
  receivedMs: number
  /** Monotonic time of the last report to the master; 0 before the first. */
  reportedMs = 0
  readonly #parts: MasterLinkParts
  readonly #frameEnds = new FrameEnds()
  readonly #reader: HaFrameReader
  readonly #runner: StepRunner
  readonly #slices: CopySlices
  /** Received bytes that wait for a later turn, or for the work of a previous frame. */
  readonly #unreadChunks: Buffer[] = []
  /** Whether the connection closed while received bytes were still waiting to be read. */
  #isCloseDeferred = false
  /** The offset last reported to the master; -1 until the log stream begins. */
  #reportedEnd = -1
  #receivedBytes = 0
  readonly #rate: ByteRate
  #tickTimer: Timer | undefined
  #diskCheckTimer: Timer | undefined
  #isClosed = false

  constructor(parts: MasterLinkParts) {
    this.#parts = parts
    const { clock, connection, copier, frames } = parts
    this.receivedMs = clock.monoMs()
    this.#rate = new ByteRate(this.receivedMs)
    this.#runner = new StepRunner(clock)
    this.#slices = new CopySlices(clock)
    this.#reader = new HaFrameReader({
      log: (offset, bytes) => frames.log(offset, bytes),
      heartbeat: (offset) => frames.heartbeat(offset),
      control: (kind, content) => {
        const steps = frames.control(kind, content)
        if (kind === ControlKind.GAP) this.#frameEnds.add(copier.nextOffset)
        if (steps) this.#pauseUntil(this.#runner.run(steps))
      },
      frameEnd: () => {
        this.#frameEnds.add(copier.nextOffset)
        this.report()
      },
    })
    connection.start({
      data: (chunk) => {
        this.receivedMs = clock.monoMs()
        this.#receivedBytes += chunk.length
        this.#read(chunk)
        if (this.#isDiskBehind) this.#awaitDisk()
      },
      drained: () => undefined,
      closed: () => {
        // Read the waiting bytes first, because a stopping master sends its last changes just before it closes.
        this.#isCloseDeferred = this.#reader.isHeld && !this.#isClosed
        if (!this.#isCloseDeferred) this.#closed()
      },
    })
    this.#armTick()
  }

  /** Bytes received per second, measured over the last second. */
  get bytesPerSecond(): number {
    return this.#isClosed ? 0 : this.#rate.perSecond
  }

  /** Sends the first offset report. Called when the log stream begins. */
  begin(): void {
    this.#sendReport(this.#storedEnd)
  }

  /** Reports the end of the last stored frame to the master, if it has advanced. */
  report(): void {
    if (this.#reportedEnd < 0) return
    const end = this.#frameEnds.takeUpTo(this.#storedEnd)
    if (end !== undefined) this.#sendReport(end)
  }

  /** Sends a message of `ReplicaCalls`. Returns false if the connection has ended. */
  sendCall(message: Buffer): boolean {
    if (this.#isClosed || this.#isCloseDeferred) return false
    this.#parts.connection.write(Buffer.concat([encodeReport(-message.length), message]))
    return true
  }

  destroy(): void {
    this.#stop()
    this.#parts.connection.destroy()
  }

  #read(chunk: Buffer): void {
    try {
      const reader = this.#reader
      let at = 0
      while (at < chunk.length && !reader.isHeld) {
        const count = reader.consume(chunk.subarray(at, at + COPY_STEP_BYTES))
        at += count
        if (!reader.isHeld && this.#slices.isDue(count)) this.#pauseUntil(this.#slices.pause())
      }
      if (at < chunk.length) this.#unreadChunks.push(Buffer.from(chunk.subarray(at)))
    } catch (error) {
      this.#failed(error)
    }
  }

  /** Reads nothing more until this work has ended. */
  #pauseUntil(work: Promise<void>): void {
    this.#reader.isHeld = true
    this.#parts.connection.pause()
    work
      .then(() => this.#readWaitingChunks())
      .catch((error) => this.#failed(error))
      .finally(() => {
        if (this.#isCloseDeferred && (this.#isClosed || !this.#reader.isHeld)) this.#closed()
      })
  }

  #readWaitingChunks(): void {
    if (this.#isClosed) return
    // Restart the silence timeout, because this slave had paused reading.
    this.receivedMs = this.#parts.clock.monoMs()
    this.#reader.isHeld = false
    for (const chunk of this.#unreadChunks.splice(0)) if (!this.#isClosed) this.#read(chunk)
    if (!this.#diskCheckTimer) this.#resume()
  }

  #resume(): void {
    if (this.#isDiskBehind) this.#awaitDisk()
    else if (!this.#reader.isHeld && !this.#isClosed) this.#parts.connection.resume()
  }

  #failed(error: unknown): void {
    // Ignore errors from the rest of a chunk after a refusal has closed the link.
    if (this.#isClosed) return
    if (error instanceof MqError && error.kind === 'storeTooNew') this.#parts.onUnsupported(error.message)
    else
      this.#parts.log.error(
        { error: messageOf(error) },
        'could not copy the log of the master; connecting again',
      )
    this.destroy()
  }

  #closed(): void {
    this.#isCloseDeferred = false
    this.#stop()
    this.#parts.onClosed()
  }

  #stop(): void {
    this.#isClosed = true
    this.#runner.stop()
    this.#tickTimer?.cancel()
    this.#diskCheckTimer?.cancel()
  }

  /** The log end to report to the master. It may include a partial record in memory, which confirms no message. */
  get #storedEnd(): number {
    const { copier, store } = this.#parts
    const { confirmedEnd, log } = store
    return confirmedEnd === log.end ? copier.nextOffset : confirmedEnd
  }

  #sendReport(end: number): void {
    if (this.#isClosed || this.#isCloseDeferred) return
    this.#reportedEnd = end
    this.reportedMs = this.#parts.clock.monoMs()
    this.#parts.connection.write(encodeReport(end))
  }

  get #isDiskBehind(): boolean {
    const { confirmedEnd, log } = this.#parts.store
    return !this.#isClosed && Math.max(log.undurableBytes, log.end - confirmedEnd) > UNSAVED_BYTES_MAX
  }

  #awaitDisk(): void {
    const { clock, connection } = this.#parts
    connection.pause()
    this.#diskCheckTimer = clock.after(DISK_CHECK_MS, () => {
      this.#diskCheckTimer = undefined
      // Restart the silence timeout, because this slave had paused reading.
      this.receivedMs = clock.monoMs()
      this.#resume()
    })
  }

  /** Sends a heartbeat while nothing else is reported. Closes a silent connection. */
  #armTick(): void {
    const { clock, connection, log } = this.#parts
    this.#tickTimer = clock.after(TICK_MS, () => {
      const nowMs = clock.monoMs()
      this.#rate.read(this.#receivedBytes, nowMs)
      if (nowMs - this.receivedMs > SILENCE_MS_MAX && !this.#reader.isHeld) {
        const { host, port } = connection.remote
        log.warn({ master: `${host}:${port}` }, 'the master sent nothing for 20 s; connecting again')
        this.destroy()
        return
      }
      if (this.#reportedEnd >= 0 && nowMs - this.reportedMs >= HEARTBEAT_MS)
        this.#sendReport(this.#reportedEnd)
      this.#armTick()
    })
  }
}
