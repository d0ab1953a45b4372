import type { Segment } from './run.ts'

/** A part of a segment that has its own checksum. */
export interface Piece {
  readonly segment: Segment
  readonly kind: 'page' | 'block'
  readonly at: number
  readonly bytes: number
  /** Whether a search has another piece with the same content. */
  readonly hasCopy?: boolean
  /** The adjacent pieces that a request to the bucket should get, with this one. */
  readonly group?: (() => Piece[]) | undefined
  isIntact(content: Buffer): boolean
}

/** Stands for the content of a damaged piece. */
export const DAMAGED: Buffer = Buffer.alloc(0)
/** A disk or a network can return wrong bytes once. */
export const ATTEMPTS = 2
/** What a cached piece costs besides its content. */
const ENTRY_BYTES = 256

export function keyOf({ at, segment }: Piece): string {
  return `${segment.name} ${at}`
}

/** Evicts the least recently used pieces, but never the newest one. Memory that pieces share counts until the last one goes. */
export class PieceCache {
  readonly #bytesMax: number
  readonly #pieces = new Map<string, Buffer>()
  readonly #sharers = new Map<ArrayBufferLike, number>()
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
    this.#count(content, 1)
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
    if (content && this.#pieces.delete(key)) this.#count(content, -1)
  }

  #count({ buffer }: Buffer, step: 1 | -1): void {
    const before = this.#sharers.get(buffer) ?? 0
    const after = before + step
    if (after > 0) this.#sharers.set(buffer, after)
    else this.#sharers.delete(buffer)
    this.#bytes += step * (ENTRY_BYTES + (before === 0 || after === 0 ? buffer.byteLength : 0))
  }
}
