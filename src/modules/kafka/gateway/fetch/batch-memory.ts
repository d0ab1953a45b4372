import type { Output } from '../../../../transport/output.ts'

const NONE = Buffer.alloc(0)

/** The memory for the batches of one response. It comes from the output of the connection, which sends large pieces without a copy. */
export class BatchMemory {
  /** The next bytes go to `at` in `buffer`. Writers advance it. */
  buffer: Buffer = NONE
  at = 0
  readonly #output: Output
  readonly #taken: Buffer[] = []

  constructor(output: Output) {
    this.#output = output
  }

  has(bytes: number): boolean {
    return this.at + bytes <= this.buffer.length
  }

  /** Continues in a new buffer of at least this size. */
  renew(bytes: number): void {
    this.buffer = this.#output.take(bytes)
    this.at = 0
    this.#taken.push(this.buffer)
  }

  release(): void {
    for (const buffer of this.#taken.splice(0)) this.#output.release(buffer)
    this.buffer = NONE
  }
}
