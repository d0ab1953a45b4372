import { messageOf } from '../../base/errors.ts'
import type { Logger } from '../../base/host.ts'
import { PropertyScan } from '../../protocol/message/property-scan.ts'
import { RecordScan } from '../../protocol/message/record-scan.ts'
import { SystemTopic } from '../../protocol/model/names.ts'
import { AwaitsRepair } from '../commit-log/log-damage.ts'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import type { ConsumeQueueTable } from '../consume-queue/consume-queue-table.ts'
import { delaySecondsOf } from '../consume-queue/delay-levels.ts'
import { entryFor, type QueueEntry } from '../consume-queue/queue-entry.ts'
import type { TagsCode } from '../consume-queue/tags-code.ts'

/** Maximum number of log lines about single entries. */
const LOG_LINES_MAX = 100

interface Parts {
  readonly logger: Logger
  readonly queues: ConsumeQueueTable
  readonly tagsCode: TagsCode
  /** Reads the stored record at a queue offset synchronously; undefined if it is damaged or gone. */
  readonly recordOf: (queue: ConsumeQueue, queueOffset: number) => Buffer | undefined
}

/** Compares the tags code of queue entries with their records. `EntryRepair` handles the other fields. */
export class EntryAudit {
  /** Number of tags codes that were written again since the start. */
  repairedCount = 0
  readonly #parts: Parts
  readonly #record = new RecordScan()
  readonly #properties = new PropertyScan()

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Like `ConsumeQueue.entrySync`, but an entry from a file is compared with its record, and repaired. */
  entry(queue: ConsumeQueue, queueOffset: number): QueueEntry | undefined {
    if (queueOffset < queue.logStart) return this.#sealedEntry(queue, queueOffset)
    const found = queue.logEntry(queueOffset)
    if (!found || queueOffset >= queue.trustedFrom) return found
    const record = this.#recordOf(queue, queueOffset)
    if (!record) return found
    const tagsCode = this.tagsCodeOf(queue, (queue.logEntry(queueOffset) ?? found).tagsCode, record, 0)
    return entryFor(this.#record, tagsCode)
  }

  /**
   * Computes the correct tags code of the valid record at `at`, and repairs its entry if that differs.
   * @param found the tags code in the entry
   */
  tagsCodeOf(queue: ConsumeQueue, found: number, buffer: Buffer, at: number): number {
    const record = this.#record
    record.readChecked(buffer, at)
    const { storeTimestampMs } = record
    // Accept any plausible due time, because the delay levels may have changed since the entry was written.
    if (queue.topic === SystemTopic.SCHEDULE && delaySecondsOf(found, storeTimestampMs) !== undefined)
      return found
    this.#properties.read(buffer, record.propertiesAt, record.propertiesEnd)
    const tagsCode = this.#parts.tagsCode.ofRecord(queue.topic, this.#properties, record)
    if (tagsCode !== found) this.#repair(queue, entryFor(record, tagsCode))
    return tagsCode
  }

  /** The entry of a record in a segment. If the record is lost or awaits repair, an estimate is returned instead. */
  #sealedEntry(queue: ConsumeQueue, queueOffset: number): QueueEntry | undefined {
    if (queueOffset < queue.localStart) return undefined
    try {
      const entry = queue.entrySync(queueOffset)
      if (entry) return entry
    } catch (error) {
      if (!(error instanceof AwaitsRepair)) throw error
    }
    const rough = queue.roughEntry(queueOffset) ?? queue.logEntry(queue.sealedEnd)
    return rough && { ...rough, queueOffset, count: 1 }
  }

  #recordOf(queue: ConsumeQueue, queueOffset: number): Buffer | undefined {
    try {
      return this.#parts.recordOf(queue, queueOffset)
    } catch (error) {
      if (error instanceof AwaitsRepair) return undefined
      throw error
    }
  }

  #repair(queue: ConsumeQueue, entry: QueueEntry): void {
    const { logger, queues } = this.#parts
    const place = { topic: queue.topic, queueId: queue.queueId, queueOffset: entry.queueOffset }
    try {
      queues.writes.repair(queue, entry)
      if (++this.repairedCount <= LOG_LINES_MAX)
        logger.warn(place, 'repaired the tag hash or due time of a queue entry')
    } catch (error) {
      logger.warn(
        { ...place, error: messageOf(error) },
        'could not repair a queue entry; using its record instead',
      )
    }
  }
}
