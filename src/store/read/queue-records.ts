import type { LogHoles } from '../commit-log/log-holes.ts'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import type { TagsCode } from '../consume-queue/tags-code.ts'
import { BatchCache } from './batch-cache.ts'
import { EntryAudit } from './entry-audit.ts'
import { EntryRepair, type EntryRepairParts } from './entry-repair.ts'
import { MessageLookup, type MessageLookupParts } from './message-lookup.ts'
import { MessageReader } from './message-reader.ts'
import type { ReadLimits } from './read-limits.ts'
import type { SealedRecords } from './sealed-records.ts'

interface Parts extends EntryRepairParts, MessageLookupParts {
  readonly sealed: SealedRecords
  readonly holes: LogHoles
  readonly tagsCode: TagsCode
}

/** Reads records through their queues. All readers share one `EntryRepair` and one `EntryAudit`. */
export class QueueRecords {
  readonly entryRepair: EntryRepair
  readonly entryAudit: EntryAudit
  readonly messages: MessageLookup
  readonly #batches: BatchCache
  readonly #parts: Parts

  constructor(parts: Parts) {
    this.#parts = parts
    this.#batches = new BatchCache(parts.clock)
    this.messages = new MessageLookup(parts, this.#batches)
    this.entryRepair = new EntryRepair(parts)
    this.entryAudit = new EntryAudit({ ...parts, recordOf: this.#readStoredRecord.bind(this) })
  }

  /** Reads the message at a queue offset synchronously; undefined if it is damaged or gone. */
  recordOf(queue: ConsumeQueue, queueOffset: number): Buffer | undefined {
    const stored =
      queueOffset < queue.sealedEnd
        ? this.#parts.sealed.recordOf(queue, queueOffset)
        : this.#readStoredRecord(queue, queueOffset)
    return stored && this.messages.messageIn(stored, queueOffset)
  }

  #readStoredRecord(queue: ConsumeQueue, queueOffset: number): Buffer | undefined {
    const { lookup } = this.#parts
    const record = lookup.recordOf(queue, queueOffset)
    if (record || this.entryRepair.isRecordLost(queue, queueOffset)) return record
    this.entryRepair.repairSync(queue, queueOffset)
    return lookup.recordOf(queue, queueOffset)
  }

  /** @param isChecking whether the reader skips damaged records */
  reader(limits: ReadLimits, isChecking: boolean): MessageReader {
    const { confirmedEnd, damaged, reader } = this.#parts
    return new MessageReader({
      ...this.#parts,
      log: reader,
      entryRepair: this.entryRepair,
      entryAudit: this.entryAudit,
      damaged: isChecking ? damaged : undefined,
      batches: this.#batches,
      limits,
      logEnd: confirmedEnd,
    })
  }
}

/** Returns read limits that restrict only the number of messages, not their size. */
export function countLimits(countMax: number): ReadLimits {
  return {
    hotCountMax: countMax,
    hotBytesMax: Number.MAX_SAFE_INTEGER,
    coldCountMax: countMax,
    coldBytesMax: Number.MAX_SAFE_INTEGER,
    hotDistanceBytes: 0,
  }
}
