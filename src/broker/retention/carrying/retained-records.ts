import type { Logger } from '../../../base/host.ts'
import { recordsIn } from '../../../protocol/message/record-scan.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { RecordBlock } from '../../../store/read/read-request.ts'
import { reservedMsOf } from '../../../store/retention/retention-plan.ts'
import type { SizedRange } from '../../../store/sizes/queue-bytes.ts'
import type { OffsetRange, QueueSource } from '../../topics/view/queue-source.ts'
import { StartOffsets } from '../start-offsets.ts'
import type { TopicPolicies, TopicPolicy } from '../topic-policies.ts'
import { type Block, BlockReader } from './block-reader.ts'
import type { BlockEnd, CarriedPart } from './retained-format.ts'
import { RetainedParts } from './retained-parts.ts'

const NO_PARTS: readonly CarriedPart[] = []
const NO_RECORDS = Buffer.alloc(0)

/**
 * Reads the carried records, which topics keep beyond the deletion of their log files (docs/operations/retention.md).
 */
export class RetainedRecords implements QueueSource {
  readonly scope = 'topic'
  readonly starts = new StartOffsets()
  readonly parts: RetainedParts
  readonly blocks: BlockReader
  readonly #store: MessageStore
  readonly #policies: TopicPolicies
  /** Where the last read of each carried part has ended. This saves the search for the next block. */
  readonly #cursors = new WeakMap<CarriedPart, Pick<Block, 'end' | 'nextPiece'>>()

  constructor(parts: { store: MessageStore; log: Logger; policies: TopicPolicies }) {
    this.#store = parts.store
    this.#policies = parts.policies
    this.parts = new RetainedParts(parts)
    this.blocks = new BlockReader(parts)
  }

  /** Whether a topic's records must outlive their log files. */
  mustOutliveLogFiles({ isCompacted, isProtected, retentionMs = 0 }: TopicPolicy): boolean {
    return isProtected || isCompacted || retentionMs > reservedMsOf(this.#store.settings.retention)
  }

  /** The first carried offset of a queue, if any. @throws the disk's error */
  startOf(queue: ConsumeQueue): number | undefined {
    return this.partsOf(queue)[0]?.from
  }

  /**
   * The carried parts of a queue that are still needed, in offset order.
   * @throws the disk's error
   */
  partsOf(queue: ConsumeQueue): readonly CarriedPart[] {
    const policy = this.#policies.of(queue.topic)
    if (!policy.ownsExpiry || queue.isDeleted) return NO_PARTS
    const parts = this.parts.of(queue)
    // Ignore carried records that no policy protects, if a full disk has since deleted younger records of the queue.
    if (!this.mustOutliveLogFiles(policy) && (parts.at(-1)?.end ?? 0) < queue.localStart) return NO_PARTS
    const start = this.starts.of(queue)
    if (this.#areObsolete(queue, parts, start)) return NO_PARTS
    return (parts[0]?.end ?? 0) > start ? parts : parts.filter(({ end }) => end > start)
  }

  /** Whether a queue's carried records are obsolete, because the segments and the log keep the same records anyway. */
  #areObsolete(queue: ConsumeQueue, parts: readonly CarriedPart[], start: number): boolean {
    const { retentionRules, segments } = this.#store
    const first = parts.find(({ end }) => end > start)
    if (!first || !retentionRules?.canSort) return false
    const { localStart, maxOffset } = queue
    const isUnseen = localStart === maxOffset && parts.some(({ end }) => end > maxOffset)
    return !isUnseen && Math.max(first.from, start, segments.raisedStartOf(queue)) >= localStart
  }

  sizesOf(queue: ConsumeQueue): SizedRange[] {
    return this.partsOf(queue).map(({ end, from, logBytes }) => ({ from, end, bytes: logBytes }))
  }

  async offsetAt(queue: ConsumeQueue, timeMs: number): Promise<number | undefined> {
    return (await this.firstSince(queue, timeMs))?.offset
  }

  /**
   * Finds the first carried record, from the start offset on, that was stored at this time or later.
   * @returns undefined if there is none below `queue.localStart`
   * @throws the disk's error
   */
  async firstSince(
    queue: ConsumeQueue,
    timeMs: number,
  ): Promise<{ offset: number; storedMs: number } | undefined> {
    const [start, end] = [this.starts.of(queue), queue.localStart]
    const part = this.partsOf(queue).find((each) => each.storedMs >= timeMs && each.from < end)
    const block = part && (await this.blocks.find(part, ({ storedMs }) => storedMs >= timeMs))
    for (const { queueOffset, storeTimestampMs } of recordsIn(block?.records ?? NO_RECORDS))
      if (storeTimestampMs >= timeMs && queueOffset < end)
        return { offset: Math.max(queueOffset, start), storedMs: storeTimestampMs }
    // No block means that it is damaged or the part was replaced meanwhile, so use the part's start.
    return part && !block ? { offset: Math.max(part.from, start), storedMs: 0 } : undefined
  }

  /**
   * Returns the offset after the last retained record that was stored before this time; 0 if there is none.
   * @throws the disk's error
   */
  async endBefore(queue: ConsumeQueue, timeMs: number): Promise<number> {
    let end = 0
    // Track the end as a side effect: a binary search always probes the block just before its result.
    const isSince = (reach: BlockEnd): boolean => {
      if (reach.storedMs < timeMs) end = Math.max(end, reach.end)
      return reach.storedMs >= timeMs
    }
    const parts = this.partsOf(queue).filter(({ count }) => count > 0)
    // A part can end with offsets that have no record, so only its blocks show the last record's offset.
    const before = parts.findLast(({ storedMs }) => storedMs < timeMs)
    if (before) await this.blocks.find(before, isSince)
    const part = parts.find(({ storedMs }) => storedMs >= timeMs)
    const block = part && (await this.blocks.find(part, isSince))
    for (const { queueOffset, storeTimestampMs } of recordsIn(block?.records ?? NO_RECORDS))
      if (storeTimestampMs < timeMs) end = queueOffset + 1
    return end
  }

  async afterDamage(queue: ConsumeQueue, range: OffsetRange): Promise<number> {
    for (const part of this.partsOf(queue)) {
      if (part.end <= range.from || part.from >= range.end) continue
      const after = await this.blocks.afterDamage(part, range.from)
      // Retry if the part was replaced meanwhile, because its log files may be gone.
      if (!this.partsOf(queue).includes(part)) return this.afterDamage(queue, range)
      if (after !== undefined) return Math.min(after, range.end)
    }
    return range.from
  }

  async load(queue: ConsumeQueue, range: OffsetRange): Promise<RecordBlock> {
    const { from } = range
    for (const part of this.partsOf(queue)) {
      if (part.end <= from || part.from >= range.end) continue
      const cursor = this.#cursors.get(part)
      const block = await (cursor?.end === from
        ? this.blocks.next(part, cursor.nextPiece)
        : this.blocks.find(part, ({ end }) => end > from))
      // Retry if the part was replaced meanwhile, because its log files may be gone.
      if (!this.partsOf(queue).includes(part)) return this.load(queue, range)
      if (!block) continue
      this.#cursors.set(part, { end: block.end, nextPiece: block.nextPiece })
      return { records: recordsInRange(block.records, range), next: Math.min(block.end, range.end) }
    }
    // The carried records may have moved into segments meanwhile.
    const { next, records } = await this.#store.segments.reads.block(queue, from, range.end)
    return { records, next: Math.min(next, range.end) }
  }
}

function recordsInRange(records: Buffer, { end, from }: OffsetRange): Buffer {
  let [firstAt, endAt] = [0, 0]
  for (const { at, bytes, queueOffset } of recordsIn(records)) {
    if (queueOffset >= end) break
    endAt = at + bytes
    if (queueOffset < from) firstAt = endAt
  }
  return records.subarray(firstAt, endAt)
}
