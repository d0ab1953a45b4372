import type { Buffers } from '../../base/buffers.ts'

/** The bytes of a connection that its session has not read yet. */
export class HeldInput {
  bytes = 0
  readonly #memory: Buffers
  /** In order. Without `copy`, a part is lent. */
  readonly #parts: { rest: Buffer; copy: Buffer | undefined }[] = []
  /** The copy that the last result of `take` was in, if that was its end. */
  #used: Buffer | undefined

  constructor(memory: Buffers) {
    this.#memory = memory
  }

  /** Adds a chunk, which is valid until `keep`. */
  add(chunk: Buffer): void {
    this.#parts.push({ rest: chunk, copy: undefined })
    this.bytes += chunk.length
  }

  /** Returns the next bytes, which are valid until the next call. There must be some. */
  take(bytesMax: number): Buffer {
    this.#releaseUsed()
    const [first] = this.#parts
    if (!first) return Buffer.alloc(0)
    const taken = first.rest.length <= bytesMax ? first.rest : first.rest.subarray(0, bytesMax)
    if (taken === first.rest) this.#used = this.#parts.shift()?.copy
    else first.rest = first.rest.subarray(bytesMax)
    this.bytes -= taken.length
    return taken
  }

  /** Copies what is left of the last chunk, because its owner will overwrite it. */
  keep(): void {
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
    if (this.#used) this.#memory.release(this.#used)
    this.#used = undefined
  }
}
