import type { LogBytes } from '../commit-log/whole-records.ts'
import type { FileSequence } from '../files/file-sequence.ts'

const WINDOW_BYTES = 1024 * 1024

/** Size of the reads that `ReadAhead` serves from memory. */
export const STEP_BYTES = 128 * 1024

/** Buffers one log file for a synchronous `LogWalk`. The caller loads the next bytes asynchronously. */
export class ReadAhead implements LogBytes {
  readonly fileBytes: number
  readonly #files: FileSequence
  readonly #start: number
  readonly #window: Buffer
  #from = 0
  #end = 0

  constructor(files: FileSequence, start: number) {
    this.fileBytes = files.fileBytes
    this.#files = files
    this.#start = start
    this.#window = Buffer.allocUnsafe(Math.min(WINDOW_BYTES, files.fileBytes))
  }

  /** Whether the next `STEP_BYTES` from this offset on are in memory. */
  isLoaded(offset: number): boolean {
    return Math.min(offset + STEP_BYTES, this.#start + this.fileBytes) <= this.#end
  }

  /** Reads the next window of the file into memory. @throws the disk's error */
  async load(offset: number): Promise<void> {
    const target = this.#window.subarray(0, this.#start + this.fileBytes - offset)
    this.#end = offset + (await this.#files.read(target, offset))
    this.#from = offset
  }

  readSync(target: Buffer, offset: number): number {
    if (offset < this.#from || offset + target.length > this.#end) return this.#files.readSync(target, offset)
    return this.#window.copy(target, 0, offset - this.#from)
  }

  has(offset: number): boolean {
    return this.startOf(offset) === this.#start
  }

  startOf(offset: number): number {
    return this.#files.startOf(offset)
  }

  isDamaged(from: number, end: number): boolean {
    return this.#files.isDamaged(from, end)
  }
}
