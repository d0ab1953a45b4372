import type { File } from '../../base/host.ts'
import { pushAll } from '../../base/lists.ts'
import type { WorkSlices } from '../../base/work-slices.ts'
import { latestMsOf, NEVER_MS } from '../../protocol/batch/latest-time.ts'
import { RecordScan } from '../../protocol/message/record-scan.ts'
import { bulkCrc } from '../files/bulk-crc.ts'
import { writeFully } from './file-writes.ts'
import { encodeJsonFrame } from './json-frame.ts'
import type { QueueRange, WrittenRun } from './run.ts'
import { directoryOf, type SegmentDirectory } from './segment-directory.ts'
import {
  BLOCKS_MAX,
  CELL_BYTES,
  encodePage,
  fenceIndex,
  PAGE_VALUES,
  pageSeed,
  positionKey,
  ROW_VALUES,
  rowValues,
  VALUES_PER_REQUEST_MAX,
} from './segment-format.ts'
import { sortedSet } from './sliced-sort.ts'

const FENCE_COUNT = 64
const WRITE_BYTES = 1024 * 1024

/** A file is synced in parts of this size, because the syncs of the log wait while the disk stores one. */
const SYNC_BYTES = 8 * 1024 * 1024

/** Maximum blocks and lookup values per segment file. They limit the memory for its tables. */
const FILE_BLOCKS_MAX = BLOCKS_MAX / 4
const FILE_LOOKUPS_MAX = 1_000_000

/** Returns the hashes under which the key index has the messages of a stored record. */
export type KeysOf = (record: RecordScan) => { readonly hashes: Int32Array; readonly count: number }

/** A run whose blocks are being written. */
export type GrowingRun = { -readonly [Name in keyof WrittenRun]: WrittenRun[Name] } & {
  /** Numbers of the run's blocks, counted in the order in which they were written to the file. */
  readonly blocks: number[]
}

interface Parts {
  readonly file: File
  readonly head: Pick<SegmentDirectory, 'name' | 'logEnd' | 'label'>
  readonly slices: WorkSlices
  readonly keysOf: KeysOf | undefined
}

/** Writes one segment from its first byte to its last. */
export class SegmentBuilder {
  readonly file: File
  bytes = 0
  /** Unsigned CRC-32 of the written bytes. */
  crc = 0
  readonly #parts: Parts
  readonly #runs: GrowingRun[] = []
  readonly #blockRows: number[] = []
  readonly #blockTimes: number[] = []
  readonly #record = new RecordScan()
  #lookups = new Float64Array(256)
  #lookupCount = 0
  /** Buffer for the file's bytes after `#writtenBytes`. */
  #writeBuffer = Buffer.alloc(0)
  #writtenBytes = 0
  #syncedBytes = 0

  constructor(parts: Parts) {
    this.#parts = parts
    this.file = parts.file
  }

  get areTablesFull(): boolean {
    return this.#blockRows.length >= FILE_BLOCKS_MAX * ROW_VALUES || this.#lookupCount >= FILE_LOOKUPS_MAX
  }

  get isWriteDue(): boolean {
    return this.bytes - this.#writtenBytes >= WRITE_BYTES
  }

  addRun({ end, from, queueId, topic }: QueueRange, note: string): GrowingRun {
    const position = this.#parts.head.logEnd - 1
    const run: GrowingRun = {
      topic,
      queueId,
      from,
      end,
      note,
      bytes: 0,
      firstPosition: position,
      lastPosition: position,
      firstStoredMs: 0,
      lastStoredMs: 0,
      aheadMs: 0,
      latestMs: NEVER_MS,
      firstBlock: 0,
      endBlock: 0,
      blocks: [],
    }
    this.#runs.push(run)
    return run
  }

  /** Returns a buffer to fill with the file's next bytes. It is valid until the next call. */
  reserve(bytes: number): Buffer {
    const at = this.bytes - this.#writtenBytes
    if (at + bytes > this.#writeBuffer.length) {
      const grown = Buffer.allocUnsafe(at + bytes + Math.min(at + bytes, WRITE_BYTES))
      this.#writeBuffer.copy(grown, 0, 0, at)
      this.#writeBuffer = grown
    }
    return this.#writeBuffer.subarray(at, at + bytes)
  }

  /** Adds a block to a run. `records` must be the last result of `reserve`, filled with records. */
  addBlock(run: GrowingRun, records: Buffer): void {
    const record = this.#record
    const block = this.#blockRows.length / ROW_VALUES
    record.readChecked(records, 0)
    const from = record.queueOffset
    let latestMs = NEVER_MS
    if (run.bytes === 0) {
      run.firstStoredMs = record.storeTimestampMs
      run.lastPosition = 0
    }
    for (let at = 0; at < records.length; at += record.bytes) {
      record.readChecked(records, at)
      run.firstPosition = Math.min(run.firstPosition, record.physicalOffset)
      run.lastPosition = Math.max(run.lastPosition, record.physicalOffset + record.count - 1)
      run.lastStoredMs = Math.max(run.lastStoredMs, record.storeTimestampMs)
      const timeMs = latestMsOf(record)
      latestMs = Math.max(latestMs, timeMs)
      run.aheadMs = Math.max(run.aheadMs, timeMs - record.storeTimestampMs)
      this.#addLookupsFor(record, block)
    }
    run.end = record.queueOffset + record.count
    run.bytes += records.length
    run.blocks.push(block)
    run.latestMs = Math.max(run.latestMs, latestMs)
    this.#blockTimes.push(latestMs)
    const place = { at: this.bytes, bytes: records.length, crc: bulkCrc(records, 0, records.length) }
    pushAll(this.#blockRows, rowValues({ from, end: run.end, lastStoredMs: run.lastStoredMs, ...place }))
    this.bytes += records.length
  }

  /** Writes the buffered bytes. Syncs the file if it is complete, or if enough bytes are unsynced. */
  async write(isLast = false): Promise<void> {
    const content = this.#writeBuffer.subarray(0, this.bytes - this.#writtenBytes)
    this.crc = bulkCrc(content, 0, content.length, this.crc) >>> 0
    await writeFully(this.file, content, this.#writtenBytes)
    this.#writtenBytes = this.bytes
    if (!isLast && this.bytes - this.#syncedBytes < SYNC_BYTES) return
    this.#syncedBytes = this.bytes
    await this.file.datasync()
  }

  /** Writes the tables and the directory, and syncs the content. */
  async finish(): Promise<{ directory: SegmentDirectory; sealed: Buffer }> {
    const { head, slices } = this.#parts
    const { rows, times } = await this.#orderBlocks()
    const lookups = await sortedSet(this.#lookups.subarray(0, this.#lookupCount), slices)
    await this.#appendTable(times)
    const sizes = { recordBytes: this.bytes, timeCount: times.length, lookupCount: lookups.length }
    for (const table of [rows, lookups, rows]) await this.#appendTable(table)
    const directory = directoryOf({ ...head, ...sizes, fences: fencesOf(lookups) }, this.#runs)
    const sealed = encodeJsonFrame(directory)
    this.#append(sealed)
    this.#append(sealed)
    await this.write(true)
    return { directory, sealed }
  }

  async #appendTable(table: Float64Array): Promise<void> {
    const { head, slices } = this.#parts
    for (let first = 0; first < table.length; first += PAGE_VALUES) {
      this.#append(encodePage(table.subarray(first, first + PAGE_VALUES), pageSeed(head.name, this.bytes)))
      if (this.isWriteDue) await this.write()
      else if (slices.isDue()) await slices.pause()
    }
  }

  #append(content: Buffer): void {
    this.bytes += content.copy(this.reserve(content.length))
  }

  #addLookupsFor(record: RecordScan, block: number): void {
    const { count, physicalOffset } = record
    for (
      let cell = Math.floor(physicalOffset / CELL_BYTES) * CELL_BYTES;
      cell < physicalOffset + count;
      cell += CELL_BYTES
    )
      this.#addLookup(positionKey(cell), block)
    const keys = this.#parts.keysOf?.(record)
    for (let index = 0; keys && index < keys.count; index++)
      this.#addLookup(keys.hashes[index] as number, block)
  }

  #addLookup(key: number, block: number): void {
    if (this.#lookupCount === this.#lookups.length) {
      const grown = new Float64Array(this.#lookupCount * 2)
      grown.set(this.#lookups)
      this.#lookups = grown
    }
    this.#lookups[this.#lookupCount++] = key * BLOCKS_MAX + block
  }

  /** Renumbers the blocks so that each run's are consecutive, and returns the block table and their timestamps. */
  async #orderBlocks(): Promise<Record<'rows' | 'times', Float64Array>> {
    const { slices } = this.#parts
    const rows = new Float64Array(this.#blockRows.length)
    const numbers = new Int32Array(rows.length / ROW_VALUES)
    const times = new Float64Array(numbers.length)
    let next = 0
    for (const run of this.#runs) {
      run.firstBlock = next
      for (const block of run.blocks) {
        rows.set(this.#blockRows.slice(block * ROW_VALUES, (block + 1) * ROW_VALUES), next * ROW_VALUES)
        times[next] = this.#blockTimes[block] as number
        numbers[block] = next++
      }
      run.endBlock = next
      if (slices.isDue()) await slices.pause()
    }
    for (let index = 0; index < this.#lookupCount; index++) {
      const value = this.#lookups[index] as number
      const block = value & (BLOCKS_MAX - 1)
      this.#lookups[index] = value - block + (numbers[block] as number)
      if (index % PAGE_VALUES === 0 && slices.isDue()) await slices.pause()
    }
    return { rows, times }
  }
}

function fencesOf(lookups: Float64Array): number[] | undefined {
  if (lookups.length <= VALUES_PER_REQUEST_MAX) return undefined
  return Array.from(
    { length: FENCE_COUNT },
    (_, fence) => lookups[fenceIndex(fence, FENCE_COUNT, lookups.length)] as number,
  )
}
