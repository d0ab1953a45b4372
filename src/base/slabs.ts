import type { Buffers } from './buffers.ts'

/**
 * Size of a slab. glibc maps blocks above 32 MiB separately, so they return to the system; smaller freed ones can stay
 * in its heap. Two of the largest frames fit.
 */
export const SLAB_BYTES = 34 * 1024 * 1024

/** Smaller buffers are allocated normally, not from a slab. */
const SLAB_BUFFER_BYTES_MIN = 16 * 1024

const UNIT_BYTES = 4096

/** Unused part of a slab. */
interface Gap {
  at: number
  end: number
}

/**
 * Allocates large buffers of exact size, whose memory returns to the system after use. They are cut from slabs, of
 * which only written pages take memory. The first slab stays. The others are left to the garbage collector when they
 * are empty, and are reused until it frees them.
 */
export class SlabAllocator implements Buffers {
  /** Slabs in use, oldest first, with their gaps in order. */
  readonly #gaps = new Map<ArrayBufferLike, Gap[]>()
  readonly #unused: WeakRef<ArrayBufferLike>[] = []
  readonly #onUnused: (slab: object) => void
  #first: ArrayBufferLike | undefined

  /** @param onUnused called when a garbage collection would free a slab */
  constructor(onUnused: (slab: object) => void) {
    this.#onUnused = onUnused
  }

  take(bytes: number): Buffer {
    if (bytes < SLAB_BUFFER_BYTES_MIN || bytes > SLAB_BYTES) return Buffer.allocUnsafeSlow(bytes)
    const cutBytes = rounded(bytes)
    for (const [slab, gaps] of this.#gaps) {
      const index = gaps.findIndex(({ at, end }) => end - at >= cutBytes)
      const gap = gaps[index]
      if (!gap) continue
      gap.at += cutBytes
      if (gap.at === gap.end) gaps.splice(index, 1)
      return Buffer.from(slab, gap.at - cutBytes, bytes)
    }
    this.#gaps.set(this.#emptySlab(), [{ at: 0, end: SLAB_BYTES }])
    return this.take(bytes)
  }

  release(buffer: Buffer): void {
    if (buffer.length < SLAB_BUFFER_BYTES_MIN) return
    const slab = buffer.buffer
    const gaps = this.#gaps.get(slab)
    if (!gaps) return
    const { at, end } = addGap(gaps, buffer.byteOffset, buffer.byteOffset + rounded(buffer.length))
    if (end - at < SLAB_BYTES || slab === this.#first) return
    this.#gaps.delete(slab)
    this.#unused.push(new WeakRef(slab))
    this.#onUnused(slab)
  }

  isFleeting(buffer: Buffer): boolean {
    return buffer.length >= SLAB_BUFFER_BYTES_MIN && buffer.buffer !== this.#first
  }

  #emptySlab(): ArrayBufferLike {
    let slab: ArrayBufferLike | undefined
    while (!slab && this.#unused.length > 0) slab = this.#unused.pop()?.deref()
    slab ??= Buffer.allocUnsafeSlow(SLAB_BYTES).buffer
    this.#first ??= slab
    return slab
  }
}

function rounded(bytes: number): number {
  return Math.ceil(bytes / UNIT_BYTES) * UNIT_BYTES
}

/** @returns the gap, joined with its neighbors */
function addGap(gaps: Gap[], at: number, end: number): Gap {
  const next = gaps.findIndex((gap) => gap.at >= end)
  const index = next < 0 ? gaps.length : next
  const before = gaps[index - 1]
  const after = gaps[index]
  const gap = { at: before?.end === at ? before.at : at, end: after?.at === end ? after.end : end }
  const joinedBefore = gap.at < at ? 1 : 0
  gaps.splice(index - joinedBefore, joinedBefore + (gap.end > end ? 1 : 0), gap)
  return gap
}
