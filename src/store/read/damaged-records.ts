import type { Logger } from '../../base/host.ts'
import { int32At, int64At } from '../../protocol/bytes/big-endian.ts'
import { RecordCheck } from '../../protocol/message/record-check.ts'
import { RecordScan } from '../../protocol/message/record-scan.ts'
import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import { lacksSector } from '../commit-log/lacks-sector.ts'
import { ANY_TAG, CQ_ENTRY_BYTES, endOf, type QueueEntry } from '../consume-queue/queue-entry.ts'
import { RangeSet } from '../files/range-set.ts'

/** Place of a record, according to its queue entry. */
export type RecordPlace = Omit<QueueEntry, 'tagsCode'> & Partial<QueueEntry>

/** A record that was changed or lost on disk. */
export interface DamagedRecord extends TopicQueue, RecordPlace {
  readonly reason: string
}

/** Maximum number of damaged records that are remembered. Further ones are neither counted nor logged. */
const REMEMBERED_RECORDS_MAX = 100_000

/** Maximum number of log lines about single records: more of them add nothing when a disk has lost very many. */
const LOG_LINES_MAX = 1000

/**
 * Checks records read from the log's files, where a disk may have changed them. Readers skip
 * damaged records. Each is counted and logged once, however many readers meet it.
 */
export class DamagedRecords {
  /** Number of messages in the damaged records that readers have met since the start. */
  count = 0
  /** Why the last checked record was found to be damaged. */
  reason = ''
  /** The damaged record that was reported last. */
  newest: DamagedRecord | undefined
  /** Log ranges already known to be damaged. Records in them are skipped without logging a warning. */
  settled: readonly { readonly from: number; readonly end: number }[] = []
  readonly #log: Logger
  readonly #scan = new RecordScan()
  /** Queue offsets of the reported records, per queue. Not by log offset: several entries can point to one record. */
  readonly #reportedOffsets = new Map<string, RangeSet>()
  #reportedCount = 0
  #lineCount = 0
  readonly #check = new RecordCheck()
  #topic = ''

  constructor(log: Logger) {
    this.#log = log
  }

  /** Whether a record was reported as damaged. Always true once the limit of remembered records is reached. */
  isKnown({ topic, queueId }: TopicQueue, queueOffset: number): boolean {
    if (this.#reportedCount === REMEMBERED_RECORDS_MAX) return true
    return this.#reportedOffsets.get(`${queueId}/${topic}`)?.overlaps(queueOffset, queueOffset + 1) === true
  }

  /**
   * Whether `buffer` has the valid record of this queue entry at `at`. Sets `reason` if not.
   * @param isVerified whether the bytes have matched the log's checksums, so that the body CRC can be skipped
   */
  isValidRecord(
    queue: TopicQueue,
    place: RecordPlace,
    buffer: Buffer,
    at: number,
    isVerified = false,
  ): boolean {
    this.#check.skipsBodies = isVerified
    const { bytes, physicalOffset, queueOffset } = place
    this.#setTopic(queue.topic)
    if (this.#check.isWhole(buffer, at, bytes, physicalOffset, queue.queueId, queueOffset))
      return this.#hasCount(this.#check.batchCount, place)
    // Records that the quick check does not recognise are checked in full.
    const scan = this.#scan
    const kind = scan.read(buffer, at, at + bytes, physicalOffset)
    if (kind === 'message') {
      const isOfQueue = scan.queueId === queue.queueId && scan.queueOffset === queueOffset
      if (isOfQueue && scan.bytes === bytes && scan.topic === queue.topic) {
        // Log files begin at multiples of the sector size, so the log offset can serve as the file position.
        if (!lacksSector(scan, physicalOffset)) return this.#hasCount(batchCountOf(scan), place)
        this.reason = 'a part of it is lost'
      } else this.reason = `it claims to be offset ${scan.queueOffset} of ${scan.topic}/${scan.queueId}`
    } else this.reason = kind === 'empty' || kind === 'blank' ? 'there is no record' : scan.reason
    return false
  }

  /**
   * Whether `range` has the valid consecutive records of the queue's entries from `entries.at` on.
   * @param entries entries of the queue, the first that of `queueOffset`
   */
  areRecordsValid(
    queue: TopicQueue,
    queueOffset: number,
    entries: { readonly buffer: Buffer; readonly at: number; readonly count: number },
    range: { readonly buffer: Buffer; readonly at: number },
    isVerified: boolean,
  ): boolean {
    this.#check.skipsBodies = isVerified
    this.#setTopic(queue.topic)
    const { queueId } = queue
    const { buffer } = range
    let { at } = range
    let physicalOffset = int64At(entries.buffer, entries.at)
    for (let index = 0; index < entries.count; index++) {
      const bytes = int32At(entries.buffer, entries.at + index * CQ_ENTRY_BYTES + 8)
      if (!this.#check.isWhole(buffer, at, bytes, physicalOffset, queueId, queueOffset + index)) return false
      if (this.#check.batchCount > 0) return false
      at += bytes
      physicalOffset += bytes
    }
    return true
  }

  /** Counts and logs a damaged record that is skipped. */
  reportSkipped(record: DamagedRecord): void {
    const { topic, queueId, queueOffset, physicalOffset } = record
    if (this.isKnown(record, queueOffset)) return
    const known = this.#reportedOffsets.get(`${queueId}/${topic}`) ?? new RangeSet()
    const added = new RangeSet(known.outside({ from: queueOffset, end: endOf(record) }))
    known.add({ from: queueOffset, end: endOf(record) })
    this.#reportedOffsets.set(`${queueId}/${topic}`, known)
    this.#reportedCount++
    if (this.settled.some(({ from, end }) => physicalOffset >= from && physicalOffset < end)) return
    this.count += added.size
    this.newest = record
    if (++this.#lineCount <= LOG_LINES_MAX)
      this.#log.error(
        record,
        'skipped a message that is damaged on disk; check the whole store with ternmq store check',
      )
  }

  /** Whether a record has as many messages as its entry says. @param batchCount 0 if the record is no batch */
  #hasCount(batchCount: number, { count, tagsCode }: RecordPlace): boolean {
    if (tagsCode === ANY_TAG ? batchCount === count : batchCount === 0 && count === 1) return true
    this.reason = `it claims to have ${batchCount || 1} messages instead of ${count}`
    return false
  }

  #setTopic(topic: string): void {
    if (topic === this.#topic) return
    this.#topic = topic
    this.#check.setTopic(Buffer.from(topic))
  }
}

function batchCountOf({ count, isBatch }: RecordScan): number {
  return isBatch ? count : 0
}
