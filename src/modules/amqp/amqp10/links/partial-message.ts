import { SMALL_ITEM_BYTES } from '../../../../transport/memory-budget.ts'
import type { ContentMemory } from '../../connections/content-memory.ts'
import { Refusal } from '../../jms/model/refusal.ts'
import { NO_BYTES, Reader } from '../codec/reader.ts'

/** The most incomplete large messages per connection. Only the first one waits for the memory budget. */
const LARGE_MESSAGES_MAX = 64

/** Joins the frames of a message. Its size is unknown, so a large one reserves memory for the maximum size. */
export class PartialMessage {
  /** The bytes received so far, including those dropped beyond the limit. */
  bytes = 0
  readonly bytesMax: number
  readonly #memory: ContentMemory
  #buffer = NO_BYTES
  #hasMemoryReserved = false

  constructor(memory: ContentMemory, bytesMax: number) {
    this.#memory = memory
    this.bytesMax = bytesMax
  }

  get payload(): Reader {
    return new Reader(this.#buffer, 0, this.bytes)
  }

  add({ at, buffer, end }: Reader): void {
    const before = this.bytes
    this.bytes += end - at
    if (this.bytes > this.bytesMax) this.#release()
    else {
      if (this.bytes > this.#buffer.length) this.#grow(before)
      buffer.copy(this.#buffer, before, at, end)
    }
  }

  clear(): void {
    this.bytes = 0
    this.#release()
  }

  #grow(keptBytes: number): void {
    const memory = this.#memory
    const grown = memory.take(
      this.#hasMemoryReserved
        ? Math.min(3 * this.bytes, this.bytesMax)
        : Math.max(this.bytes, Math.min(2 * this.bytes, SMALL_ITEM_BYTES)),
    )
    this.#buffer.copy(grown, 0, 0, keptBytes)
    if (this.#buffer !== NO_BYTES) memory.release(this.#buffer)
    this.#buffer = grown
    if (this.#hasMemoryReserved || this.bytes <= SMALL_ITEM_BYTES) return
    if (memory.expectedBytes >= LARGE_MESSAGES_MAX * this.bytesMax)
      throw new Refusal('resource', `more than ${LARGE_MESSAGES_MAX} large messages are incomplete`)
    this.#hasMemoryReserved = true
    memory.expect(this.bytesMax)
  }

  #release(): void {
    if (this.#buffer !== NO_BYTES) this.#memory.release(this.#buffer)
    if (this.#hasMemoryReserved) this.#memory.expect(-this.bytesMax)
    this.#buffer = NO_BYTES
    this.#hasMemoryReserved = false
  }
}
