import { MqError } from '../base/errors.ts'
import type { Clock, File } from '../base/host.ts'
import { TokenBucket } from '../broker/tables/quotas/token-bucket.ts'

/** Bytes that are read or written at once. */
export const CHUNK_BYTES = 1024 * 1024

/** Longest time in which an interruption is not noticed. */
const WAIT_MS_MAX = 200

interface Parts {
  readonly clock: Clock
  /** Default: no limit. */
  readonly bytesPerSecond?: number | undefined
  readonly signal?: AbortSignal | undefined
  readonly onProgress?: (doneBytes: number, totalBytes: number, about: string) => void
  /** Lets other work run. Default: waits for the end of the turn. */
  readonly breathe?: () => Promise<void>
}

/** The pace, the progress and the interruption of a backup, a check or a restore. */
export class Job {
  readonly #parts: Parts
  readonly #bucket: TokenBucket | undefined
  #about = ''
  #doneBytes = 0
  #totalBytes = 0

  constructor(parts: Parts) {
    const { bytesPerSecond, clock } = parts
    this.#parts = parts
    this.#bucket = bytesPerSecond === undefined ? undefined : new TokenBucket(bytesPerSecond, clock.monoMs())
  }

  /** Begins a phase with a progress of its own. */
  begin(about: string, totalBytes: number): void {
    this.#about = about
    this.#totalBytes = totalBytes
    this.#doneBytes = 0
    this.#parts.onProgress?.(0, totalBytes, about)
  }

  /** Shows the progress of work that has no rate. */
  reach(doneBytes: number): void {
    this.#doneBytes = doneBytes
    this.#parts.onProgress?.(Math.min(doneBytes, this.#totalBytes), this.#totalBytes, this.#about)
  }

  /**
   * Counts bytes that were read, and waits as long as the rate requires.
   * @throws as `breathe`
   */
  async advance(bytes: number): Promise<void> {
    const { clock } = this.#parts
    this.reach(this.#doneBytes + bytes)
    this.#bucket?.take(bytes)
    const waitMs = (): number => this.#bucket?.waitMs(clock.monoMs()) ?? 0
    for (let ms = waitMs(); ms > 0; ms = waitMs()) {
      await new Promise<void>((resolve) => void clock.after(Math.min(ms, WAIT_MS_MAX), resolve))
      this.#checkSignal()
    }
    await this.breathe()
  }

  /** @throws MqError shuttingDown after an interruption */
  async breathe(): Promise<void> {
    const { breathe, clock } = this.#parts
    await (breathe ? breathe() : new Promise<void>((resolve) => clock.endOfTurn(resolve)))
    this.#checkSignal()
  }

  /** Reads the beginning of a file at the pace of this job. A chunk is valid until the next one. */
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
