import { MqError } from '../../../base/errors.ts'
import { STEPS_PER_CLOCK_READ, type WorkSlices } from '../../../base/work-slices.ts'
import { filterBatchRecord } from '../../../protocol/batch/batch-rewrite.ts'
import type { KeyCursor } from '../../../protocol/batch/key-cursor.ts'
import { RecordScan, recordsIn } from '../../../protocol/message/record-scan.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import { shuttingDown } from '../../shutting-down.ts'
import type { Producers } from '../../topics/producers/producers.ts'
import type { OffsetRange } from '../../topics/view/queue-source.ts'
import type { CompactionPlan } from './compaction-planner.ts'
import { hashOf, KeyTable, MEMORY_BYTES_PER_KEY } from './key-table.ts'
import type { QueueReads } from './queue-reads.ts'

/** Limit of offsets per compaction. The key table stores them in 32 bits, relative to the first dirty offset. */
const OFFSETS_MAX = 2 ** 31

const BYTES_PER_STEP = 256

export interface FilterParts {
  readonly store: MessageStore
  readonly producers: Producers
  readonly reads: QueueReads
  readonly walk: KeyCursor
  readonly slices: WorkSlices
  readonly keyMemoryBytes: number
  readonly seed: number
  /** @throws MqError busy if compaction must stop so that a full disk can free log files */
  readonly giveWay: () => void
}

/** A range of queue offsets whose tombstones are either all kept or all dropped. */
export interface FilterRange extends OffsetRange {
  readonly dropsTombstones: boolean
}

/**
 * Decides which records of one queue survive compaction. As in Kafka, a table has the last offset of each dirty key.
 * Methods throw as `QueueReads.all`, and BatchError.
 */
export class QueueFilter {
  /** End offset of the uncompacted records whose keys were read. The next two fields describe the same records. */
  dirtyEnd: number
  droppedDirtyBytes = 0
  hasTombstones = false
  readonly #parts: FilterParts
  readonly #plan: CompactionPlan
  readonly #filteredBatch = new RecordScan()
  /** For each message of the current batch: 1 if it survives compaction. */
  #survivorFlags = new Uint8Array(1)
  #table: KeyTable | undefined

  constructor(parts: FilterParts, plan: CompactionPlan) {
    this.#parts = parts
    this.#plan = plan
    this.dirtyEnd = plan.dirty.end
  }

  /** Reads the keys of the dirty records into the key table, as many as fit in memory. */
  async readKeys(): Promise<void> {
    for await (const block of this.#blocks(this.#plan.dirty)) if (!(await this.#readKeysIn(block))) return
  }

  /** @returns false if the key table is full */
  async #readKeysIn(block: Buffer): Promise<boolean> {
    const { slices, walk } = this.#parts
    for (const record of recordsIn(block)) {
      if (!this.#isCommitted(record)) {
        this.droppedDirtyBytes += record.bytes
        continue
      }
      const inflating = walk.begin(record)
      if (inflating) await inflating
      while (walk.next()) {
        if (!this.#addKeyToTable(record)) {
          this.dirtyEnd = record.queueOffset
          return false
        }
        if (slices.isDue()) await slices.pause()
      }
    }
    return true
  }

  /** Estimates how many bytes compaction drops from a clean range. It stops counting above `enoughBytes`. */
  async droppedBytes(stretch: FilterRange, enoughBytes: number): Promise<number> {
    let bytes = 0
    if (!this.#table && !stretch.dropsTombstones) return bytes
    for await (const block of this.#blocks(stretch)) {
      bytes += await this.#droppedBytesIn(block, stretch)
      if (bytes > enoughBytes) break
    }
    return bytes
  }

  async #droppedBytesIn(block: Buffer, stretch: FilterRange): Promise<number> {
    const { slices, walk } = this.#parts
    let bytes = 0
    for (const record of recordsIn(block)) {
      const inflating = walk.begin(record)
      if (inflating) await inflating
      while (walk.next()) {
        if (!this.#survives(stretch)) bytes += walk.bytes
        if (slices.isDue()) await slices.pause()
      }
    }
    return bytes
  }

  /** Passes the surviving records to `take`. A batch changes only if it loses a message. */
  async filter(stretch: FilterRange, take: (record: RecordScan) => Promise<void> | undefined): Promise<void> {
    for await (const block of this.#blocks(stretch)) {
      for (const record of recordsIn(block)) {
        if (!this.#isCommitted(record)) continue
        const left = record.isBatch
          ? await this.#filterBatch(record, stretch)
          : this.#filterSingle(record, stretch)
        const taking = left && take(left)
        if (taking) await taking
      }
    }
  }

  #filterSingle(record: RecordScan, stretch: FilterRange): RecordScan | undefined {
    this.#parts.walk.read(record)
    return this.#survives(stretch) ? record : undefined
  }

  async #filterBatch(record: RecordScan, stretch: FilterRange): Promise<RecordScan | undefined> {
    const { slices, walk } = this.#parts
    const { count, queueOffset } = record
    if (this.#survivorFlags.length < count) this.#survivorFlags = new Uint8Array(count)
    let [seenCount, keptCount] = [0, 0]
    for (await walk.begin(record); walk.next(); seenCount++) {
      const kept = Number(this.#survives(stretch))
      this.#survivorFlags[walk.offset - queueOffset] = kept
      keptCount += kept
      if (slices.isDue()) await slices.pause()
    }
    if (keptCount === seenCount) return record
    const thinned =
      keptCount > 0 && filterBatchRecord(record, (offset) => this.#survivorFlags[offset - queueOffset] === 1)
    if (!thinned) return undefined
    this.#filteredBatch.readChecked(thinned, 0)
    return this.#filteredBatch
  }

  /** Adds the current message to the key table. @returns false if the table is full */
  #addKeyToTable({ count }: RecordScan): boolean {
    const { keyMemoryBytes, seed, walk } = this.#parts
    const { end, from } = this.#plan.dirty
    const { bytes, isTombstone, key, offset } = walk
    if (!key || offset < from) return true
    if (offset - from >= OFFSETS_MAX) return false
    // The table must have room for the first batch, or compaction would never make progress.
    this.#table ??= new KeyTable(end - from, Math.max(keyMemoryBytes, (count + 1) * MEMORY_BYTES_PER_KEY))
    const result = this.#table.setLatest(key, hashOf(key, seed), offset - from, Math.ceil(bytes))
    if (result === 'replaced') this.droppedDirtyBytes += this.#table.replacedBytes
    this.hasTombstones ||= isTombstone
    return result !== 'full'
  }

  /** Whether the current message survives compaction. */
  #survives({ dropsTombstones }: FilterRange): boolean {
    const { isTombstone, key, offset } = this.#parts.walk
    const { dirty, start } = this.#plan
    if (offset < start || (isTombstone && dropsTombstones)) return false
    if (!key) return true
    const last = this.#table?.indexOf(key, hashOf(key, this.#parts.seed)) ?? -1
    // Abort if the key scan could not read this record, because older values of its key have already been kept.
    if (last < offset - dirty.from) throw new MqError('busy', `offset ${offset} was unreadable a moment ago`)
    return last < 0 || last === offset - dirty.from
  }

  #isCommitted(record: RecordScan): boolean {
    const { queue } = this.#plan
    const fate = this.#parts.producers.transactionOutcomeOf(queue, record)
    if (fate === 'undecided') throw new MqError('busy', `topic ${queue.topic} has an open transaction`)
    return fate === 'kept'
  }

  async *#blocks(range: OffsetRange): AsyncGenerator<Buffer, void, void> {
    const { giveWay, reads, slices, store } = this.#parts
    const { queue } = this.#plan
    for await (const block of reads.all(queue, range)) {
      if (slices.isDue(STEPS_PER_CLOCK_READ + block.length / BYTES_PER_STEP)) await slices.pause()
      if (!store.isOpen) throw shuttingDown()
      if (queue.isDeleted) throw new MqError('busy', `topic ${queue.topic} was deleted`)
      giveWay()
      yield block
    }
  }
}
