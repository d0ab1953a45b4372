import { MqError } from '../../base/errors.ts'
import { ATTEMPTS, DAMAGED, keyOf, type Piece, PieceCache } from './piece-cache.ts'
import type { Tier } from './tier.ts'

export const REMOTE_BYTES_MAX = 32 * 1024 * 1024
const PAGES_BYTES_MAX = 8 * 1024 * 1024
const REQUEST_BYTES = 1024 * 1024

export type ObjectReader = Pick<Tier, 'noteRead' | 'read'>

/** Loads pieces from the bucket. Damage there is an error, so no reader skips what an operator can still put back. */
export class RemotePieces {
  /** Requests under way. */
  requestCount = 0
  readonly #reader: () => ObjectReader | undefined
  /** Apart from those of local segments, whose readers must not wait for a backlog. */
  readonly #caches = { page: new PieceCache(PAGES_BYTES_MAX), block: new PieceCache(REMOTE_BYTES_MAX) }
  readonly #loading = new Map<string, Promise<Loaded>>()

  constructor(reader: () => ObjectReader | undefined) {
    this.#reader = reader
  }

  cached(piece: Piece): Buffer | undefined {
    return this.#caches[piece.kind].get(keyOf(piece))
  }

  /** @throws MqError busy */
  async load(piece: Piece): Promise<Buffer> {
    const key = keyOf(piece)
    let loaded: Loaded
    for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
      loaded = await (this.#loading.get(key) ?? this.#request((attempt === 0 && piece.group?.()) || [piece]))
      const content = loaded?.get(key)
      if (content) return content
    }
    const { object = '' } = piece.segment
    const fault = loaded ? `is damaged at byte ${piece.at}` : 'is missing'
    this.#reader()?.noteRead(object, piece.at, fault)
    if (!loaded || !piece.hasCopy)
      throw new MqError('busy', `${object} in the bucket ${fault}; see ternmq doctor`)
    this.#caches.page.set(key, DAMAGED)
    return DAMAGED
  }

  /** Begins to load pieces, adjacent ones together. A reader meets any error when it gets there. */
  prefetch(pieces: readonly Piece[]): void {
    const groups: Piece[][] = []
    for (const piece of pieces) {
      const key = keyOf(piece)
      if (this.#caches[piece.kind].has(key) || this.#loading.has(key)) continue
      const group = groups.at(-1)
      if (group && isAfter(piece, group.at(-1)) && piece.at - (group[0] as Piece).at < REQUEST_BYTES)
        group.push(piece)
      else groups.push([piece])
    }
    void Promise.allSettled(groups.map((group) => this.#request(group)))
  }

  #request(pieces: readonly Piece[]): Promise<Loaded> {
    const keys = pieces.map(keyOf)
    this.requestCount++
    const loading = this.#read(pieces).finally(() => {
      this.requestCount--
      for (const key of keys) this.#loading.delete(key)
    })
    for (const key of keys) this.#loading.set(key, loading)
    return loading
  }

  async #read(pieces: readonly Piece[]): Promise<Loaded> {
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
      reader.noteRead(object, piece.at)
    }
    return intact
  }
}

/** The intact pieces of a response. Undefined if the object is missing. */
type Loaded = ReadonlyMap<string, Buffer> | undefined

export function isAfter(piece: Piece, before: Piece | undefined): boolean {
  return piece.segment === before?.segment && piece.at === before.at + before.bytes
}
