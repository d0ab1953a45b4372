import { MqError } from '../../../base/errors.ts'
import type { Random } from '../../../base/host.ts'
import type { WorkSlices } from '../../../base/work-slices.ts'
import type { KeyCursor } from '../../../protocol/batch/key-cursor.ts'
import { RecordScan, recordsIn } from '../../../protocol/message/record-scan.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { Producers } from '../../topics/producers/producers.ts'
import { haveTombstonesExpired, writableBytesOf } from '../compaction/compaction-rules.ts'
import type { TopicPolicy } from '../topic-policies.ts'
import type { BlockReader } from './block-reader.ts'
import { PartWriter, type PartWriterParts } from './part-writer.ts'
import { type KeyVisitor, ReplacedRecords } from './replaced-records.ts'
import type { CarriedPart } from './retained-format.ts'
import { withoutProducerMark } from './unmarked.ts'

/** The input for one new carried part: consecutive old parts of a queue, followed by records not yet carried. */
export interface CarryPlan {
  readonly queue: ConsumeQueue
  readonly policy: TopicPolicy
  readonly parts: readonly CarriedPart[]
  /** Records before this offset are dropped. */
  readonly from: number
  readonly queueFrom: number
  readonly end: number
  /** Once the new part has this size, it takes no more records from the queue. */
  readonly bytesMax: number
}

export interface CarryJobParts extends PartWriterParts {
  readonly blocks: BlockReader
  readonly walk: KeyCursor
  readonly producers: Producers
  readonly slices: WorkSlices
  readonly random: Random
  readonly keyMemoryBytes: number
}

/** A block of input records, and a function that gives each a rising number, which damaged records do not shift. */
interface InputBlock {
  readonly records: Buffer
  readonly isOfQueue: boolean
  indexOf(record: RecordScan, place: number): number
}

/** Writes one part of carried records at the end of the log. If it fails or is killed, the old parts stay valid. */
export class CarryJob {
  readonly #parts: CarryJobParts
  readonly #plan: CarryPlan
  readonly #record = new RecordScan()
  readonly #replaced: ReplacedRecords | undefined
  /** Tombstones below this offset have expired, and are dropped. */
  readonly #tombstonesEnd: number
  readonly #tombstoneExpiry: Pick<CarriedPart, 'aloneEnd' | 'aloneSinceMs'>

  constructor(parts: CarryJobParts, carry: CarryPlan) {
    const { end, from, policy, queue, queueFrom } = carry
    this.#parts = parts
    this.#plan = carry
    const count = carry.parts.reduce((sum, part) => sum + part.count, end - queueFrom)
    this.#replaced = policy.isCompacted ? new ReplacedRecords(count) : undefined
    const { aloneEnd = 0, aloneSinceMs = 0 } = (policy.isCompacted && carry.parts[0]) || {}
    const isWaiting = aloneEnd > from && !haveTombstonesExpired(parts.store, aloneSinceMs, policy)
    this.#tombstonesEnd = isWaiting ? 0 : aloneEnd
    // Only carried tombstones start to expire: a consumer that has just read an older value must still see the others.
    const nextEnd = policy.isCompacted ? Math.min(queue.localStart, end) : 0
    this.#tombstoneExpiry = isWaiting ? { aloneEnd, aloneSinceMs } : { aloneEnd: nextEnd, aloneSinceMs: 0 }
  }

  /**
   * @returns the size of the new part
   * @throws MqError notWritable if the disk has no space for it; the disk's error
   */
  async run(): Promise<number> {
    const { keyMemoryBytes, random, store } = this.#parts
    const { bytesMax, end, from, parts, queueFrom } = this.#plan
    let bytes = parts.reduce((sum, { logBytes }) => sum + logBytes, queueFrom < end ? bytesMax : 0)
    if (this.#replaced) {
      const scan = async (visit: KeyVisitor): Promise<void> => {
        bytes = await this.#scanKeys(visit)
      }
      await this.#replaced.find(scan, keyMemoryBytes, random.u32())
      bytes -= this.#replaced.bytes
    }
    if (bytes > writableBytesOf(store.diskSpace()))
      throw new MqError('notWritable', `the disk has no space for ${bytes} bytes`)
    const writer = new PartWriter(this.#parts, this.#plan.queue)
    const reached = await this.#write(writer)
    const aloneSinceMs = this.#tombstoneExpiry.aloneSinceMs || store.time.nowMs()
    await writer.seal({ from, end: reached, aloneEnd: this.#tombstoneExpiry.aloneEnd, aloneSinceMs })
    return writer.logBytes
  }

  /** Passes each record's key to `visit`. @returns the size of the records that are not deleted or aborted */
  async #scanKeys(visit: KeyVisitor): Promise<number> {
    let bytes = 0
    for await (const run of this.#inputBlocks()) {
      let place = 0
      for (const record of recordsIn(run.records, this.#record)) {
        const index = run.indexOf(record, place++)
        if (!this.#isLive(record, run)) continue
        const { key } = this.#parts.walk.read(record)
        if (key && !visit(key, index, record.bytes)) return bytes
        bytes += record.bytes
      }
    }
    return bytes
  }

  /** Writes the surviving records. @returns the queue offset up to which the new part is complete */
  async #write(writer: PartWriter): Promise<number> {
    const { bytesMax, end, queueFrom } = this.#plan
    for await (const run of this.#inputBlocks()) {
      let place = 0
      for (const record of recordsIn(run.records, this.#record)) {
        const index = run.indexOf(record, place++)
        if (record.queueOffset > queueFrom && writer.logBytes >= bytesMax) return record.queueOffset
        if (!this.#isLive(record, run) || !this.#survives(record, index)) continue
        if (writer.isFullFor(record.bytes)) await writer.flush()
        writer.add(record, withoutProducerMark(record))
      }
    }
    return end
  }

  #isLive(record: RecordScan, { isOfQueue }: InputBlock): boolean {
    const { from, queue } = this.#plan
    return (
      record.queueOffset >= from &&
      (!isOfQueue || this.#parts.producers.transactionOutcomeOf(queue, record) !== 'dropped')
    )
  }

  #survives(record: RecordScan, index: number): boolean {
    const { store, walk } = this.#parts
    const isExpired = record.queueOffset < this.#tombstonesEnd && walk.read(record).isTombstone
    if (!isExpired && !this.#replaced?.has(index)) return true
    return store.time.ageMs(record.storeTimestampMs) < this.#plan.policy.compactionLagMs
  }

  async *#inputBlocks(): AsyncGenerator<InputBlock, void, void> {
    const { blocks } = this.#parts
    const { end, parts, queue, queueFrom } = this.#plan
    let base = 0
    for (const part of parts) {
      let block = await blocks.next(part, part.firstPiece)
      for (; block; block = await blocks.next(part, block.nextPiece)) {
        const first = base + block.firstIndex
        await this.#pause(block.records)
        yield { records: block.records, isOfQueue: false, indexOf: (_, place) => first + place }
      }
      base += part.count
    }
    for (let from = queueFrom; from < end; ) {
      const { next, records } = await blocks.reads.first(queue, { from, end })
      await this.#pause(records)
      yield { records, isOfQueue: true, indexOf: ({ queueOffset }) => base + queueOffset - queueFrom }
      from = next
    }
  }

  async #pause(records: Buffer): Promise<void> {
    const { slices, until } = this.#parts
    if (slices.isDue(8 + records.length / 1024)) await slices.pause()
    await until(() => true)
  }
}
