import type { Buffers } from '../../base/buffers.ts'

/** A queue of received bytes that the HTTP/2 session has not read yet. */
export class InputQueue {
  bytes = 0
  readonly #memory: Buffers
  /** The queued chunks, in order. A chunk without `copy` still points into the socket's read buffer. */
  readonly #parts: { rest: Buffer; copy: Buffer | undefined }[] = []
  /** The buffer whose last bytes `take` has just returned. It is released at the next call. */
  #exhaustedCopy: Buffer | undefined

  constructor(memory: Buffers) {
    this.#memory = memory
  }

  /** Adds a chunk without copying it. Its memory must stay valid until `copyBorrowed` is called. */
  add(chunk: Buffer): void {
    this.#parts.push({ rest: chunk, copy: undefined })
    this.bytes += chunk.length
  }

  /** Returns the next bytes, which are valid until the next call. The queue must not be empty. */
  take(bytesMax: number): Buffer {
    this.#releaseUsed()
    const [first] = this.#parts
    if (!first) return Buffer.alloc(0)
    const taken = first.rest.length <= bytesMax ? first.rest : first.rest.subarray(0, bytesMax)
    if (taken === first.rest) this.#exhaustedCopy = this.#parts.shift()?.copy
    else first.rest = first.rest.subarray(bytesMax)
    this.bytes -= taken.length
    return taken
  }

  /** Copies what is left of the last chunk, because the socket will overwrite it. */
  copyBorrowed(): void {
    this.#releaseUsed()
    const last = this.#parts.at(-1)
    if (!last || last.copy) return
    last.copy = this.#memory.take(last.rest.length)
    last.rest = last.copy.subarray(0, last.rest.copy(last.copy))
  }

  clear(): void {
    this.#releaseUsed()
    for (const { copy } of this.#parts.splice(0)) if (copy) this.#memory.release(copy)
    this.bytes = 0
  }

  #releaseUsed(): void {
    if (this.#exhaustedCopy) this.#memory.release(this.#exhaustedCopy)
    this.#exhaustedCopy = undefined
  }
}
