import { lengthEnd } from './frames.ts'

/** Tracks the server's frame boundaries across writes, because a control frame can only go between two frames. */
export class FrameBoundaryTracker {
  #headBytes = 0
  #headEnd = 0
  #leftBytes = 0

  get isInFrame(): boolean {
    return this.#headBytes > 0 || this.#leftBytes > 0
  }

  add(chunk: Buffer): void {
    for (let at = 0; at < chunk.length; ) {
      const bytes = this.#headBytes > 0 ? 0 : Math.min(this.#leftBytes, chunk.length - at)
      if (bytes === 0) this.#addToHead(chunk[at++] as number)
      this.#leftBytes -= bytes
      at += bytes
    }
  }

  #addToHead(byte: number): void {
    if (++this.#headBytes === 1) return
    if (this.#headBytes === 2) this.#headEnd = lengthEnd(byte)
    if (this.#headBytes > 2 || this.#headEnd === 2) this.#leftBytes = 256 * this.#leftBytes + byte
    if (this.#headBytes === this.#headEnd) this.#headBytes = 0
  }
}
