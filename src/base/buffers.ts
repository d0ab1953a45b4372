/** A buffer allocator. New buffers are not zeroed. */
export interface Buffers {
  /** Allocates a buffer of at least this size. */
  take(bytes: number): Buffer
  /** Gives back a buffer from `take`, at most once. Its bytes must not be used afterwards. */
  release(buffer: Buffer): void
  /** Whether a pool must not cache this buffer, because it would pin a much larger allocation. Default: false. */
  isFleeting?(buffer: Buffer): boolean
}

/** New buffers of exactly the wanted size, which are left to the garbage collector. */
export const NEW_BUFFERS: Buffers = {
  take: (bytes) => Buffer.allocUnsafeSlow(bytes),
  release: () => undefined,
}
