import { firstIndex } from '../../../base/first-index.ts'
import { countOf, type IdRanges, pushRange, subtractRanges, unionOf } from './id-ranges.ts'
import { putRange, RANGE_BYTES_MAX, Unpacker } from './packing.ts'

/** Chunk sizes. V8 keeps arrays of the minimum on its heap. The maximum is small, as a change unpacks a whole chunk. */
const [CHUNK_BYTES_MIN, CHUNK_BYTES_MAX] = [64, 1024]

/** Up to this many ranges are kept as plain numbers, which takes less memory than the smallest chunk. */
const FEW_RANGES_MAX = 16

/** Packed id ranges within `[from, end)`. */
interface Chunk {
  readonly from: number
  end: number
  count: number
  bytes: Uint8Array
  length: number
}

type Combine = (own: IdRanges, given: IdRanges) => IdRanges

/** A sorted set of message ids. A single range of any length needs no memory beyond this object. */
export class IdSet {
  /** All ranges but the last are either packed in `#chunks` or plain in `#fewRanges`. */
  #chunks: Chunk[] | undefined
  #fewRanges: IdRanges | undefined
  /** The last range, which is not packed yet. It can be empty. */
  #from = 0
  #end = 0
  #count = 0

  get count(): number {
    return this.#count
  }

  /** Estimated memory for the ids, without the object's fixed size. */
  get memoryBytes(): number {
    return this.#chunks ? this.#chunks.length * (CHUNK_BYTES_MAX + 256) : 8 * (this.#fewRanges?.length ?? 0)
  }

  /** Adds ids that are higher than all others. */
  append(from: number, end: number): void {
    if (from !== this.#end) {
      this.#storeLastRange()
      this.#from = from
    }
    this.#end = end
    this.#count += end - from
  }

  add(runs: IdRanges): void {
    if (runs.length > 0 && (runs[0] as number) < this.#end) this.#change(runs, unionOf)
    else for (let at = 0; at < runs.length; at += 2) this.append(runs[at] as number, runs[at + 1] as number)
  }

  remove(runs: IdRanges): void {
    if (!this.#chunks && !this.#fewRanges && runs.length === 2 && runs[0] === this.#from) {
      this.#from = Math.min(runs[1] as number, this.#end)
      this.#count = this.#end - this.#from
    } else if (this.#fewRanges && runs.length > 0 && beginsWith(this.#fewRanges, runs)) {
      // Consumers that keep up acknowledge the oldest ranges.
      this.#count -= countOf(runs)
      this.#fewRanges = runs.length < this.#fewRanges.length ? this.#fewRanges.slice(runs.length) : undefined
    } else if (runs.length > 0) this.#change(runs, subtractRanges)
  }

  /** Removes this id and all higher ones. */
  cut(id: number): void {
    while ((this.#chunks?.at(-1)?.from ?? -1) >= id) this.#count -= this.#chunks?.pop()?.count ?? 0
    if (id < this.#end) this.#change([id, this.#end], subtractRanges)
  }

  /** Returns up to `runsMax` id ranges, starting at `id`. */
  rangesFrom(id: number, runsMax: number): IdRanges {
    const from = Math.max(id, this.#from)
    // Return a literal if only the last range matters, because `push` would reserve spare capacity.
    if (!this.#chunks && id >= (this.#fewRanges?.[this.#fewRanges.length - 1] ?? 0))
      return from < this.#end && runsMax > 0 ? [from, this.#end] : []
    const runs: IdRanges = this.#fewRanges
      ? subtractRanges(this.#fewRanges, [-1, id]).slice(0, 2 * runsMax)
      : []
    const chunks = this.#chunks ?? []
    for (let index = indexOf(chunks, id); index < chunks.length && runs.length < 2 * runsMax; index++)
      unpack(chunks[index] as Chunk, runs, id, runsMax)
    if (from < this.#end && runs.length < 2 * runsMax) pushRange(runs, from, this.#end)
    return runs
  }

  #storeLastRange(): void {
    if (this.#from === this.#end) return
    if (this.#chunks) pack(this.#chunks, this.#from, this.#end)
    // Use `toSpliced`, because `push` would reserve spare capacity.
    else
      this.#storeRanges(
        this.#fewRanges?.toSpliced(this.#fewRanges.length, 0, this.#from, this.#end) ?? [
          this.#from,
          this.#end,
        ],
      )
  }

  #storeRanges(runs: IdRanges): void {
    this.#chunks = runs.length > 2 * FEW_RANGES_MAX ? chunksOf(runs) : undefined
    this.#fewRanges = this.#chunks || runs.length === 0 ? undefined : runs
  }

  #change(runs: IdRanges, combine: Combine): void {
    if (this.#chunks) {
      this.#changeChunks(this.#chunks, runs, combine)
      return
    }
    const after = combine(this.rangesFrom(0, FEW_RANGES_MAX + 1), runs)
    this.#count = countOf(after)
    this.#from = after.at(-2) ?? 0
    this.#end = after.at(-1) ?? 0
    this.#storeRanges(after.slice(0, -2))
  }

  /** Applies a change, repacking only the chunks that the ranges touch. */
  #changeChunks(chunks: Chunk[], runs: IdRanges, combine: Combine): void {
    this.#storeLastRange()
    for (let at = 0, next = 0; at < runs.length; at = next) {
      const first = indexOf(chunks, runs[at] as number)
      const limit = chunks[first]?.end ?? Number.POSITIVE_INFINITY
      while (next < runs.length && (runs[next] as number) < limit) next += 2
      const before: IdRanges = []
      let end = first
      for (; end < chunks.length && (chunks[end] as Chunk).from < (runs[next - 1] as number); end++)
        unpack(chunks[end] as Chunk, before, 0, Number.POSITIVE_INFINITY)
      const after = combine(before, runs.slice(at, next))
      this.#count += countOf(after) - countOf(before)
      chunks.splice(first, end - first, ...chunksOf(after))
    }
    const from = chunks[0]?.from ?? 0
    this.#end = chunks.at(-1)?.end ?? 0
    const isOneRange = this.#end - from === this.#count
    this.#from = isOneRange ? from : this.#end
    this.#chunks = isOneRange ? undefined : chunks
  }
}

function beginsWith(own: IdRanges, runs: IdRanges): boolean {
  for (let at = 0; at < runs.length; at++) if (own[at] !== runs[at]) return false
  return true
}

/** Index of the first chunk that ends after an id. */
function indexOf(chunks: readonly Chunk[], id: number): number {
  return firstIndex(0, chunks.length, (index) => (chunks[index] as Chunk).end > id)
}

function chunksOf(runs: IdRanges): Chunk[] {
  const chunks: Chunk[] = []
  for (let at = 0; at < runs.length; at += 2) pack(chunks, runs[at] as number, runs[at + 1] as number)
  return chunks
}

function pack(chunks: Chunk[], from: number, end: number): void {
  let chunk = chunks.at(-1)
  if (!chunk || chunk.length + RANGE_BYTES_MAX > CHUNK_BYTES_MAX) {
    const bytes = new Uint8Array(chunk ? CHUNK_BYTES_MAX : CHUNK_BYTES_MIN)
    chunk = { from, end: from, count: 0, bytes, length: 0 }
    chunks.push(chunk)
  } else if (chunk.length + RANGE_BYTES_MAX > chunk.bytes.length) {
    const { bytes } = chunk
    chunk.bytes = new Uint8Array(4 * bytes.length)
    chunk.bytes.set(bytes)
  }
  chunk.length = putRange(chunk.bytes, chunk.length, from - chunk.end, end - from)
  chunk.end = end
  chunk.count += end - from
}

/** Appends a chunk's id ranges from `id` on to `runs`. */
function unpack(chunk: Chunk, runs: IdRanges, id: number, runsMax: number): void {
  const input = new Unpacker(chunk.bytes, 0, chunk.length)
  for (let end = chunk.from; !input.isAtEnd && runs.length < 2 * runsMax; ) {
    end = input.readRange(runs, end)
    if (end > id) continue
    runs.pop()
    runs.pop()
  }
  runs[0] = Math.max(runs[0] as number, id)
}
