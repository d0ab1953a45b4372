import { type Buffers, NEW_BUFFERS } from '../base/buffers.ts'

/** Size of a large buffer: enough for the responses of a turn to a client with many requests in flight. */
export const LARGE_BUFFER_BYTES = 64 * 1024

/**
 * Size of a small buffer: a few responses. With hundreds of busy connections, a large buffer for
 * each would fill the CPU caches.
 */
export const SMALL_BUFFER_BYTES = 2 * 1024

/**
 * Size of the biggest pooled buffer: fits the largest default pull response, or several responses that overflow a large
 * buffer.
 */
export const HUGE_BUFFER_BYTES = 272 * 1024

const LARGE_BUFFERS_MAX = 64
const SMALL_BUFFERS_MAX = 1024
const HUGE_BUFFERS_MAX = 8

/**
 * Output buffers of connections. They are returned when the kernel has accepted their bytes, so
 * idle connections hold none.
 */
export class BufferPool implements Buffers {
  readonly #source: Buffers
  readonly #largeBuffers: Buffer[] = []
  readonly #smallBuffers: Buffer[] = []
  readonly #hugeBuffers: Buffer[] = []

  /** @param source supplies the buffers that the pool lacks, and takes those that it does not keep */
  constructor(source: Buffers = NEW_BUFFERS) {
    this.#source = source
  }

  take(bytes: number): Buffer {
    if (bytes <= SMALL_BUFFER_BYTES) return this.#smallBuffers.pop() ?? this.#source.take(SMALL_BUFFER_BYTES)
    if (bytes <= LARGE_BUFFER_BYTES) return this.#largeBuffers.pop() ?? this.#source.take(LARGE_BUFFER_BYTES)
    if (bytes <= HUGE_BUFFER_BYTES) return this.#hugeBuffers.pop() ?? this.#source.take(HUGE_BUFFER_BYTES)
    return this.#source.take(bytes)
  }

  release(buffer: Buffer): void {
    const { length } = buffer
    if (length === SMALL_BUFFER_BYTES && this.#smallBuffers.length < SMALL_BUFFERS_MAX)
      this.#smallBuffers.push(buffer)
    else if (this.#source.isFleeting?.(buffer)) this.#source.release(buffer)
    else if (length === LARGE_BUFFER_BYTES && this.#largeBuffers.length < LARGE_BUFFERS_MAX)
      this.#largeBuffers.push(buffer)
    else if (length === HUGE_BUFFER_BYTES && this.#hugeBuffers.length < HUGE_BUFFERS_MAX)
      this.#hugeBuffers.push(buffer)
    else this.#source.release(buffer)
  }
}
