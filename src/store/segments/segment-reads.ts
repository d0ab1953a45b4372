import type { Clock } from '../../base/host.ts'
import { waitUntil } from '../../base/wait-until.ts'
import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import { AwaitsRepair } from '../commit-log/log-damage.ts'
import type { Piece } from './piece-cache.ts'
import { Prefetcher } from './prefetcher.ts'
import { type QueueRange, type Run, runIndexFrom, type Segment } from './run.ts'
import { type RunSample, sampleOf } from './run-sample.ts'
import type { RunTable } from './run-table.ts'
import { isSealed } from './sealed-json.ts'
import type { SegmentDamage } from './segment-damage.ts'
import type { SegmentFolder } from './segment-folder.ts'
import { tablesOf } from './segment-format.ts'
import type { Search, SegmentPieces } from './segment-pieces.ts'
import { type SealedBlock, SegmentSearch } from './segment-search.ts'
import { blockPiece, pagePieces, SegmentTables } from './segment-tables.ts'

/** How long a reader waits for a repair before it gets an error, and tries again. */
const WAIT_MS_MAX = 2000

/** Limits of one `load`. */
const LOAD_BYTES_MAX = 1024 * 1024
const LOAD_BLOCKS_MAX = 32

interface Parts {
  readonly clock: Clock
  readonly table: RunTable
  readonly folder: SegmentFolder
  readonly pieces: SegmentPieces
  readonly damage: SegmentDamage
}

/**
 * Reads stored records: see `SegmentSearch`. Results stay valid, and must not be changed. Methods throw `AwaitsRepair`
 * and the disk's errors. For remote records, they throw MqError busy, and synchronous ones `NotLoaded`.
 */
export class SegmentReads {
  readonly #parts: Parts
  readonly #pieces: SegmentPieces
  readonly #search: SegmentSearch
  readonly #samples = new WeakMap<Run, RunSample>()

  constructor(parts: Parts) {
    this.#parts = parts
    this.#pieces = parts.pieces
    const prefetcher = new Prefetcher({
      clock: parts.clock,
      remote: parts.pieces.remote,
      windowAt: (queue, from, bytesMax) => this.find((search) => search.window(queue, from, bytesMax)),
    })
    this.#search = new SegmentSearch(parts.table, parts.damage, prefetcher)
  }

  /** Runs any search. It may begin several times. */
  find<Result>(begin: (search: SegmentSearch) => Search<Result>): Promise<Result> {
    return this.#pieces.run(() => begin(this.#search))
  }

  /** The run with the next record from an offset on, if only the bucket has it. */
  remoteRun(queue: TopicQueue, offset: number): Run | undefined {
    const runs = this.#parts.table.runsOf(queue)
    let index = runIndexFrom(runs, offset)
    while (runs[index]?.bytes === 0) index++
    return runs[index]?.segment.isRemote ? runs[index] : undefined
  }

  /** The records that overlap a range, block by block. They do not displace those of consumers from the cache. */
  async *records(range: QueueRange): AsyncGenerator<Buffer> {
    for (let { from } = range; from < range.end; ) {
      const { next, records } = await this.#pieces.run(
        () => this.#search.block(range, from, range.end),
        false,
      )
      if (records.length > 0) yield records
      from = next
    }
  }

  *recordsSync(range: QueueRange): Generator<Buffer> {
    for (let { from } = range; from < range.end; ) {
      const { next, records } = this.blockSync(range, from, range.end)
      if (records.length > 0) yield records
      from = next
    }
  }

  block(queue: TopicQueue, from: number, end?: number): Promise<SealedBlock> {
    return this.#pieces.run(() => this.#search.block(queue, from, end))
  }

  blockSync(queue: TopicQueue, from: number, end?: number): SealedBlock {
    return this.#pieces.runSync(() => this.#search.block(queue, from, end))
  }

  /** @returns undefined if `load` is needed. Does not throw */
  blockInMemory(queue: TopicQueue, from: number, end: number): SealedBlock | undefined {
    try {
      return this.#pieces.runCached(this.#search.block(queue, from, end))
    } catch (error) {
      if (error instanceof AwaitsRepair) return undefined
      throw error
    }
  }

  /** Loads the next block, and more if a reader wants them. Waits some time for the repair of the first. */
  async load(
    queue: TopicQueue,
    from: number,
    wanted: { readonly countMax: number; readonly bytesMax: number },
  ): Promise<void> {
    const { clock, damage, folder } = this.#parts
    let [offset, bytes, count] = [from, 0, 0]
    const bytesMax = Math.min(wanted.bytesMax, LOAD_BYTES_MAX)
    try {
      do {
        const { next, records } = await this.block(queue, offset)
        bytes += records.length
        offset = next
      } while (
        ++count < LOAD_BLOCKS_MAX &&
        bytes < bytesMax &&
        offset - from < wanted.countMax &&
        !this.remoteRun(queue, offset)
      )
    } catch (error) {
      // the reader meets the error of a later block when it gets there
      if (count > 0) return
      if (!(error instanceof AwaitsRepair)) throw error
      await waitUntil(clock, () => folder.isClosed || !damage.isWaiting, WAIT_MS_MAX)
    }
    // the other blocks may have evicted the first
    if (count !== 1) await this.block(queue, from)
  }

  recordAt(position: number, skipsRemote = false): Promise<Buffer | undefined> {
    return this.#pieces.run(() => this.#search.recordAt(position, skipsRemote))
  }

  recordAtSync(position: number): Buffer | undefined {
    return this.#pieces.runSync(() => this.#search.recordAt(position))
  }

  firstStored(queue: TopicQueue, fulfils: (storedMs: number) => boolean): Promise<number | undefined> {
    return this.#pieces.run(() => this.#search.firstStored(queue, fulfils))
  }

  /** Only the first call for a run reads the disk. */
  async sample(run: Run): Promise<RunSample> {
    const sample =
      this.#samples.get(run) ??
      (await this.#pieces.run(() => sampleOf(new SegmentTables(run.segment, this.#parts.damage), run), false))
    this.#samples.set(run, sample)
    return sample
  }

  /** Verifies a file, notes its damage, and yields the sizes of the reads. Ends if the segment is dropped. */
  async *check(segment: Segment): AsyncGenerator<number> {
    const { damage, folder } = this.#parts
    const isOver = (): boolean => segment.named.length === 0 || segment.isRemote
    folder.reopen(segment.name)
    for (const piece of indexPieces(segment)) {
      if (isOver()) return
      if (!(await this.#pieces.verify(piece))) damage.addWorn(segment)
      yield piece.bytes
    }
    for (const run of segment.runs) {
      for (let block = run.firstBlock; block < run.endBlock && !isOver(); block++)
        yield await this.#checkBlock(run, block)
    }
  }

  async #checkBlock(run: Run, block: number): Promise<number> {
    const { damage } = this.#parts
    const { segment } = run
    const tables = new SegmentTables(segment, damage)
    const row = await this.#pieces.run(() => tables.row(block))
    const offsets = row ?? (await this.#pieces.run(() => tables.offsetsAround(run, block)))
    if (offsets.end <= run.from || offsets.from >= run.end) return 0
    if (row && (await this.#pieces.verify(blockPiece(segment, row)))) damage.delete(run, offsets)
    else if (segment.named.length > 0) damage.add(run, offsets)
    return row?.bytes ?? 0
  }
}

export function* indexPieces(segment: Segment): Generator<Piece> {
  for (const table of Object.values(tablesOf(segment.layout))) yield* pagePieces(segment, table)
  const bytes = segment.layout.directoryBytes
  for (const at of [segment.bytes - 2 * bytes, segment.bytes - bytes])
    yield { segment, kind: 'page', at, bytes, isIntact: isSealed }
}
