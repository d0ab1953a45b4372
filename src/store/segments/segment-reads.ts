import type { Clock } from '../../base/host.ts'
import { waitUntil } from '../../base/wait-until.ts'
import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import { AwaitsRepair } from '../commit-log/log-damage.ts'
import { isIntactFrame } from './json-frame.ts'
import type { Piece } from './piece-cache.ts'
import { Prefetcher } from './prefetcher.ts'
import { type QueueRange, type Run, runIndexFrom, type Segment } from './run.ts'
import { type RunSample, sampleOf } from './run-sample.ts'
import type { RunTable } from './run-table.ts'
import type { SegmentDamage } from './segment-damage.ts'
import type { SegmentFolder } from './segment-folder.ts'
import { tablesOf } from './segment-format.ts'
import type { PieceSearch, SegmentPieces } from './segment-pieces.ts'
import { type SegmentBlock, SegmentSearch } from './segment-search.ts'
import { blockPiece, pagePieces, SegmentTables } from './segment-tables.ts'

/** How long a reader waits for a repair before it gets an error, and tries again. */
const REPAIR_WAIT_MS_MAX = 2000

/** Maximum bytes and blocks that one `load` reads. */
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
 * Reads records from segments. Results stay valid, and must not be changed. Methods throw `AwaitsRepair` and the disk's
 * errors. For records in the bucket, they throw MqError busy, and synchronous ones `NotLoadedError`.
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

  /** Runs a custom search. `begin` is called again if segments change during the search. */
  find<Result>(begin: (search: SegmentSearch) => PieceSearch<Result>): Promise<Result> {
    return this.#pieces.run(() => begin(this.#search))
  }

  /** The run with the next record from an offset on, if only the bucket has it. */
  remoteRun(queue: TopicQueue, offset: number): Run | undefined {
    const runs = this.#parts.table.runsOf(queue)
    let index = runIndexFrom(runs, offset)
    while (runs[index]?.bytes === 0) index++
    return runs[index]?.segment.isRemote ? runs[index] : undefined
  }

  /** Yields the records that overlap a range, block by block. Does not evict the blocks of consumers from the cache. */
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

  block(queue: TopicQueue, from: number, end?: number): Promise<SegmentBlock> {
    return this.#pieces.run(() => this.#search.block(queue, from, end))
  }

  blockSync(queue: TopicQueue, from: number, end?: number): SegmentBlock {
    return this.#pieces.runSync(() => this.#search.block(queue, from, end))
  }

  /** Returns the next block of a range from the cache only; undefined if `load` is needed. Does not throw. */
  blockInMemory(queue: TopicQueue, from: number, end: number): SegmentBlock | undefined {
    try {
      return this.#pieces.runCached(this.#search.block(queue, from, end))
    } catch (error) {
      if (error instanceof AwaitsRepair) return undefined
      throw error
    }
  }

  /**
   * Loads the next block into the cache, and more up to the reader's limits. Waits briefly if the first needs repair.
   */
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
      // Ignore an error in a later block: the reader gets it when it reaches that block.
      if (count > 0) return
      if (!(error instanceof AwaitsRepair)) throw error
      await waitUntil(clock, () => folder.isClosed || !damage.isWaiting, REPAIR_WAIT_MS_MAX)
    }
    // Load the first block again, because the later blocks may have evicted it.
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

  /** Returns a sample of a run's records. Only the first call for a run reads the disk. */
  async sample(run: Run): Promise<RunSample> {
    const sample =
      this.#samples.get(run) ??
      (await this.#pieces.run(() => sampleOf(new SegmentTables(run.segment, this.#parts.damage), run), false))
    this.#samples.set(run, sample)
    return sample
  }

  /** Verifies a segment file, records its damage, and yields the size of each read. Ends if the segment is dropped. */
  async *check(segment: Segment): AsyncGenerator<number> {
    const { damage, folder } = this.#parts
    const isOver = (): boolean => segment.named.length === 0 || segment.isRemote
    folder.reopen(segment.name)
    for (const piece of indexPieces(segment)) {
      if (isOver()) return
      if (!(await this.#pieces.verify(piece))) damage.markTablesDamaged(segment)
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
    yield { segment, kind: 'page', at, bytes, isIntact: isIntactFrame }
}
