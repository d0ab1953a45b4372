import { firstIndex } from '../../base/first-index.ts'
import { int32At, int64At } from '../../protocol/bytes/big-endian.ts'
import { RecordScan, recordsIn } from '../../protocol/message/record-scan.ts'
import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import { AwaitsRepair } from '../commit-log/log-damage.ts'
import type { Range } from '../files/range-set.ts'
import type { Prefetcher, PrefetchWindow } from './prefetcher.ts'
import { directlyFollows } from './remote-pieces.ts'
import { type QueueRange, type Run, runIndexFrom, type Segment } from './run.ts'
import type { RunTable } from './run-table.ts'
import type { SegmentDamage } from './segment-damage.ts'
import { type BlockRow, positionKey } from './segment-format.ts'
import type { PieceSearch } from './segment-pieces.ts'
import { blockPiece, SegmentTables } from './segment-tables.ts'
import { dataSegmentsOf, memberRun } from './volume.ts'

/** Stored records of a queue. The first and the last one can be batches that exceed `[from, next)`. */
export interface SegmentBlock {
  readonly records: Buffer
  readonly from: number
  /** Queue offset at which the next block begins. Earlier offsets that `records` lacks have no record. */
  readonly next: number
}

const NO_RECORDS = Buffer.alloc(0)
const QUEUE_OFFSET_AT = 20
const POSITION_AT = 28

const scan = new RecordScan()

/** A prefetch window ends when its blocks need this many separate bucket requests. */
const WINDOW_REQUESTS = 16

/** Callback for each record block of a run. Returning a value other than undefined ends the iteration. */
type BlockVisitor<Result> = (
  tables: SegmentTables,
  run: Run,
  block: number,
) => PieceSearch<Result | undefined>

/** Finds stored records in segments. Searches skip lost blocks, and throw `AwaitsRepair` at blocks awaiting repair. */
export class SegmentSearch {
  readonly #table: RunTable
  readonly #damage: SegmentDamage
  readonly #prefetcher: Prefetcher | undefined

  constructor(table: RunTable, damage: SegmentDamage, prefetcher?: Prefetcher) {
    this.#table = table
    this.#damage = damage
    this.#prefetcher = prefetcher
  }

  /** Reads the next block of records in `[from, end)`. If the range has none, the block is empty and ends at `end`. */
  *block(queue: TopicQueue, from: number, end = Number.POSITIVE_INFINITY): PieceSearch<SegmentBlock> {
    const runs = this.#table.runsOf(queue)
    for (let index = runIndexFrom(runs, from); (runs[index]?.from ?? end) < end; index++) {
      const run = runs[index] as Run
      const range = { from: Math.max(from, run.from), end: Math.min(end, run.end) }
      const found = yield* this.#visitBlocks(
        run,
        (row) => row.end > range.from,
        (...place) => this.#recordsIn(place, range),
      )
      if (found && found.records.length > 0) return found
    }
    return { records: NO_RECORDS, from, next: end }
  }

  /** Collects the next blocks to prefetch from an offset on, as far as they are only in the bucket. */
  *window(queue: TopicQueue, from: number, bytesMax: number): PieceSearch<PrefetchWindow> {
    const window: PrefetchWindow = { pieces: [], end: from }
    let [bytes, requests] = [0, 0]
    function* add(tables: SegmentTables, run: Run, block: number): PieceSearch<true | undefined> {
      const row = yield* tables.row(block)
      if (!row || row.from >= run.end) return true
      const piece = blockPiece(run.segment, row)
      if (!directlyFollows(piece, window.pieces.at(-1))) requests++
      window.pieces.push(piece)
      window.end = row.end
      bytes += row.bytes
      return bytes >= bytesMax || requests >= WINDOW_REQUESTS || undefined
    }
    const runs = this.#table.runsOf(queue)
    for (let index = runIndexFrom(runs, from); runs[index]?.segment.isRemote; index++)
      if (yield* this.#visitBlocks(runs[index] as Run, (row) => row.end > from, add)) break
    return window
  }

  /** Finds the stored record that contains the message at this log offset. */
  *recordAt(position: number, skipsRemote = false): PieceSearch<Buffer | undefined> {
    const has = ({ layout }: Segment): boolean =>
      position >= layout.firstPosition && position <= layout.lastPosition
    const near = this.#table.segments.filter((each) => has(each) && !(skipsRemote && each.isRemote))
    // Search local segments first, so that timers and transactions find their records without the bucket.
    for (const segment of near.sort((one, other) => Number(one.isRemote) - Number(other.isRemote))) {
      for (const leaf of dataSegmentsOf(segment).filter(has)) {
        const record = yield* leaf === segment
          ? this.#recordIn(segment, position)
          : this.#recordInMember(leaf, position)
        if (record) return record
      }
    }
    return undefined
  }

  /** The first offset of a queue whose store time fulfils a condition that changes from false to true once. */
  *firstStored(queue: TopicQueue, fulfils: (storedMs: number) => boolean): PieceSearch<number | undefined> {
    for (const run of this.#table.runsOf(queue)) {
      if (run.bytes === 0 || !fulfils(run.lastStoredMs)) continue
      const offset = yield* this.#visitBlocks(
        run,
        (row) => fulfils(row.lastStoredMs),
        (...place) => this.#firstIn(place, fulfils),
      )
      if (offset !== undefined) return offset
    }
    return undefined
  }

  /** The blocks of a topic that may have a hash of the key index, with bounds of their store times. */
  *blocksWithKey(segment: Segment, topic: string, hash: number): PieceSearch<KeyedBlock[]> {
    const tables = new SegmentTables(segment, this.#damage)
    const found: KeyedBlock[] = []
    for (const block of segment.named.length > 0 ? yield* tables.blocksWith(hash) : []) {
      for (const run of this.#runsWith(segment, block).filter((each) => each.topic === topic)) {
        const before = block > run.firstBlock ? yield* tables.row(block - 1) : undefined
        const { end, from, lastStoredMs } = (yield* tables.row(block)) ?? run
        const times = { firstStoredMs: before?.lastStoredMs ?? run.firstStoredMs, lastStoredMs }
        found.push({
          topic,
          queueId: run.queueId,
          from: Math.max(from, run.from),
          end: Math.min(end, run.end),
          ...times,
        })
      }
    }
    return found
  }

  /** The rows of the blocks that may have a lookup key, in a member segment of a volume. */
  *rowsWith(member: Segment, key: number): PieceSearch<BlockRow[]> {
    const tables = new SegmentTables(member, this.#damage)
    const rows: BlockRow[] = []
    for (const block of yield* tables.blocksWith(key)) {
      const row = yield* tables.row(block)
      if (row) rows.push(row)
    }
    return rows
  }

  /** Reads which queue and offsets a block has, in a segment of a volume. Its records may have been deleted since. */
  *rangeOf(member: Segment, row: BlockRow): PieceSearch<QueueRange | undefined> {
    const [first] = recordsIn((yield blockPiece(member, row)) ?? NO_RECORDS)
    return first && { topic: first.topic, queueId: first.queueId, from: row.from, end: row.end }
  }

  /** Calls `visit` for the blocks of a run, beginning at the first block that may fulfil the condition. */
  *#visitBlocks<Result>(
    run: Run,
    fulfils: (row: BlockRow) => boolean,
    visit: BlockVisitor<Result>,
  ): PieceSearch<Result | undefined> {
    const tables = new SegmentTables(run.segment, this.#damage)
    const first = yield* tables.firstBlock(run, (row) => row.end > run.from && fulfils(row))
    for (let block = first; block < run.endBlock; block++) {
      const row = run.segment.members && (yield* tables.row(block))
      if (row && row.from >= run.end) break
      const result = yield* row
        ? this.#visitBlocks(memberRun(run, row), fulfils, visit)
        : visit(tables, run, block)
      if (result !== undefined) return result
    }
    return undefined
  }

  /** Reads the records of a range from one block. Undefined means that the search must go on with the next block. */
  *#recordsIn(
    [tables, run, block]: Parameters<BlockVisitor<never>>,
    { end, from }: Range,
  ): PieceSearch<SegmentBlock | undefined> {
    const found = yield* this.#read(tables, run, block, {
      from: Math.max(from, run.from),
      end: Math.min(end, run.end),
    })
    return found.records.length > 0 || found.next >= end ? found : undefined
  }

  *#firstIn(
    [tables, run, block]: Parameters<BlockVisitor<never>>,
    fulfils: (storedMs: number) => boolean,
  ): PieceSearch<number | undefined> {
    const { from, records } = yield* this.#read(tables, run, block, run)
    for (const record of recordsIn(records))
      if (fulfils(record.storeTimestampMs)) return Math.max(record.queueOffset, from)
    return undefined
  }

  *#recordIn(segment: Segment, position: number): PieceSearch<Buffer | undefined> {
    const isMeant = (run: Run): boolean => position >= run.firstPosition && position <= run.lastPosition
    const tables = new SegmentTables(segment, this.#damage)
    for (const block of yield* tables.blocksWith(positionKey(position))) {
      for (const run of this.#runsWith(segment, block).filter(isMeant)) {
        const record = recordIn(yield* this.#read(tables, run, block, run), position)
        if (record) return record
      }
    }
    return undefined
  }

  *#recordInMember(member: Segment, position: number): PieceSearch<Buffer | undefined> {
    for (const row of yield* this.rowsWith(member, positionKey(position))) {
      const range = yield* this.rangeOf(member, row)
      for (let { from } = row; range && from < row.end; ) {
        const block = yield* this.block(range, from, row.end)
        const record = recordIn(block, position)
        if (record) return record
        from = block.next
      }
    }
    return undefined
  }

  /** The valid runs that use a block. There can be several, because the parts of a split run share its blocks. */
  #runsWith({ named }: Segment, block: number): Run[] {
    const first = firstIndex(0, named.length, (index) => (named[index] as Run).endBlock > block)
    const end = firstIndex(first, named.length, (index) => (named[index] as Run).firstBlock > block)
    return named.slice(first, end).filter((run) => !this.#table.isDeleted(run))
  }

  *#read(
    tables: SegmentTables,
    run: Run,
    block: number,
    range: Pick<Run, 'from' | 'end'>,
  ): PieceSearch<SegmentBlock> {
    const row = yield* tables.row(block)
    const offsets = row ?? (yield* tables.offsetsAround(run, block))
    const [from, next] = [Math.max(offsets.from, range.from), Math.min(offsets.end, range.end)]
    if (from >= next) return { records: NO_RECORDS, from, next }
    if (row && run.segment.isRemote) this.#prefetcher?.onBlockRead(run, row)
    const content = row && (yield blockPiece(run.segment, row))
    if (content) {
      const at = from > offsets.from ? startOf(content, from) : 0
      return {
        records: content.subarray(at, next < offsets.end ? endOf(content, at, next) : undefined),
        from,
        next,
      }
    }
    this.#damage.add(run, offsets)
    if (this.#damage.stateOf(run, offsets) === 'waiting') throw new AwaitsRepair()
    return { records: NO_RECORDS, from, next }
  }
}

type KeyedBlock = Pick<Run, 'topic' | 'queueId' | 'from' | 'end' | 'firstStoredMs' | 'lastStoredMs'>

/** Byte position of the first record that ends after a queue offset. */
function startOf(records: Buffer, offset: number): number {
  scan.readChecked(records, lastUpTo(records, QUEUE_OFFSET_AT, offset))
  return scan.queueOffset + scan.count > offset ? scan.at : scan.at + scan.bytes
}

/** Byte position of the first record that begins at a queue offset or later. */
function endOf(records: Buffer, from: number, offset: number): number {
  let at = from
  while (at < records.length && int64At(records, at + QUEUE_OFFSET_AT) < offset) at += int32At(records, at)
  return at
}

/** Byte position of the last record whose ascending field at `fieldAt` is at most `value`; else 0. */
function lastUpTo(records: Buffer, fieldAt: number, value: number): number {
  let last = 0
  for (let at = 0; at < records.length && int64At(records, at + fieldAt) <= value; at += int32At(records, at))
    last = at
  return last
}

function recordIn({ from, next, records }: SegmentBlock, position: number): Buffer | undefined {
  if (records.length === 0) return undefined
  scan.readChecked(records, lastUpTo(records, POSITION_AT, position))
  const index = position - scan.physicalOffset
  const offset = scan.queueOffset + index
  const isFound = index >= 0 && index < scan.count && offset >= from && offset < next
  return isFound ? records.subarray(scan.at, scan.at + scan.bytes) : undefined
}
