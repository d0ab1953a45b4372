import type { Output } from '../../../../transport/output.ts'

const NONE = Buffer.alloc(0)

/**
 * The memory for the batches of one response. It is borrowed from the connection's output, which sends large pieces
 * without a copy.
 */
export class BatchMemory {
  /** The current buffer. Writers put the next bytes at position `at`, and advance `at`. */
  buffer: Buffer = NONE
  at = 0
  readonly #output: Output
  readonly #borrowedBuffers: Buffer[] = []

  constructor(output: Output) {
    this.#output = output
  }

  hasRoomFor(bytes: number): boolean {
    return this.at + bytes <= this.buffer.length
  }

  /** Switches to a new buffer with room for at least `bytes`. */
  renew(bytes: number): void {
    this.buffer = this.#output.take(bytes)
    this.at = 0
    this.#borrowedBuffers.push(this.buffer)
  }

  release(): void {
    for (const buffer of this.#borrowedBuffers.splice(0)) this.#output.release(buffer)
    this.buffer = NONE
  }
}
