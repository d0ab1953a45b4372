import type { RecordScan } from '../protocol/message/record-scan.ts'
import { PRODUCER_TRANSACTION_TOPIC } from '../protocol/model/names.ts'
import { isSharedCommit } from '../protocol/model/shared-commits.ts'
import { LogWalk } from '../store/commit-log/log-walk.ts'
import { CHUNK_BYTES, type Job } from './job.ts'
import type { LiveLog } from './live-log.ts'
import type { LogMark } from './manifest.ts'

/** The read size is small, so that one pass over all logs is faster than one step of a Kafka transaction commit. */
const PASS_READ_BYTES = 4096
const LOG_PASSES_MAX = 10_000

/**
 * Whether, after the offset `cutAt`, the log has a record of a Kafka commit that spans broker groups.
 * @returns undefined if that part of the log is deleted or damaged
 * @throws StoreChangedError
 */
export async function hasLateCommit(log: LiveLog, cutAt: number, job: Job): Promise<boolean | undefined> {
  const lastAt = log.findLastRecord()
  const end = log.lastRecordFrom(lastAt)?.end ?? lastAt
  const walk = new LogWalk(log, cutAt, undefined, CHUNK_BYTES)
  const { record } = walk
  job.begin('comparing cuts', Math.max(end - cutAt, 0))
  for (let countedEnd = cutAt; walk.end < end && walk.next(); ) {
    if (isCrossGroupCommitRecord(record)) return true
    if (walk.end - countedEnd < CHUNK_BYTES) continue
    await job.advance(walk.end - countedEnd)
    countedEnd = walk.end
  }
  return walk.end === end ? false : undefined
}

/**
 * Reads the ends of all logs until one pass finds no new record of a cross-group Kafka commit. Each log then has the
 * commit records that it had when that pass began, as if all groups had been killed together.
 * @returns the last record of each log; undefined if every pass found such a record
 * @throws StoreChangedError
 */
export function commonEndsOf(logs: readonly LiveLog[]): (LogMark | undefined)[] | undefined {
  const tails = logs.map((log) => new LogTail(log))
  for (let pass = 0; pass < LOG_PASSES_MAX; pass++)
    if (!tails.map((tail) => tail.follow()).includes(true)) return tails.map(({ lastRecord }) => lastRecord)
  return undefined
}

class LogTail {
  readonly #log: LiveLog
  #lastRecordOffset: number
  #endOffset: number

  constructor(log: LiveLog) {
    this.#log = log
    this.#lastRecordOffset = log.findLastRecord()
    this.#endOffset = this.#lastRecordOffset
  }

  get lastRecord(): LogMark | undefined {
    return this.#endOffset > this.#lastRecordOffset
      ? this.#log.markOf(this.#lastRecordOffset, this.#endOffset)
      : undefined
  }

  /** Reads the log's new records. Returns whether one belongs to a Kafka commit that spans broker groups. */
  follow(): boolean {
    const walk = new LogWalk(this.#log, this.#endOffset, undefined, PASS_READ_BYTES)
    let hasStep = false
    while (walk.next()) {
      hasStep ||= isCrossGroupCommitRecord(walk.record)
      this.#lastRecordOffset = walk.record.physicalOffset
      this.#endOffset = walk.end
    }
    return hasStep
  }
}

function isCrossGroupCommitRecord({ bodyAt, bodyEnd, buffer, topic }: RecordScan): boolean {
  return topic === PRODUCER_TRANSACTION_TOPIC && isSharedCommit(buffer.subarray(bodyAt, bodyEnd))
}
