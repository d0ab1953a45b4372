import { MqError } from '../base/errors.ts'
import type { Clock, File } from '../base/host.ts'
import { TokenBucket } from '../broker/tables/quotas/token-bucket.ts'

/** Bytes that are read or written at once. */
export const CHUNK_BYTES = 1024 * 1024

/** Longest sleep between two checks of the abort signal. */
const WAIT_MS_MAX = 200

interface JobParts {
  readonly clock: Clock
  /** The rate limit for reading. Default: no limit. */
  readonly bytesPerSecond?: number | undefined
  readonly signal?: AbortSignal | undefined
  readonly onProgress?: (doneBytes: number, totalBytes: number, about: string) => void
  /** Lets other work run. Default: waits for the end of the turn. */
  readonly yieldToEventLoop?: () => Promise<void>
}

/** Rate limit, progress reporting and cancellation for a backup, a check or a restore. */
export class Job {
  readonly #parts: JobParts
  readonly #rateLimiter: TokenBucket | undefined
  #phase = ''
  #doneBytes = 0
  #totalBytes = 0

  constructor(parts: JobParts) {
    const { bytesPerSecond, clock } = parts
    this.#parts = parts
    this.#rateLimiter =
      bytesPerSecond === undefined ? undefined : new TokenBucket(bytesPerSecond, clock.monoMs())
  }

  /** Begins a new phase, whose progress starts at 0. */
  begin(about: string, totalBytes: number): void {
    this.#phase = about
    this.#totalBytes = totalBytes
    this.#doneBytes = 0
    this.#parts.onProgress?.(0, totalBytes, about)
  }

  /** Reports the progress of work that is not rate-limited. */
  reportProgress(doneBytes: number): void {
    this.#doneBytes = doneBytes
    this.#parts.onProgress?.(Math.min(doneBytes, this.#totalBytes), this.#totalBytes, this.#phase)
  }

  /**
   * Counts bytes that were read, and waits as long as the rate limit requires.
   * @throws MqError shuttingDown after an abort
   */
  async advance(bytes: number): Promise<void> {
    const { clock } = this.#parts
    this.reportProgress(this.#doneBytes + bytes)
    this.#rateLimiter?.take(bytes)
    const waitMs = (): number => this.#rateLimiter?.waitMs(clock.monoMs()) ?? 0
    for (let ms = waitMs(); ms > 0; ms = waitMs()) {
      await new Promise<void>((resolve) => void clock.after(Math.min(ms, WAIT_MS_MAX), resolve))
      this.#checkSignal()
    }
    await this.yieldToEventLoop()
  }

  /** @throws MqError shuttingDown after an abort */
  async yieldToEventLoop(): Promise<void> {
    const { yieldToEventLoop, clock } = this.#parts
    await (yieldToEventLoop ? yieldToEventLoop() : new Promise<void>((resolve) => clock.endOfTurn(resolve)))
    this.#checkSignal()
  }

  /** Reads the first `bytes` of a file at this job's rate. Each chunk is valid until the next one. */
  async *chunksOf(file: Pick<File, 'readSync'>, bytes: number): AsyncGenerator<Buffer> {
    const buffer = Buffer.allocUnsafe(Math.min(bytes, CHUNK_BYTES))
    for (let at = 0; at < bytes; ) {
      const count = file.readSync(buffer.subarray(0, Math.min(buffer.length, bytes - at)), at)
      if (count === 0) return
      yield buffer.subarray(0, count)
      at += count
      await this.advance(count)
    }
  }

  #checkSignal(): void {
    if (this.#parts.signal?.aborted) throw new MqError('shuttingDown', 'interrupted')
  }
}
