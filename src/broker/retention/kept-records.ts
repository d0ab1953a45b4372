import type { Logger } from '../../base/host.ts'
import type { ConsumeQueue } from '../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { reservedMsOf } from '../../store/retention/retention-plan.ts'
import { type Block, BlockReader, recordsIn } from './block-reader.ts'
import type { Part, Reach } from './kept-format.ts'
import { KeptParts } from './kept-parts.ts'
import { StartOffsets } from './start-offsets.ts'
import type { TopicPolicies, TopicPolicy } from './topic-policies.ts'

const NO_PARTS: readonly Part[] = []
const NO_RECORDS = Buffer.alloc(0)

/** How long a loaded range waits for its reader, which may have gone. */
const LOADED_MS_MAX = 1000

/** Kept records in the format of the log: committed ones, without the marks of their producers. */
export interface KeptRange {
  readonly records: Buffer
  /** Offset of the next read. Offsets before it that `records` lacks have no record any more. */
  readonly next: number
}

interface LoadedRange extends KeptRange {
  readonly queue: ConsumeQueue
  readonly from: number
  readonly loadedMs: number
}

/** Whether the settings of a topic decide how long its records live. */
export function hasOwnRetention({ isCompacted, retentionMs }: TopicPolicy): boolean {
  return isCompacted || retentionMs !== undefined
}

/** The age at which these settings delete records. Infinity for no limit. */
export function ownRetentionMs({ isDeleting, retentionMs }: TopicPolicy): number {
  return (isDeleting ? retentionMs : undefined) ?? Number.POSITIVE_INFINITY
}

/**
 * A queue as Kafka clients see it. It can begin after the first message that the log has, or before it: with
 * the records that were kept when their files were deleted (docs/kafka/retention.md).
 */
export class KeptRecords {
  readonly starts = new StartOffsets()
  readonly parts: KeptParts
  readonly blocks: BlockReader
  readonly #store: MessageStore
  readonly #policies: TopicPolicies
  /** Where the last read of a part has ended. It saves the search for the next block. */
  readonly #cursors = new WeakMap<Part, Pick<Block, 'end' | 'nextPiece'>>()
  #loaded: LoadedRange[] = []

  constructor(parts: { store: MessageStore; log: Logger; policies: TopicPolicies }) {
    this.#store = parts.store
    this.#policies = parts.policies
    this.parts = new KeptParts(parts)
    this.blocks = new BlockReader(parts)
  }

  /** Whether the records of a topic must outlive their files. */
  isKeeping({ isCompacted, retentionMs = 0 }: TopicPolicy): boolean {
    return isCompacted || retentionMs > reservedMsOf(this.#store.settings.retention)
  }

  /**
   * Kafka's log start offset.
   * @throws the disk's error
   */
  startOf(queue: ConsumeQueue): number {
    const first = Math.min(this.partsOf(queue)[0]?.from ?? queue.minOffset, queue.minOffset)
    return Math.min(Math.max(first, this.starts.of(queue)), queue.maxOffset)
  }

  /**
   * The parts that are still needed, by offset.
   * @throws the disk's error
   */
  partsOf(queue: ConsumeQueue): readonly Part[] {
    const policy = this.#policies.of(queue.topic)
    if (!hasOwnRetention(policy) || queue.isDeleted) return NO_PARTS
    const parts = this.parts.of(queue)
    // fileReservedTime was raised, and a full disk has then taken records that are younger than these
    if (!this.isKeeping(policy) && (parts.at(-1)?.end ?? 0) < queue.minOffset) return NO_PARTS
    const start = this.starts.of(queue)
    return (parts[0]?.end ?? 0) > start ? parts : parts.filter(({ end }) => end > start)
  }

  /**
   * Returns the first records of a range that begins below `queue.minOffset`.
   * @returns a promise if they must be loaded: ask again after it. It rejects with the disk's error
   */
  read(queue: ConsumeQueue, from: number, end: number): KeptRange | Promise<void> {
    const nowMs = this.#store.clock.monoMs()
    this.#loaded = this.#loaded.filter(({ loadedMs }) => nowMs - loadedMs < LOADED_MS_MAX)
    const index = this.#loaded.findIndex((each) => each.queue === queue && each.from === from)
    const [found] = index < 0 ? [] : this.#loaded.splice(index, 1)
    if (found) return { records: between(found.records, from, end), next: Math.min(found.next, end) }
    return this.#load(queue, from).then((range) => {
      this.#loaded.push({ ...range, queue, from, loadedMs: this.#store.clock.monoMs() })
    })
  }

  /**
   * Finds the first kept record from the start on that was stored at this time or later.
   * @returns undefined if there is none below `queue.minOffset`
   * @throws the disk's error
   */
  async firstSince(
    queue: ConsumeQueue,
    timeMs: number,
  ): Promise<{ offset: number; storedMs: number } | undefined> {
    const [start, end] = [this.startOf(queue), queue.minOffset]
    const part = this.partsOf(queue).find((each) => each.storedMs >= timeMs && each.from < end)
    const block = part && (await this.blocks.find(part, ({ storedMs }) => storedMs >= timeMs))
    for (const { queueOffset, storeTimestampMs } of recordsIn(block?.records ?? NO_RECORDS))
      if (storeTimestampMs >= timeMs && queueOffset < end)
        return { offset: Math.max(queueOffset, start), storedMs: storeTimestampMs }
    // the record's block is damaged, or the part was replaced meanwhile
    return part && !block ? { offset: Math.max(part.from, start), storedMs: 0 } : undefined
  }

  /**
   * Returns the offset after the last kept record that was stored before this time; 0 if there is none.
   * @throws the disk's error
   */
  async endBefore(queue: ConsumeQueue, timeMs: number): Promise<number> {
    let end = 0
    // a search always looks at the neighbour before its result
    const isSince = (reach: Reach): boolean => {
      if (reach.storedMs < timeMs) end = Math.max(end, reach.end)
      return reach.storedMs >= timeMs
    }
    const parts = this.partsOf(queue).filter(({ count }) => count > 0)
    // a part can end with offsets that have no record, so only its blocks tell
    const before = parts.findLast(({ storedMs }) => storedMs < timeMs)
    if (before) await this.blocks.find(before, isSince)
    const part = parts.find(({ storedMs }) => storedMs >= timeMs)
    const block = part && (await this.blocks.find(part, isSince))
    for (const { queueOffset, storeTimestampMs } of recordsIn(block?.records ?? NO_RECORDS))
      if (storeTimestampMs < timeMs) end = queueOffset + 1
    return end
  }

  /**
   * Store time of the first kept record from an offset on. Undefined if there is none below `queue.minOffset`.
   * @throws the disk's error
   */
  async storedMsFrom(queue: ConsumeQueue, offset: number): Promise<number | undefined> {
    const from = Math.max(offset, this.startOf(queue))
    if (from >= queue.minOffset) return undefined
    const [first] = recordsIn((await this.#load(queue, from)).records)
    return first?.storeTimestampMs
  }

  /** Loads one block. From `queue.minOffset` on, readers get all records of the queue instead. */
  async #load(queue: ConsumeQueue, from: number): Promise<KeptRange> {
    const { minOffset } = queue
    for (const part of this.partsOf(queue)) {
      if (part.end <= from || part.from >= minOffset) continue
      const cursor = this.#cursors.get(part)
      const block = await (cursor?.end === from
        ? this.blocks.next(part, cursor.nextPiece)
        : this.blocks.find(part, ({ end }) => end > from))
      // the part was replaced meanwhile, and its files may be gone
      if (!this.partsOf(queue).includes(part)) return this.#load(queue, from)
      if (!block) continue
      this.#cursors.set(part, { end: block.end, nextPiece: block.nextPiece })
      return { records: between(block.records, from, minOffset), next: Math.min(block.end, minOffset) }
    }
    return { records: NO_RECORDS, next: minOffset }
  }
}

function between(records: Buffer, from: number, end: number): Buffer {
  let [firstAt, endAt] = [0, 0]
  for (const { at, bytes, queueOffset } of recordsIn(records)) {
    if (queueOffset >= end) break
    endAt = at + bytes
    if (queueOffset < from) firstAt = endAt
  }
  return records.subarray(firstAt, endAt)
}
