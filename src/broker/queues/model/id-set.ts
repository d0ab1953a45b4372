import { firstIndex } from '../../../base/first-index.ts'
import { putRun, RUN_BYTES_MAX, Unpacker } from './packing.ts'
import { countOf, pushRun, type Runs, unionOf, without } from './runs.ts'

/** V8 keeps an array of the first size in its heap. A change unpacks a whole chunk, which limits the second. */
const [CHUNK_BYTES_MIN, CHUNK_BYTES_MAX] = [64, 1024]

/** So many ranges need less memory as numbers than the smallest chunk does. */
const FEW_RUNS_MAX = 16

/** Packed runs with the ids in `[from, end)`. */
interface Chunk {
  readonly from: number
  end: number
  count: number
  bytes: Uint8Array
  length: number
}

type Combine = (own: Runs, given: Runs) => Runs

/** A sorted set of message ids. A single range of any length needs no memory beyond this object. */
export class IdSet {
  /** At most one of these has the ranges before the last one. */
  #chunks: Chunk[] | undefined
  #few: Runs | undefined
  /** The last range, which is not packed yet. It can be empty. */
  #from = 0
  #end = 0
  #count = 0

  get count(): number {
    return this.#count
  }

  /** An estimate of what grows with the ids. */
  get memoryBytes(): number {
    return this.#chunks ? this.#chunks.length * (CHUNK_BYTES_MAX + 256) : 8 * (this.#few?.length ?? 0)
  }

  /** Adds ids that are higher than all others. */
  append(from: number, end: number): void {
    if (from !== this.#end) {
      this.#keepLast()
      this.#from = from
    }
    this.#end = end
    this.#count += end - from
  }

  add(runs: Runs): void {
    if (runs.length > 0 && (runs[0] as number) < this.#end) this.#change(runs, unionOf)
    else for (let at = 0; at < runs.length; at += 2) this.append(runs[at] as number, runs[at + 1] as number)
  }

  remove(runs: Runs): void {
    if (!this.#chunks && !this.#few && runs.length === 2 && runs[0] === this.#from) {
      this.#from = Math.min(runs[1] as number, this.#end)
      this.#count = this.#end - this.#from
    } else if (runs.length > 0) this.#change(runs, without)
  }

  /** Removes this id and all higher ones. */
  cut(id: number): void {
    while ((this.#chunks?.at(-1)?.from ?? -1) >= id) this.#count -= this.#chunks?.pop()?.count ?? 0
    if (id < this.#end) this.#change([id, this.#end], without)
  }

  /** Returns the first ranges of the ids from `id` on. */
  runsFrom(id: number, runsMax: number): Runs {
    const runs: Runs = this.#few ? without(this.#few, [-1, id]).slice(0, 2 * runsMax) : []
    const chunks = this.#chunks ?? []
    for (let index = indexOf(chunks, id); index < chunks.length && runs.length < 2 * runsMax; index++)
      unpack(chunks[index] as Chunk, runs, id, runsMax)
    const from = Math.max(id, this.#from)
    if (from < this.#end && runs.length < 2 * runsMax) pushRun(runs, from, this.#end)
    return runs
  }

  #keepLast(): void {
    if (this.#from === this.#end) return
    if (this.#chunks) pack(this.#chunks, this.#from, this.#end)
    // `push` would reserve space
    else
      this.#keep(this.#few?.toSpliced(this.#few.length, 0, this.#from, this.#end) ?? [this.#from, this.#end])
  }

  #keep(runs: Runs): void {
    this.#chunks = runs.length > 2 * FEW_RUNS_MAX ? chunksOf(runs) : undefined
    this.#few = this.#chunks || runs.length === 0 ? undefined : runs
  }

  #change(runs: Runs, combine: Combine): void {
    if (this.#chunks) {
      this.#changeChunks(this.#chunks, runs, combine)
      return
    }
    const after = combine(this.runsFrom(0, FEW_RUNS_MAX + 1), runs)
    this.#count = countOf(after)
    this.#from = after.at(-2) ?? 0
    this.#end = after.at(-1) ?? 0
    this.#keep(after.slice(0, -2))
  }

  /** Packs only those chunks again that the ranges touch. */
  #changeChunks(chunks: Chunk[], runs: Runs, combine: Combine): void {
    this.#keepLast()
    for (let at = 0, next = 0; at < runs.length; at = next) {
      const first = indexOf(chunks, runs[at] as number)
      const limit = chunks[first]?.end ?? Number.POSITIVE_INFINITY
      while (next < runs.length && (runs[next] as number) < limit) next += 2
      const before: Runs = []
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

/** Index of the first chunk that ends after an id. */
function indexOf(chunks: readonly Chunk[], id: number): number {
  return firstIndex(0, chunks.length, (index) => (chunks[index] as Chunk).end > id)
}

function chunksOf(runs: Runs): Chunk[] {
  const chunks: Chunk[] = []
  for (let at = 0; at < runs.length; at += 2) pack(chunks, runs[at] as number, runs[at + 1] as number)
  return chunks
}

function pack(chunks: Chunk[], from: number, end: number): void {
  let chunk = chunks.at(-1)
  if (!chunk || chunk.length + RUN_BYTES_MAX > CHUNK_BYTES_MAX) {
    const bytes = new Uint8Array(chunk ? CHUNK_BYTES_MAX : CHUNK_BYTES_MIN)
    chunk = { from, end: from, count: 0, bytes, length: 0 }
    chunks.push(chunk)
  } else if (chunk.length + RUN_BYTES_MAX > chunk.bytes.length) {
    const { bytes } = chunk
    chunk.bytes = new Uint8Array(4 * bytes.length)
    chunk.bytes.set(bytes)
  }
  chunk.length = putRun(chunk.bytes, chunk.length, from - chunk.end, end - from)
  chunk.end = end
  chunk.count += end - from
}

/** Adds the ids from `id` on. */
function unpack(chunk: Chunk, runs: Runs, id: number, runsMax: number): void {
  const input = new Unpacker(chunk.bytes, 0, chunk.length)
  for (let end = chunk.from; !input.isAtEnd && runs.length < 2 * runsMax; ) {
    end = input.run(runs, end)
    if (end > id) continue
    runs.pop()
    runs.pop()
  }
  runs[0] = Math.max(runs[0] as number, id)
}
