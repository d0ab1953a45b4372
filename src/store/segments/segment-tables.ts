import { firstIndex } from '../../base/first-index.ts'
import { bulkCrc } from '../files/bulk-crc.ts'
import type { Piece } from './piece-cache.ts'
import type { Run, Segment } from './run.ts'
import type { SegmentDamage } from './segment-damage.ts'
import {
  BLOCKS_MAX,
  type BlockRow,
  fenceIndex,
  isPageIntact,
  PAGE_VALUES,
  pageOf,
  pageSeed,
  ROW_VALUES,
  rowIn,
  type Table,
  tablesOf,
  VALUES_PER_REQUEST_MAX,
  valueIn,
} from './segment-format.ts'
import type { PieceSearch } from './segment-pieces.ts'

export type TimedRow = BlockRow & Pick<Run, 'latestMs'>

/** Searches the tables of one segment. It keeps the last page, so an instance serves one search. */
export class SegmentTables {
  readonly #segment: Segment
  readonly #damage: SegmentDamage
  readonly #tables: ReturnType<typeof tablesOf>
  #lastPage: { readonly table: Table; readonly number: number; readonly page: Buffer | undefined } | undefined
  /** Range of table values that the current search may still read. One bucket request can fetch them together. */
  #from = 0
  #end = 0

  constructor(segment: Segment, damage: SegmentDamage) {
    this.#segment = segment
    this.#damage = damage
    this.#tables = tablesOf(segment.layout)
  }

  /** Announces which table values will be read, so that one request to the bucket fetches them all. */
  expect(from: number, end: number): void {
    this.#from = from
    this.#end = end
  }

  /** Reads a block's row from the block table. Undefined if both copies of the table are damaged there. */
  *row(block: number): PieceSearch<BlockRow | undefined> {
    const { blocks, blocksCopy } = this.#tables
    const index = block * ROW_VALUES
    const page = (yield* this.#page(blocks, index)) ?? (yield* this.#page(blocksCopy, index))
    return page && rowIn(page, block)
  }

  /** Returns a run's block rows with each block's latest timestamp, or the run's if the block's is unavailable. */
  *timedRows({ endBlock, firstBlock, latestMs }: Run): PieceSearch<TimedRow[]> {
    const { times } = this.#tables
    // In a volume, read ahead past this run, because merging volumes reads their runs one after the other.
    const endRead = this.#segment.members ? Number.POSITIVE_INFINITY : endBlock
    const latest: number[] = []
    for (let block = firstBlock; block < endBlock; block++) {
      this.expect(block, Math.min(block + VALUES_PER_REQUEST_MAX, endRead))
      const page = block < times.valueCount ? yield* this.#page(times, block) : undefined
      latest.push(page ? valueIn(page, block) : latestMs)
    }
    const rows: TimedRow[] = []
    for (let block = firstBlock; block < endBlock; block++) {
      this.expect(
        block * ROW_VALUES,
        Math.min(block * ROW_VALUES + VALUES_PER_REQUEST_MAX, endRead * ROW_VALUES),
      )
      const row = yield* this.row(block)
      if (row) rows.push({ ...row, latestMs: latest[block - firstBlock] as number })
    }
    return rows
  }

  /** Binary search for a run's first block that may fulfil a monotonic condition; `endBlock` if none does. */
  *firstBlock(run: Run, fulfils: (row: BlockRow) => boolean): PieceSearch<number> {
    let [low, high] = [run.firstBlock, run.endBlock]
    while (low < high) {
      const middle = (low + high) >>> 1
      this.expect(low * ROW_VALUES, high * ROW_VALUES)
      const row = yield* this.#nearestIntactRow(run, middle, 1)
      if (!row || fulfils(row)) high = middle
      else low = middle + 1
    }
    return low
  }

  /** The queue offsets that a block with a damaged row may cover: those between the intact rows around it. */
  *offsetsAround(run: Run, block: number): PieceSearch<{ from: number; end: number }> {
    const from = (yield* this.#nearestIntactRow(run, block, -1))?.end ?? run.from
    return { from, end: (yield* this.#nearestIntactRow(run, block, 1))?.from ?? run.end }
  }

  /** The blocks that may have a key, in ascending order. If the lookup table is damaged, these are all blocks. */
  *blocksWith(key: number): PieceSearch<number[]> {
    const { lookups } = this.#tables
    const first = key * BLOCKS_MAX
    const { fences = [0] } = this.#segment.layout
    const above = firstIndex(0, fences.length, (fence) => (fences[fence] as number) >= first)
    let low = fenceIndex(Math.max(above - 1, 0), fences.length, lookups.valueCount)
    let high = fenceIndex(above, fences.length, lookups.valueCount)
    while (low < high) {
      this.expect(low, high)
      const middle = (low + high) >>> 1
      const page = yield* this.#page(lookups, middle)
      if (!page) return this.#allBlocks()
      if (valueIn(page, middle) >= first) high = middle
      else low = middle + 1
    }
    const blocks: number[] = []
    for (; low < lookups.valueCount; low++) {
      const page = yield* this.#page(lookups, low)
      if (!page) return this.#allBlocks()
      const block = valueIn(page, low) - first
      if (block >= BLOCKS_MAX) break
      blocks.push(block)
    }
    return blocks
  }

  #allBlocks(): number[] {
    return Array.from({ length: this.#segment.layout.blockCount }, (_, block) => block)
  }

  *#nearestIntactRow(run: Run, from: number, step: 1 | -1): PieceSearch<BlockRow | undefined> {
    for (let block = from; block >= run.firstBlock && block < run.endBlock; block += step) {
      const row = yield* this.row(block)
      if (row) return row
    }
    return undefined
  }

  *#page(table: Table, index: number): PieceSearch<Buffer | undefined> {
    const number = Math.floor(index / PAGE_VALUES)
    if (this.#lastPage?.table === table && this.#lastPage.number === number) return this.#lastPage.page
    const piece = pagePiece(this.#segment, table, index)
    const page = yield this.#segment.isRemote ? this.#withRequestGroup(piece, table, index) : piece
    if (!page) this.#damage.markTablesDamaged(this.#segment)
    this.#lastPage = { table, number, page }
    return page
  }

  #withRequestGroup({ at, bytes, isIntact, kind, segment }: Piece, table: Table, index: number): Piece {
    const [from, end] = [this.#from, Math.min(this.#end, table.valueCount)]
    const isExpected = index >= from && index < end && end - from <= VALUES_PER_REQUEST_MAX
    const group = (): Piece[] => [...pagePieces(this.#segment, table, from, end)]
    return {
      segment,
      kind,
      at,
      bytes,
      isIntact,
      hasCopy: table === this.#tables.blocks,
      group: isExpected ? group : undefined,
    }
  }
}

/** Yields the pages of a segment table that contain a range of its values. */
export function* pagePieces(
  segment: Segment,
  table: Table,
  from = 0,
  end = table.valueCount,
): Generator<Piece> {
  for (let index = from - (from % PAGE_VALUES); index < end; index += PAGE_VALUES)
    yield pagePiece(segment, table, index)
}

function pagePiece(segment: Segment, table: Table, index: number): Piece {
  const { at, bytes } = pageOf(table, index)
  return {
    segment,
    kind: 'page',
    at,
    bytes,
    isIntact: (page) => isPageIntact(page, pageSeed(segment.name, at)),
  }
}

export function blockPiece(segment: Segment, { at, bytes, crc }: BlockRow): Piece {
  return { segment, kind: 'block', at, bytes, isIntact: (block) => bulkCrc(block, 0, bytes) === crc }
}
