import type { Segment } from './run.ts'

/** A part of a segment that has its own checksum: a block of records, or a page of a table. */
export interface Piece {
  readonly segment: Segment
  readonly kind: 'page' | 'block'
  readonly at: number
  readonly bytes: number
  /** Whether the segment has a second copy of this piece, which a search can use if this one is damaged. */
  readonly hasCopy?: boolean
  /** Returns this block or page with its neighbours that should be fetched from the bucket in the same request. */
  readonly group?: (() => Piece[]) | undefined
  isIntact(content: Buffer): boolean
}

/** Sentinel that stands for the content of a damaged piece. */
export const DAMAGED: Buffer = Buffer.alloc(0)
/** Number of reads before a piece counts as damaged, because a disk or a network can return wrong bytes once. */
export const READ_ATTEMPTS = 2
/** Memory overhead of a cached piece besides its content. */
const ENTRY_BYTES = 256

export function keyOf({ at, segment }: Piece): string {
  return `${segment.name} ${at}`
}

/** LRU cache of segment blocks and table pages. Keeps the newest; a shared buffer counts while any piece uses it. */
export class PieceCache {
  readonly #bytesMax: number
  readonly #pieces = new Map<string, Buffer>()
  readonly #referenceCounts = new Map<ArrayBufferLike, number>()
  #bytes = 0

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  has(key: string): boolean {
    return this.#pieces.has(key)
  }

  get(key: string): Buffer | undefined {
    const content = this.#pieces.get(key)
    if (content && this.#pieces.delete(key)) this.#pieces.set(key, content)
    return content
  }

  set(key: string, content: Buffer): void {
    this.#delete(key)
    this.#updateReferenceCount(content, 1)
    for (const oldest of this.#pieces.keys()) {
      if (this.#bytes <= this.#bytesMax) break
      this.#delete(oldest)
    }
    this.#pieces.set(key, content)
  }

  deleteAll(names: ReadonlySet<string>): void {
    for (const key of this.#pieces.keys()) if (names.has(key.slice(0, key.indexOf(' ')))) this.#delete(key)
  }

  #delete(key: string): void {
    const content = this.#pieces.get(key)
    if (content && this.#pieces.delete(key)) this.#updateReferenceCount(content, -1)
  }

  #updateReferenceCount({ buffer }: Buffer, step: 1 | -1): void {
    const before = this.#referenceCounts.get(buffer) ?? 0
    const after = before + step
    if (after > 0) this.#referenceCounts.set(buffer, after)
    else this.#referenceCounts.delete(buffer)
    this.#bytes += step * (ENTRY_BYTES + (before === 0 || after === 0 ? buffer.byteLength : 0))
  }
}
