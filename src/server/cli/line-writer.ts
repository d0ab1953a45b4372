import { errnoOf } from '../../base/errors.ts'
import type { Clock, Timer } from '../../base/host.ts'

/** The most bytes that are buffered for a stalled reader. Further lines are dropped. */
export const WAITING_BYTES_MAX = 1024 * 1024

const RETRY_MS = 50
const LINE_END = Buffer.from('\n')

/**
 * Writes without blocking.
 * @returns the number of bytes written
 * @throws EAGAIN while the reader is behind; any other system error
 */
export type WriteSome = (bytes: Buffer) => number

/** Writes lines to an output that may stall or fail. It never waits or throws, and counts what is lost. */
export class LineWriter {
  lostCount = 0
  /** Called when the output works again, with the number of lines lost since the last call. */
  onResumed: (lostCount: number) => void = () => undefined
  readonly #writeSome: WriteSome
  readonly #clock: Clock
  /** The unwritten lines. Each is written separately, so that lines of processes that share a pipe do not mix. */
  readonly #waitingLines: Buffer[] = []
  #waitingBytes = 0
  /** How many bytes of the first waiting line have already been written. */
  #firstLineSentBytes = 0
  /** Whether the output ends in the middle of a lost line, and so needs a line break first. */
  #needsLineBreak = false
  #reportedCount = 0
  #retryTimer: Timer | undefined

  constructor(writeSome: WriteSome, clock: Clock) {
    this.#writeSome = writeSome
    this.#clock = clock
  }

  get isBehind(): boolean {
    return this.#waitingLines.length > 0
  }

  write(line: string): void {
    if (this.#waitingBytes >= WAITING_BYTES_MAX) this.flush()
    if (this.#waitingBytes >= WAITING_BYTES_MAX) {
      this.lostCount++
      return
    }
    // Avoid Node's shared buffer pool: a waiting slice would keep the whole pool in memory.
    const bytes = Buffer.alloc(Buffer.byteLength(line), line)
    this.#waitingLines.push(bytes)
    this.#waitingBytes += bytes.length
    this.flush()
  }

  /** Writes as many waiting lines as the output accepts now. */
  flush(): void {
    let isWorking = false
    for (let line = this.#waitingLines[0]; line; line = this.#waitingLines[0]) {
      const outcome = this.#send(line)
      if (outcome === 'stalled') {
        this.#retryTimer ??= this.#clock.after(RETRY_MS, this.#flushAgain)
        return
      }
      isWorking = outcome === 'written'
      if (!isWorking) this.lostCount++
      this.#waitingLines.shift()
      this.#waitingBytes -= line.length
      this.#firstLineSentBytes = 0
    }
    const unreported = this.lostCount - this.#reportedCount
    if (!isWorking || unreported === 0) return
    this.#reportedCount = this.lostCount
    this.onResumed(unreported)
  }

  readonly #flushAgain = (): void => {
    this.#retryTimer = undefined
    this.flush()
  }

  #send(line: Buffer): 'written' | 'stalled' | 'lost' {
    try {
      if (this.#needsLineBreak) this.#writeSome(LINE_END)
      this.#needsLineBreak = false
      while (this.#firstLineSentBytes < line.length) {
        const count = this.#writeSome(line.subarray(this.#firstLineSentBytes))
        if (count === 0) return 'stalled'
        this.#firstLineSentBytes += count
      }
      return 'written'
    } catch (error) {
      if (errnoOf(error) === 'EAGAIN') return 'stalled'
      this.#needsLineBreak ||= this.#firstLineSentBytes > 0
      return 'lost'
    }
  }
}
