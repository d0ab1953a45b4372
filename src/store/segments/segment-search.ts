import { firstIndex } from '../../base/first-index.ts'
import { int32At, int64At } from '../../protocol/bytes/big-endian.ts'
import { RecordScan, recordsIn } from '../../protocol/message/record-scan.ts'
import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import { AwaitsRepair } from '../commit-log/log-damage.ts'
import { type Run, runIndexFrom, type Segment } from './run.ts'
import type { RunTable } from './run-table.ts'
import type { SegmentDamage } from './segment-damage.ts'
import { positionKey } from './segment-format.ts'
import type { Search } from './segment-pieces.ts'
import { blockPiece, SegmentTables } from './segment-tables.ts'

/** Stored records of a queue. The first and the last one can be batches that exceed `[from, next)`. */
export interface SealedBlock {
  readonly records: Buffer
  readonly from: number
  /** Offsets before this one that `records` lacks have no record. */
  readonly next: number
}

const NO_RECORDS = Buffer.alloc(0)
const QUEUE_OFFSET_AT = 20
const POSITION_AT = 28

const scan = new RecordScan()

/** Finds stored records in segments. Searches skip lost blocks, and throw `AwaitsRepair` at those that wait. */
export class SegmentSearch {
  readonly #table: RunTable
  readonly #damage: SegmentDamage

  constructor(table: RunTable, damage: SegmentDamage) {
    this.#table = table
    this.#damage = damage
  }

  /** The next records of `[from, end)`. There are none only if the range has none; `next` is `end` then. */
  *block(queue: TopicQueue, from: number, end = Number.POSITIVE_INFINITY): Search<SealedBlock> {
    const runs = this.#table.runsOf(queue)
    for (let index = runIndexFrom(runs, from); (runs[index]?.from ?? end) < end; index++) {
      const run = runs[index] as Run
      const tables = new SegmentTables(run.segment, this.#damage)
      const range = { from: Math.max(from, run.from), end: Math.min(end, run.end) }
      for (
        let block = yield* tables.firstBlock(run, (row) => row.end > range.from);
        block < run.endBlock;
        block++
      ) {
        const found = yield* this.#read(tables, run, block, range)
        if (found.records.length > 0) return found
        if (found.next >= range.end) break
      }
    }
    return { records: NO_RECORDS, from, next: end }
  }

  /** The record that has the message of a log position. */
  *recordAt(position: number): Search<Buffer | undefined> {
    for (const segment of this.#table.segments) {
      if (position < segment.layout.firstPosition || position > segment.layout.lastPosition) continue
      const isMeant = (run: Run): boolean => position >= run.firstPosition && position <= run.lastPosition
      const tables = new SegmentTables(segment, this.#damage)
      for (const block of yield* tables.blocksWith(positionKey(position))) {
        for (const run of this.#runsWith(segment, block).filter(isMeant)) {
          const record = recordIn(yield* this.#read(tables, run, block, run), position)
          if (record) return record
        }
      }
    }
    return undefined
  }

  /** The first offset of a queue whose store time fulfils a condition that changes from false to true once. */
  *firstStored(queue: TopicQueue, fulfils: (storedMs: number) => boolean): Search<number | undefined> {
    for (const run of this.#table.runsOf(queue)) {
      if (run.bytes === 0 || !fulfils(run.lastStoredMs)) continue
      const tables = new SegmentTables(run.segment, this.#damage)
      for (
        let block = yield* tables.firstBlock(run, (row) => fulfils(row.lastStoredMs));
        block < run.endBlock;
        block++
      ) {
        const { from, records } = yield* this.#read(tables, run, block, run)
        for (const record of recordsIn(records))
          if (fulfils(record.storeTimestampMs)) return Math.max(record.queueOffset, from)
      }
    }
    return undefined
  }

  /** The blocks of a topic that may have a hash of the key index, with bounds of their store times. */
  *blocksWithKey(segment: Segment, topic: string, hash: number): Search<KeyedBlock[]> {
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

  /** A run that was split shares its blocks. */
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
  ): Search<SealedBlock> {
    const row = yield* tables.row(block)
    const offsets = row ?? (yield* tables.offsetsAround(run, block))
    const [from, next] = [Math.max(offsets.from, range.from), Math.min(offsets.end, range.end)]
    if (from >= next) return { records: NO_RECORDS, from, next }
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

export type KeyedBlock = Pick<Run, 'topic' | 'queueId' | 'from' | 'end' | 'firstStoredMs' | 'lastStoredMs'>

/** Place of the first record that ends after a queue offset. */
function startOf(records: Buffer, offset: number): number {
  scan.readChecked(records, lastUpTo(records, QUEUE_OFFSET_AT, offset))
  return scan.queueOffset + scan.count > offset ? scan.at : scan.at + scan.bytes
}

/** Place of the first record that begins at a queue offset or later. */
function endOf(records: Buffer, from: number, offset: number): number {
  let at = from
  while (at < records.length && int64At(records, at + QUEUE_OFFSET_AT) < offset) at += int32At(records, at)
  return at
}

/** Place of the last record in which an ascending field is at most `value`; else 0. */
function lastUpTo(records: Buffer, fieldAt: number, value: number): number {
  let last = 0
  for (let at = 0; at < records.length && int64At(records, at + fieldAt) <= value; at += int32At(records, at))
    last = at
  return last
}

function recordIn({ from, next, records }: SealedBlock, position: number): Buffer | undefined {
  if (records.length === 0) return undefined
  scan.readChecked(records, lastUpTo(records, POSITION_AT, position))
  const index = position - scan.physicalOffset
  const offset = scan.queueOffset + index
  const isFound = index >= 0 && index < scan.count && offset >= from && offset < next
  return isFound ? records.subarray(scan.at, scan.at + scan.bytes) : undefined
}
