import type { FrameMemory } from '../../../protocol/bytes/frame-splitter.ts'
import { SMALL_ITEM_BYTES } from '../../../transport/memory-budget.ts'

/**
 * The input memory of a connection. A large message claims its whole size in the budget before its body is read, and
 * keeps the claim across its frames. Otherwise many half messages could fill the budget, and none could end.
 */
export class ContentMemory implements FrameMemory {
  /** Size of the large bodies that have been announced, and are not complete. */
  expectedBytes = 0
  readonly #input: FrameMemory

  constructor(input: FrameMemory) {
    this.#input = input
  }

  /** If not, the connection is woken later. */
  get isGranted(): boolean {
    return this.expectedBytes === 0 || this.admits(this.expectedBytes)
  }

  /** Called with the size of a body, and with its negative at the end. */
  expect(bytes: number): void {
    if (Math.abs(bytes) <= SMALL_ITEM_BYTES) return
    this.expectedBytes += bytes
    this.handled()
  }

  take(bytes: number): Buffer {
    return this.#input.take(bytes)
  }

  release(buffer: Buffer): void {
    this.#input.release(buffer)
  }

  admits(bytes: number): boolean {
    return this.#input.admits?.(bytes) ?? true
  }

  handled(): void {
    if (this.expectedBytes === 0) this.#input.handled?.()
  }
}
