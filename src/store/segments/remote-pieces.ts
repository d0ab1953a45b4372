import { MqError } from '../../base/errors.ts'
import { DAMAGED, keyOf, type Piece, PieceCache, READ_ATTEMPTS } from './piece-cache.ts'
import type { Tier } from './tier.ts'

export const REMOTE_BYTES_MAX = 32 * 1024 * 1024
const PAGES_BYTES_MAX = 8 * 1024 * 1024
const REQUEST_BYTES = 1024 * 1024

export type ObjectReader = Pick<Tier, 'reportRead' | 'read'>

/** Loads segment blocks and table pages from the bucket. Damage throws, because an operator can restore objects. */
export class RemotePieces {
  /** Number of bucket requests under way. */
  requestCount = 0
  readonly #reader: () => ObjectReader | undefined
  /** Separate from the caches for local segments, so that reading a remote backlog does not slow down local readers. */
  readonly #caches = { page: new PieceCache(PAGES_BYTES_MAX), block: new PieceCache(REMOTE_BYTES_MAX) }
  readonly #loading = new Map<string, Promise<LoadedPieces>>()

  constructor(reader: () => ObjectReader | undefined) {
    this.#reader = reader
  }

  cached(piece: Piece): Buffer | undefined {
    return this.#caches[piece.kind].get(keyOf(piece))
  }

  /** Loads one piece from the bucket. @throws MqError busy if it is missing, damaged or unreachable */
  async load(piece: Piece): Promise<Buffer> {
    const key = keyOf(piece)
    let loaded: LoadedPieces
    for (let attempt = 0; attempt < READ_ATTEMPTS; attempt++) {
      loaded = await (this.#loading.get(key) ?? this.#request((attempt === 0 && piece.group?.()) || [piece]))
      const content = loaded?.get(key)
      if (content) return content
    }
    const { object = '' } = piece.segment
    const fault = loaded ? `is damaged at byte ${piece.at}` : 'is missing'
    this.#reader()?.reportRead(object, piece.at, fault)
    if (!loaded || !piece.hasCopy)
      throw new MqError('busy', `${object} in the bucket ${fault}; see ternmq doctor`)
    this.#caches.page.set(key, DAMAGED)
    return DAMAGED
  }

  /** Starts loading pieces, adjacent ones in one request. Errors surface when a reader needs the piece. */
  prefetch(pieces: readonly Piece[]): void {
    const groups: Piece[][] = []
    for (const piece of pieces) {
      const key = keyOf(piece)
      if (this.#caches[piece.kind].has(key) || this.#loading.has(key)) continue
      const group = groups.at(-1)
      if (group && directlyFollows(piece, group.at(-1)) && piece.at - (group[0] as Piece).at < REQUEST_BYTES)
        group.push(piece)
      else groups.push([piece])
    }
    void Promise.allSettled(groups.map((group) => this.#request(group)))
  }

  #request(pieces: readonly Piece[]): Promise<LoadedPieces> {
    const keys = pieces.map(keyOf)
    this.requestCount++
    const loading = this.#read(pieces).finally(() => {
      this.requestCount--
      for (const key of keys) this.#loading.delete(key)
    })
    for (const key of keys) this.#loading.set(key, loading)
    return loading
  }

  async #read(pieces: readonly Piece[]): Promise<LoadedPieces> {
    const [{ at, segment }, last] = [pieces[0] as Piece, pieces.at(-1) as Piece]
    const [reader, { object }] = [this.#reader(), segment]
    if (!reader || object === undefined)
      throw new MqError('busy', 'these messages are in a bucket: set tieredStoreUrl')
    const all = await reader.read(object, { at, bytes: last.at + last.bytes - at })
    if (!all) return undefined
    const intact = new Map<string, Buffer>()
    for (const piece of pieces) {
      const part = all.subarray(piece.at - at, piece.at - at + piece.bytes)
      if (part.length < piece.bytes || !piece.isIntact(part)) continue
      intact.set(keyOf(piece), part)
      this.#caches[piece.kind].set(keyOf(piece), part)
      reader.reportRead(object, piece.at)
    }
    return intact
  }
}

/** The intact pieces of a bucket response, by cache key. Undefined if the object is missing. */
type LoadedPieces = ReadonlyMap<string, Buffer> | undefined

export function directlyFollows(piece: Piece, before: Piece | undefined): boolean {
  return piece.segment === before?.segment && piece.at === before.at + before.bytes
}
