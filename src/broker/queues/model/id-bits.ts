import { firstIndex } from '../../../base/first-index.ts'
import { type IdRanges, NO_ID, pushRange } from './id-ranges.ts'

const WORD_BITS = 32
const CHUNK_LENGTH_MAX = 256

/** A sparse bitmap of message ids. It is larger than an `IdSet`, but can add or delete any single id quickly. */
export class IdBits {
  /** Each chunk has ascending pairs: the first id of a 32-bit word, and its bits. No word or chunk is empty. */
  readonly #chunks: number[][] = []
  #count = 0

  get count(): number {
    return this.#count
  }

  has(id: number): boolean {
    return this.nextFrom(id) === id
  }

  /** The lowest id from this one on, or `NO_ID`. */
  nextFrom(id: number): number {
    if (this.#count === 0) return NO_ID
    const chunk = this.#chunks[this.#indexOf(id)] as number[]
    const at = wordIndexOf(chunk, id)
    if (at === chunk.length) return NO_ID
    const base = chunk[at] as number
    const bits = (chunk[at + 1] as number) & (-1 << Math.max(id - base, 0))
    return bits === 0 ? this.nextFrom(base + WORD_BITS) : base + lowestSetBit(bits)
  }

  add(id: number): void {
    if (this.#count === 0) this.#chunks.push([])
    const index = this.#indexOf(id)
    const chunk = this.#chunks[index] as number[]
    const at = wordIndexOf(chunk, id)
    const base = id - (id % WORD_BITS)
    if (chunk[at] !== base) chunk.splice(at, 0, base, 0)
    const bits = chunk[at + 1] as number
    chunk[at + 1] = bits | (1 << (id - base))
    if (chunk[at + 1] !== bits) this.#count++
    if (chunk.length > CHUNK_LENGTH_MAX)
      this.#chunks.splice(index, 1, chunk.slice(0, CHUNK_LENGTH_MAX / 2), chunk.slice(CHUNK_LENGTH_MAX / 2))
  }

  /** @returns whether the set had the id */
  delete(id: number): boolean {
    if (!this.has(id)) return false
    const index = this.#indexOf(id)
    const chunk = this.#chunks[index] as number[]
    const at = wordIndexOf(chunk, id)
    chunk[at + 1] = (chunk[at + 1] as number) & ~(1 << (id % WORD_BITS))
    if (chunk[at + 1] === 0) chunk.splice(at, 2)
    if (chunk.length === 0) this.#chunks.splice(index, 1)
    this.#count--
    return true
  }

  ranges(): IdRanges {
    const runs: IdRanges = []
    for (const chunk of this.#chunks)
      for (let at = 0; at < chunk.length; at += 2)
        pushWord(runs, chunk[at] as number, chunk[at + 1] as number)
    return runs
  }

  /** Index of the first chunk that ends after an id, or of the last chunk. */
  #indexOf(id: number): number {
    const chunks = this.#chunks
    return firstIndex(0, chunks.length - 1, (index) => (chunks[index]?.at(-2) as number) + WORD_BITS > id)
  }
}

/** Index in a chunk of the first word that ends after an id. */
function wordIndexOf(chunk: readonly number[], id: number): number {
  return 2 * firstIndex(0, chunk.length / 2, (index) => (chunk[2 * index] as number) + WORD_BITS > id)
}

function lowestSetBit(bits: number): number {
  return 31 - Math.clz32(bits & -bits)
}

function pushWord(runs: IdRanges, base: number, bits: number): void {
  if (bits === -1) pushRange(runs, base, base + WORD_BITS)
  else
    for (let left = bits; left !== 0; left &= left - 1)
      pushRange(runs, base + lowestSetBit(left), base + lowestSetBit(left) + 1)
}
