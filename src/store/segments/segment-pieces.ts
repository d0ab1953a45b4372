import type { Segment } from './run.ts'
import type { SegmentFolder } from './segment-folder.ts'

/** A part of a segment that has its own checksum. */
export interface Piece {
  readonly segment: Segment
  readonly kind: 'page' | 'block'
  readonly at: number
  readonly bytes: number
  isIntact(content: Buffer): boolean
}

/**
 * A search that yields the pieces that it needs, and gets their content, or undefined for damage. So the same code
 * serves synchronous reads, asynchronous ones, and those from memory.
 */
export type Search<Result> = Generator<Piece, Result, Buffer | undefined>

const PAGES_BYTES_MAX = 4 * 1024 * 1024
const BLOCKS_BYTES_MAX = 16 * 1024 * 1024

/** What a cached piece costs besides its content. */
const ENTRY_BYTES = 256

/** A disk can return wrong bytes once. */
const ATTEMPTS = 2

const DAMAGED = Buffer.alloc(0)

/** Runs searches through a cache. Buffers are never reused, so results stay valid. */
export class SegmentPieces {
  readonly #folder: SegmentFolder
  /** Separate, so that a large block cannot evict the pages that lead to it. */
  readonly #caches = { page: new PieceCache(PAGES_BYTES_MAX), block: new PieceCache(BLOCKS_BYTES_MAX) }
  readonly #loading = new Map<string, Promise<Buffer>>()
  #version = 0

  constructor(folder: SegmentFolder) {
    this.#folder = folder
  }

  /** Called when segments are dropped. Searches under way begin again, because their files may be gone. */
  changed(dropped: readonly Segment[]): void {
    if (dropped.length === 0) return
    this.#version++
    const names = new Set(dropped.map(({ name }) => name))
    for (const cache of Object.values(this.#caches)) cache.deleteAll(names)
  }

  /** @returns undefined if a piece is not in memory */
  runCached<Result>(search: Search<Result>): Result | undefined {
    for (let step = search.next(); ; ) {
      if (step.done) return step.value
      const content = this.#cached(step.value)
      if (!content) return undefined
      step = search.next(unlessDamaged(content))
    }
  }

  runSync<Result>(search: Search<Result>): Result {
    for (let step = search.next(); ; ) {
      if (step.done) return step.value
      step = search.next(
        unlessDamaged(this.#cached(step.value) ?? this.#keep(step.value, this.#readSync(step.value))),
      )
    }
  }

  /** @param keepsBlocks false for a job that reads each block once */
  async run<Result>(begin: () => Search<Result>, keepsBlocks = true): Promise<Result> {
    const version = this.#version
    const search = begin()
    for (let step = search.next(); ; ) {
      if (step.done) return step.value
      const piece = step.value
      const isKept = keepsBlocks || piece.kind === 'page'
      const content = this.#cached(piece) ?? (await (isKept ? this.#load(piece) : this.#read(piece)))
      if (version !== this.#version) return this.run(begin, keepsBlocks)
      step = search.next(unlessDamaged(content))
    }
  }

  /** Whether the file has a piece intact, whatever the cache has. */
  async verify(piece: Piece): Promise<boolean> {
    const content = await this.#read(piece)
    if (this.#cached(piece) === DAMAGED) this.#keep(piece, content)
    return content !== DAMAGED
  }

  #cached(piece: Piece): Buffer | undefined {
    return this.#caches[piece.kind].get(keyOf(piece))
  }

  #keep(piece: Piece, content: Buffer): Buffer {
    if (piece.segment.named.length > 0) this.#caches[piece.kind].set(keyOf(piece), content)
    return content
  }

  async #load(piece: Piece): Promise<Buffer> {
    const key = keyOf(piece)
    const loading = this.#loading.get(key) ?? this.#read(piece).finally(() => this.#loading.delete(key))
    this.#loading.set(key, loading)
    return this.#keep(piece, await loading)
  }

  async #read({ at, bytes, isIntact, segment }: Piece): Promise<Buffer> {
    const content = Buffer.allocUnsafeSlow(bytes)
    for (let attempt = 0; attempt < ATTEMPTS; attempt++)
      if ((await this.#folder.read(segment.name, content, at)) === bytes && isIntact(content)) return content
    return DAMAGED
  }

  #readSync({ at, bytes, isIntact, segment }: Piece): Buffer {
    const content = Buffer.allocUnsafeSlow(bytes)
    for (let attempt = 0; attempt < ATTEMPTS; attempt++)
      if (this.#folder.readSync(segment.name, content, at) === bytes && isIntact(content)) return content
    return DAMAGED
  }
}

function keyOf({ at, segment }: Piece): string {
  return `${segment.name} ${at}`
}

function unlessDamaged(content: Buffer): Buffer | undefined {
  return content === DAMAGED ? undefined : content
}

/** Evicts the least recently used pieces, but never the newest one. */
class PieceCache {
  readonly #bytesMax: number
  readonly #pieces = new Map<string, Buffer>()
  #bytes = 0

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  get(key: string): Buffer | undefined {
    const content = this.#pieces.get(key)
    if (content && this.#pieces.delete(key)) this.#pieces.set(key, content)
    return content
  }

  set(key: string, content: Buffer): void {
    this.#delete(key)
    this.#bytes += content.length + ENTRY_BYTES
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
    if (content && this.#pieces.delete(key)) this.#bytes -= content.length + ENTRY_BYTES
  }
}
