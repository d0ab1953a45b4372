// File layout: blocks | time table | block table | lookup table | block table | directory | directory
// (src/store/segments/README.md)
import { bulkCrc } from '../files/bulk-crc.ts'

export interface SegmentLayout {
  /** Size of all record blocks plus the time table, so that releases before 0.13.0 skip that unknown table. */
  readonly recordBytes: number
  /** Number of values in the time table. Releases before 0.13.0 write no time table. */
  readonly timeCount?: number | undefined
  readonly blockCount: number
  readonly lookupCount: number
  readonly runCount: number
  readonly directoryBytes: number
  /** The lowest and highest log offset of the segment's messages. */
  readonly firstPosition: number
  readonly lastPosition: number
  readonly firstStoredMs: number
  readonly lastStoredMs: number
  /** Evenly spaced samples of a large lookup table. They narrow a search, which saves requests to the bucket. */
  readonly fences?: readonly number[] | undefined
}

/** A row of the block table. */
export interface BlockRow {
  /** The block's records cover the queue offsets `[from, end)`. */
  readonly from: number
  readonly end: number
  readonly lastStoredMs: number
  /** Byte position of the block in the segment file. */
  readonly at: number
  readonly bytes: number
  readonly crc: number
}

/** A table of float64 values, in pages that end with a checksum. */
export interface Table {
  readonly at: number
  readonly valueCount: number
}

/** Space for a segment with its indexes, as a multiple of its records. */
export const SPACE_FACTOR = 1.125

/** Estimated extra bytes per run, for its rows in the block tables and the copies of the table of contents. */
export const RUN_OVERHEAD_BYTES = 512

export const ROW_VALUES = 6
export const PAGE_VALUES = 85 * ROW_VALUES
/** Maximum number of table values that a search fetches from the bucket in one request. */
export const VALUES_PER_REQUEST_MAX = 32 * PAGE_VALUES
const VALUE_BYTES = 8
const CRC_BYTES = 4

/** Maximum number of blocks in a segment. A value of the lookup table is `key * BLOCKS_MAX + block`. */
export const BLOCKS_MAX = 2 ** 20

/** Log offsets are divided by this to get lookup keys. Every record is larger, so no two records share a key. */
export const CELL_BYTES = 64

/** Lookup table key for a log offset. These keys start at 2^32, above the hashes of the key index. */
export function positionKey(position: number): number {
  return 2 ** 32 + (Math.floor(position / CELL_BYTES) % 2 ** 32)
}

export function fenceIndex(fence: number, fenceCount: number, valueCount: number): number {
  return Math.floor((fence * valueCount) / fenceCount)
}

export function rowValues({ at, bytes, crc, end, from, lastStoredMs }: BlockRow): number[] {
  return [from, end, lastStoredMs, at, bytes, crc]
}

/** Decodes a block's row from the page of the block table that contains it. */
export function rowIn(page: Buffer, block: number): BlockRow {
  const value = (index: number): number => valueIn(page, block * ROW_VALUES + index)
  return {
    from: value(0),
    end: value(1),
    lastStoredMs: value(2),
    at: value(3),
    bytes: value(4),
    crc: value(5),
  }
}

/** Reads a value of a table from the page that has it. */
export function valueIn(page: Buffer, index: number): number {
  return page.readDoubleBE((index % PAGE_VALUES) * VALUE_BYTES)
}

export function tablesOf(
  layout: SegmentLayout,
): Record<'times' | 'blocks' | 'lookups' | 'blocksCopy', Table> {
  const { blockCount, lookupCount, recordBytes, timeCount = 0 } = layout
  const times = { at: recordBytes - tableEnd({ at: 0, valueCount: timeCount }), valueCount: timeCount }
  const blocks = { at: recordBytes, valueCount: blockCount * ROW_VALUES }
  const lookups = { at: tableEnd(blocks), valueCount: lookupCount }
  return { times, blocks, lookups, blocksCopy: { at: tableEnd(lookups), valueCount: blocks.valueCount } }
}

export function tableEnd({ at, valueCount }: Table): number {
  return at + valueCount * VALUE_BYTES + Math.ceil(valueCount / PAGE_VALUES) * CRC_BYTES
}

/** Byte position and size of the page that has the table value at `index`. */
export function pageOf({ at, valueCount }: Table, index: number): { at: number; bytes: number } {
  const first = index - (index % PAGE_VALUES)
  const bytes = Math.min(valueCount - first, PAGE_VALUES) * VALUE_BYTES + CRC_BYTES
  return { at: tableEnd({ at, valueCount: first }), bytes }
}

/** Encodes table values as a page, followed by a CRC that starts from `seed` (see `pageSeed`). */
export function encodePage(values: Float64Array, seed: number): Buffer {
  const end = values.length * VALUE_BYTES
  const page = Buffer.allocUnsafe(end + CRC_BYTES)
  for (let index = 0; index < values.length; index++)
    page.writeDoubleBE(values[index] as number, index * VALUE_BYTES)
  page.writeInt32BE(bulkCrc(page, 0, end, seed), end)
  return page
}

export function isPageIntact(page: Buffer, seed: number): boolean {
  const end = page.length - CRC_BYTES
  return page.readInt32BE(end) === bulkCrc(page, 0, end, seed)
}

/** CRC seed of a page, from the file name and position, so that a misplaced page fails its checksum. */
export function pageSeed(name: string, at: number): number {
  return (Number.parseInt(name.slice(-8), 16) ^ at) >>> 1
}
