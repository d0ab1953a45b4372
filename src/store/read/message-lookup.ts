import type { BatchMessages } from '../../protocol/batch/batch-messages.ts'
import { hasBatchFlag } from '../../protocol/batch/stored-batch.ts'
import { PropertyScan } from '../../protocol/message/property-scan.ts'
import { RecordScan } from '../../protocol/message/record-scan.ts'
import { isWithheld } from '../../protocol/message/withheld-record.ts'
import type { CommitLog } from '../commit-log/commit-log.ts'
import type { ConsumeQueueTable } from '../consume-queue/consume-queue-table.ts'
import { orIfUnreadable } from '../consume-queue/unreadable-queues.ts'
import type { BatchCache } from './batch-cache.ts'
import { batchHeadsBefore } from './batch-heads.ts'
import type { RecordLookup } from './record-lookup.ts'

export interface MessageLookupParts {
  readonly log: CommitLog
  readonly queues: ConsumeQueueTable
  readonly lookup: RecordLookup
  readonly confirmedEnd: () => number
  /** Log offset before which the records of a topic are deleted. */
  readonly deletedEnd: (topic: string) => number
}

/** Finds single messages in stored records, which may be batches. All methods can throw BatchError and the disk's error. */
export class MessageLookup {
  readonly #parts: MessageLookupParts
  readonly #batches: BatchCache
  readonly #scan = new RecordScan()
  readonly #properties = new PropertyScan()

  constructor(parts: MessageLookupParts, batches: BatchCache) {
    this.#parts = parts
    this.#batches = batches
  }

  /**
   * Returns the message with a log position, which may come from a client.
   * @returns undefined if there is none, or it may not be read yet
   * @throws AwaitsRepair
   */
  at(position: number): Buffer | undefined {
    const stored = this.#parts.lookup.requiredRecordAt(position)
    const isSingle = stored !== undefined && this.#isMessage(stored)
    if (isSingle && this.#isOutsideBatches(stored)) return stored
    const batch = this.#unpackIfBatch(stored) ?? this.#batchAround(position)
    if (batch) return batch.recordOf(position - batch.physicalOffset)
    // Accept a record that no entry confirms, because some records have no queue entry.
    return isSingle ? stored : undefined
  }

  /**
   * Like `at`, without blocking for a large batch.
   * @param storedAt reads a stored record into memory that does not change
   */
  async loadAt(
    position: number,
    storedAt: (position: number) => Promise<Buffer | undefined>,
  ): Promise<Buffer | undefined> {
    const stored = await storedAt(position)
    const isSingle = stored !== undefined && this.#isMessage(stored)
    if (isSingle && this.#isOutsideBatches(stored)) return stored
    let batch = await this.load(stored)
    for (const { at, bytes } of batch ? [] : this.#headsBefore(position)) {
      batch = this.#batches.find(at, bytes) ?? (await this.load(await storedAt(at)))
      if (batch) break
    }
    if (batch) return batch.recordOf(position - batch.physicalOffset)
    return isSingle ? stored : undefined
  }

  /** Returns the message with a queue offset from the checked record that covers it. */
  messageIn(stored: Buffer, queueOffset: number): Buffer | undefined {
    if (!this.#isBatch(stored)) return this.#isMessage(stored) ? stored : undefined
    const batch = this.#batches.unpack(this.#parse(stored))
    return batch.recordOf(queueOffset - batch.queueOffset)
  }

  /**
   * Yields the messages of a valid record whose properties `isWanted` accepts, last first.
   * @param stored must not change meanwhile
   */
  async *matching(stored: Buffer, isWanted: (properties: PropertyScan) => boolean): AsyncGenerator<Buffer> {
    const { isBatch, propertiesAt, propertiesEnd } = this.#parse(stored)
    const { slices } = this.#batches
    const properties = this.#properties
    properties.read(stored, propertiesAt, propertiesEnd)
    if (!isBatch) {
      if (isWanted(properties)) yield stored
      return
    }
    const batch = await this.load(stored)
    if (batch && slices.isDue(batch.bytes >> 10)) await slices.pause()
    for (let index = (batch?.count ?? 0) - 1; batch && index >= 0; index--) {
      if (slices.isDue()) await slices.pause()
      const draft = batch.draftOf(index)
      if (!draft) continue
      properties.read(draft.properties, 0, draft.propertiesEnd)
      if (isWanted(properties)) yield batch.recordOf(index) as Buffer
    }
  }

  /**
   * Unpacks a stored batch. `stored` must be valid, and must not change meanwhile.
   * @returns undefined if it is not a batch of this store
   */
  async load(stored: Buffer | undefined): Promise<BatchMessages | undefined> {
    if (!stored || !this.#isBatch(stored) || !this.#isGenuine(stored)) return undefined
    return this.#batches.unpackQuickly(this.#parse(stored)) ?? this.#batches.load(stored)
  }

  /** Whether a single record is certainly real, and not forged bytes inside the body of a batch. */
  #isOutsideBatches(stored: Buffer): boolean {
    return !this.#parts.queues.hasBatches || orIfUnreadable(false, () => this.#isGenuine(stored))
  }

  #batchAround(position: number): BatchMessages | undefined {
    for (const { at, bytes } of this.#headsBefore(position)) {
      const batch =
        this.#batches.find(at, bytes) ?? this.#unpackIfBatch(this.#parts.lookup.requiredRecordAt(at))
      if (batch) return batch
    }
    return undefined
  }

  #headsBefore(position: number): Iterable<{ at: number; bytes: number }> {
    const { confirmedEnd, log, queues } = this.#parts
    return queues.hasBatches && position > log.minOffset && position < confirmedEnd()
      ? batchHeadsBefore(log, position)
      : []
  }

  #unpackIfBatch(stored: Buffer | undefined): BatchMessages | undefined {
    return stored && this.#isBatch(stored) && this.#isGenuine(stored)
      ? this.#batches.unpack(this.#parse(stored))
      : undefined
  }

  #isBatch(stored: Buffer): boolean {
    return hasBatchFlag(stored) && this.#parse(stored).isBatch && !isWithheld(stored, 0)
  }

  #isMessage(stored: Buffer): boolean {
    return !this.#isBatch(stored) && !isWithheld(stored, 0)
  }

  /** Whether a record is real, and not forged inside another's body. Always true for records of deleted topics. */
  #isGenuine(stored: Buffer): boolean {
    const { deletedEnd, lookup, queues } = this.#parts
    const { physicalOffset, queueId, queueOffset, count, topic } = this.#parse(stored)
    if (lookup.hasLeftLog(physicalOffset) || physicalOffset < deletedEnd(topic)) return true
    const queue = queues.existing(topic, queueId)
    // Check the batch's last offset, because the queue can start in the middle of the batch.
    return queue?.logEntry(queueOffset + count - 1)?.physicalOffset === physicalOffset
  }

  #parse(stored: Buffer): RecordScan {
    this.#scan.readChecked(stored, 0)
    return this.#scan
  }
}
