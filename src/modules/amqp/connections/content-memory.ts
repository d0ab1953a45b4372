import type { FrameMemory } from '../../../protocol/bytes/frame-splitter.ts'
import { SMALL_ITEM_BYTES } from '../../../transport/memory-budget.ts'

/**
 * A connection's input memory. A large message reserves its full size before its body is read. Otherwise many partial
 * messages could fill the memory budget, and none could complete.
 */
export class ContentMemory implements FrameMemory {
  /** The total size of the large bodies that are announced but not yet complete. */
  expectedBytes = 0
  readonly #input: FrameMemory

  constructor(input: FrameMemory) {
    this.#input = input
  }

  /** Whether the memory for the expected bodies is reserved. If not, the connection is woken when it is. */
  get isGranted(): boolean {
    return this.expectedBytes === 0 || this.admits(this.expectedBytes)
  }

  /** Called with a body's size when it is announced, and with the negated size when it ends. */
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
