import { recordsIn } from '../../protocol/message/record-scan.ts'
import type { Run } from './run.ts'
import type { BlockRow } from './segment-format.ts'
import type { PieceSearch } from './segment-pieces.ts'
import { blockPiece, type SegmentTables } from './segment-tables.ts'

const SAMPLE_COUNT = 64

/** Varies the distance between samples, so that no regular pattern of messages can bias the sample. */
const GOLDEN_RATIO = 0.618_033_988_75

/** A sample of a run's records, in which each record represents the same share of the run's bytes. */
export interface RunSample {
  /** Size of the run's blocks. */
  readonly bytes: number
  /** Queue offsets of the sampled records. A large record can occur several times; damaged blocks are left out. */
  readonly offsets: readonly number[]
}

export function* sampleOf(tables: SegmentTables, run: Run): PieceSearch<RunSample> {
  const rows = yield* rowsOf(tables, run)
  if (!rows) return { bytes: run.bytes, offsets: [] }
  const bytes = rows.reduce((sum, row) => sum + row.bytes, 0)
  const places = Array.from(
    { length: SAMPLE_COUNT },
    (_, index) => ((index + ((index * GOLDEN_RATIO) % 1)) * bytes) / SAMPLE_COUNT,
  )
  const offsets: number[] = []
  let blockAt = 0
  for (const row of rows) {
    const own = places.map((place) => place - blockAt).filter((place) => place >= 0 && place < row.bytes)
    const block = own.length > 0 ? yield blockPiece(run.segment, row) : undefined
    for (const record of block ? recordsIn(block) : [])
      for (; (own[0] ?? row.bytes) < record.at + record.bytes; own.shift()) offsets.push(record.queueOffset)
    blockAt += row.bytes
  }
  return { bytes, offsets }
}

/** The block table rows of a run; undefined if the table is damaged or the segment was dropped. */
function* rowsOf(tables: SegmentTables, run: Run): PieceSearch<BlockRow[] | undefined> {
  if (run.segment.named.length === 0) return undefined
  const rows: BlockRow[] = []
  for (let block = run.firstBlock; block < run.endBlock; block++) {
    const row = yield* tables.row(block)
    if (!row) return undefined
    if (row.end > run.from && row.from < run.end) rows.push(row)
  }
  return rows
}
