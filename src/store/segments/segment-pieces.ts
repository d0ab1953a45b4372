import { MqError } from '../../base/errors.ts'
import type { Clock } from '../../base/host.ts'
import { NotLoadedError } from '../../base/not-loaded.ts'
import { withTimeout } from '../../base/with-timeout.ts'
import { DAMAGED, keyOf, type Piece, PieceCache, READ_ATTEMPTS } from './piece-cache.ts'
import { type ObjectReader, RemotePieces } from './remote-pieces.ts'
import type { Segment } from './run.ts'
import type { SegmentFolder } from './segment-folder.ts'

/**
 * A search that yields the pieces that it needs, and gets their content, or undefined for damage. So the same code
 * serves synchronous reads, asynchronous ones, and those from memory.
 */
export type PieceSearch<Result> = Generator<Piece, Result, Buffer | undefined>

const PAGES_BYTES_MAX = 4 * 1024 * 1024
const BLOCKS_BYTES_MAX = 16 * 1024 * 1024

/** Timeout for a bucket read, short enough to answer clients before they time out. The read still fills the cache. */
const BUCKET_READ_MS_MAX = 8000

/** The bucket of a running store. */
interface Bucket {
  readonly clock: Clock
  readonly reader: () => ObjectReader | undefined
  /** Called for a damaged local segment file. Switches the segment to its copy in the bucket, if there is one. */
  readonly onDamaged: (segment: Segment) => void
}

/** Runs segment searches, and loads the blocks and table pages they need through a cache. No buffer is reused. */
export class SegmentPieces {
  readonly remote: RemotePieces
  readonly #folder: SegmentFolder
  readonly #bucket: Bucket | undefined
  /** Pages and blocks have separate caches, so that a large block cannot evict the table pages that lead to it. */
  readonly #caches = { page: new PieceCache(PAGES_BYTES_MAX), block: new PieceCache(BLOCKS_BYTES_MAX) }
  readonly #loading = new Map<string, Promise<Buffer>>()
  #dropCount = 0

  constructor(folder: SegmentFolder, bucket?: Bucket) {
    this.remote = new RemotePieces(() => bucket?.reader())
    this.#folder = folder
    this.#bucket = bucket
  }

  /** Called when segments are dropped. Searches under way begin again, because their files may be gone. */
  onSegmentsDropped(dropped: readonly Segment[]): void {
    if (dropped.length === 0) return
    this.#dropCount++
    const names = new Set(dropped.map(({ name }) => name))
    for (const cache of Object.values(this.#caches)) cache.deleteAll(names)
  }

  /** Runs a search from the cache only. Undefined if a piece is not in memory. */
  runCached<Result>(search: PieceSearch<Result>): Result | undefined {
    for (let step = search.next(); ; ) {
      if (step.done) return step.value
      const content = this.#cached(step.value)
      if (!content) return undefined
      step = search.next(unlessDamaged(content))
    }
  }

  /** Runs a search with synchronous reads. @throws NotLoadedError if it needs an uncached piece from the bucket */
  runSync<Result>(begin: () => PieceSearch<Result>): Result {
    const search = begin()
    for (let step = search.next(); ; ) {
      if (step.done) return step.value
      const content = this.#cached(step.value) ?? this.#loadSync(step.value)
      if (!content) throw new NotLoadedError(() => this.run(begin))
      step = search.next(unlessDamaged(content))
    }
  }

  /** Runs a search with asynchronous reads. Pass `keepsBlocks` = false for a job that reads each block once. */
  async run<Result>(begin: () => PieceSearch<Result>, keepsBlocks = true): Promise<Result> {
    const version = this.#dropCount
    const search = begin()
    for (let step = search.next(); ; ) {
      if (step.done) return step.value
      const piece = step.value
      const { isRemote } = piece.segment
      const content = this.#cached(piece) ?? (await this.#get(piece, keepsBlocks))
      if (version !== this.#dropCount || isRemote !== piece.segment.isRemote)
        return this.run(begin, keepsBlocks)
      step = search.next(unlessDamaged(content))
    }
  }

  /** Rereads a piece from its file, and returns whether it is intact. Also true if the segment is now remote. */
  async verify(piece: Piece): Promise<boolean> {
    const content = await this.#read(piece)
    if (this.#cached(piece) === DAMAGED) this.#addToCache(piece, content)
    return content !== DAMAGED || piece.segment.isRemote
  }

  #cached(piece: Piece): Buffer | undefined {
    return piece.segment.isRemote ? this.remote.cached(piece) : this.#caches[piece.kind].get(keyOf(piece))
  }

  #addToCache(piece: Piece, content: Buffer): Buffer {
    const { isRemote, named } = piece.segment
    if (named.length > 0 && !isRemote) this.#caches[piece.kind].set(keyOf(piece), content)
    return content
  }

  #get(piece: Piece, keepsBlocks: boolean): Promise<Buffer> {
    if (piece.segment.isRemote) return keepsBlocks ? this.#loadInTime(piece) : this.remote.load(piece)
    return keepsBlocks || piece.kind === 'page' ? this.#load(piece) : this.#read(piece)
  }

  #loadInTime(piece: Piece): Promise<Buffer> {
    const loading = this.remote.load(piece)
    return this.#bucket
      ? withTimeout(this.#bucket.clock, loading, BUCKET_READ_MS_MAX, bucketTimeoutError)
      : loading
  }

  async #load(piece: Piece): Promise<Buffer> {
    const key = keyOf(piece)
    const loading = this.#loading.get(key) ?? this.#read(piece).finally(() => this.#loading.delete(key))
    this.#loading.set(key, loading)
    return this.#addToCache(piece, await loading)
  }

  /** Reads a piece from the local file. Undefined if the segment is remote, or has become so because of damage. */
  #loadSync(piece: Piece): Buffer | undefined {
    const content = piece.segment.isRemote ? DAMAGED : this.#readSync(piece)
    return piece.segment.isRemote ? undefined : this.#addToCache(piece, content)
  }

  async #read({ at, bytes, isIntact, segment }: Piece): Promise<Buffer> {
    const content = Buffer.allocUnsafeSlow(bytes)
    for (let attempt = 0; attempt < READ_ATTEMPTS && !segment.isRemote; attempt++)
      if ((await this.#folder.read(segment.name, content, at)) === bytes && isIntact(content)) return content
    this.#bucket?.onDamaged(segment)
    return DAMAGED
  }

  #readSync({ at, bytes, isIntact, segment }: Piece): Buffer {
    const content = Buffer.allocUnsafeSlow(bytes)
    for (let attempt = 0; attempt < READ_ATTEMPTS; attempt++)
      if (this.#folder.readSync(segment.name, content, at) === bytes && isIntact(content)) return content
    this.#bucket?.onDamaged(segment)
    return DAMAGED
  }
}

function unlessDamaged(content: Buffer): Buffer | undefined {
  return content === DAMAGED ? undefined : content
}

function bucketTimeoutError(): MqError {
  return new MqError('busy', `the bucket has not responded for ${BUCKET_READ_MS_MAX / 1000} s; try again`)
}
