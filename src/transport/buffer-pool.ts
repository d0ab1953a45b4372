import { type Buffers, NEW_BUFFERS } from '../base/buffers.ts'

/** Size of a large buffer: enough for the responses of a turn to a client with many requests in flight. */
export const LARGE_BUFFER_BYTES = 64 * 1024

/**
 * Size of a small buffer: a few responses. With hundreds of busy connections, a large buffer for
 * each would fill the CPU caches.
 */
export const SMALL_BYTES = 2 * 1024

/**
 * Size of a wide buffer: the largest default response to a pull, or several responses that do not
 * fit into a large buffer.
 */
export const WIDE_BYTES = 272 * 1024

const LARGE_BUFFERS_MAX = 64
const SMALL_BUFFERS_MAX = 1024
const WIDE_BUFFERS_MAX = 8

/**
 * Output buffers of connections. They are returned when the kernel has accepted their bytes, so
 * idle connections hold none.
 */
export class BufferPool implements Buffers {
  readonly #source: Buffers
  readonly #large: Buffer[] = []
  readonly #small: Buffer[] = []
  readonly #wide: Buffer[] = []

  /** @param source supplies the buffers that the pool lacks, and takes those that it does not keep */
  constructor(source: Buffers = NEW_BUFFERS) {
    this.#source = source
  }

  take(bytes: number): Buffer {
    if (bytes <= SMALL_BYTES) return this.#small.pop() ?? this.#source.take(SMALL_BYTES)
    if (bytes <= LARGE_BUFFER_BYTES) return this.#large.pop() ?? this.#source.take(LARGE_BUFFER_BYTES)
    if (bytes <= WIDE_BYTES) return this.#wide.pop() ?? this.#source.take(WIDE_BYTES)
    return this.#source.take(bytes)
  }

  release(buffer: Buffer): void {
    const { length } = buffer
    if (length === SMALL_BYTES && this.#small.length < SMALL_BUFFERS_MAX) this.#small.push(buffer)
    else if (this.#source.isFleeting?.(buffer)) this.#source.release(buffer)
    else if (length === LARGE_BUFFER_BYTES && this.#large.length < LARGE_BUFFERS_MAX) this.#large.push(buffer)
    else if (length === WIDE_BYTES && this.#wide.length < WIDE_BUFFERS_MAX) this.#wide.push(buffer)
    else this.#source.release(buffer)
  }
}
