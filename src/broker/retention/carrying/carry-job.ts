import { MqError } from '../../../base/errors.ts'
import type { Random } from '../../../base/host.ts'
import type { WorkSlices } from '../../../base/work-slices.ts'
import type { KeyWalk } from '../../../protocol/batch/key-walk.ts'
import { RecordScan, recordsIn } from '../../../protocol/message/record-scan.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { Producers } from '../../topics/producers/producers.ts'
import { haveTombstonesExpired, roomOf } from '../compaction/compaction-rules.ts'
import type { TopicPolicy } from '../topic-policies.ts'
import type { BlockReader } from './block-reader.ts'
import { PartWriter, type WriterParts } from './part-writer.ts'
import { type KeyVisitor, ReplacedRecords } from './replaced-records.ts'
import type { Part } from './retained-format.ts'
import { unmarked } from './unmarked.ts'

/** What becomes one new part: consecutive parts of a queue, and then records that the queue itself has. */
export interface Carry {
  readonly queue: ConsumeQueue
  readonly policy: TopicPolicy
  readonly parts: readonly Part[]
  /** Records before this offset are dropped. */
  readonly from: number
  readonly queueFrom: number
  readonly end: number
  /** Size of the new part from which on it takes no more records of the queue. */
  readonly bytesMax: number
}

export interface JobParts extends WriterParts {
  readonly blocks: BlockReader
  readonly walk: KeyWalk
  readonly producers: Producers
  readonly slices: WorkSlices
  readonly random: Random
  readonly keyMemoryBytes: number
}

/** Records, and a function that numbers them. The numbers rise, and do not depend on what is damaged. */
interface Run {
  readonly records: Buffer
  readonly isOfQueue: boolean
  indexOf(record: RecordScan, place: number): number
}

/** Writes one part at the end of the log. If it fails or is killed, the old parts stay valid. */
export class CarryJob {
  readonly #parts: JobParts
  readonly #carry: Carry
  readonly #record = new RecordScan()
  readonly #replaced: ReplacedRecords | undefined
  /** Tombstones below this offset have had their time. */
  readonly #tombstonesEnd: number
  readonly #alone: Pick<Part, 'aloneEnd' | 'aloneSinceMs'>

  constructor(parts: JobParts, carry: Carry) {
    const { end, from, policy, queue, queueFrom } = carry
    this.#parts = parts
    this.#carry = carry
    const count = carry.parts.reduce((sum, part) => sum + part.count, end - queueFrom)
    this.#replaced = policy.isCompacted ? new ReplacedRecords(count) : undefined
    const { aloneEnd = 0, aloneSinceMs = 0 } = (policy.isCompacted && carry.parts[0]) || {}
    const isWaiting = aloneEnd > from && !haveTombstonesExpired(parts.store, aloneSinceMs, policy)
    this.#tombstonesEnd = isWaiting ? 0 : aloneEnd
    // a consumer that has just read an older value must still find its tombstone
    const nextEnd = policy.isCompacted ? Math.min(queue.localStart, end) : 0
    this.#alone = isWaiting ? { aloneEnd, aloneSinceMs } : { aloneEnd: nextEnd, aloneSinceMs: 0 }
  }

  /**
   * @returns the size of the new part
   * @throws MqError notWritable if the disk has no space for it; the disk's error
   */
  async run(): Promise<number> {
    const { keyMemoryBytes, random, store } = this.#parts
    const { bytesMax, end, from, parts, queueFrom } = this.#carry
    let bytes = parts.reduce((sum, { logBytes }) => sum + logBytes, queueFrom < end ? bytesMax : 0)
    if (this.#replaced) {
      const scan = async (visit: KeyVisitor): Promise<void> => {
        bytes = await this.#scanKeys(visit)
      }
      await this.#replaced.find(scan, keyMemoryBytes, random.u32())
      bytes -= this.#replaced.bytes
    }
    if (bytes > roomOf(store.diskSpace()))
      throw new MqError('notWritable', `the disk has no space for ${bytes} bytes`)
    const writer = new PartWriter(this.#parts, this.#carry.queue)
    const reached = await this.#write(writer)
    const aloneSinceMs = this.#alone.aloneSinceMs || store.time.nowMs()
    await writer.seal({ from, end: reached, aloneEnd: this.#alone.aloneEnd, aloneSinceMs })
    return writer.logBytes
  }

  /** @returns the size of the records that count */
  async #scanKeys(visit: KeyVisitor): Promise<number> {
    let bytes = 0
    for await (const run of this.#runs()) {
      let place = 0
      for (const record of recordsIn(run.records, this.#record)) {
        const index = run.indexOf(record, place++)
        if (!this.#counts(record, run)) continue
        const { key } = this.#parts.walk.read(record)
        if (key && !visit(key, index, record.bytes)) return bytes
        bytes += record.bytes
      }
    }
    return bytes
  }

  /** @returns the offset up to which the new part has all that survives */
  async #write(writer: PartWriter): Promise<number> {
    const { bytesMax, end, queueFrom } = this.#carry
    for await (const run of this.#runs()) {
      let place = 0
      for (const record of recordsIn(run.records, this.#record)) {
        const index = run.indexOf(record, place++)
        if (record.queueOffset > queueFrom && writer.logBytes >= bytesMax) return record.queueOffset
        if (!this.#counts(record, run) || !this.#survives(record, index)) continue
        if (writer.isFullFor(record.bytes)) await writer.flush()
        writer.add(record, unmarked(record))
      }
    }
    return end
  }

  #counts(record: RecordScan, { isOfQueue }: Run): boolean {
    const { from, queue } = this.#carry
    return (
      record.queueOffset >= from && (!isOfQueue || this.#parts.producers.fateOf(queue, record) !== 'dropped')
    )
  }

  #survives(record: RecordScan, index: number): boolean {
    const { store, walk } = this.#parts
    const isExpired = record.queueOffset < this.#tombstonesEnd && walk.read(record).isTombstone
    if (!isExpired && !this.#replaced?.has(index)) return true
    return store.time.ageMs(record.storeTimestampMs) < this.#carry.policy.compactionLagMs
  }

  async *#runs(): AsyncGenerator<Run, void, void> {
    const { blocks } = this.#parts
    const { end, parts, queue, queueFrom } = this.#carry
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
