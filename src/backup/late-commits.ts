import { PRODUCER_TRANSACTION_TOPIC } from '../protocol/model/names.ts'
import { isSharedCommit } from '../protocol/model/shared-commits.ts'
import { LogWalk } from '../store/commit-log/log-walk.ts'
import { CHUNK_BYTES, type Job } from './job.ts'
import type { LiveLog } from './live-log.ts'

/**
 * Whether a log has a step of a Kafka commit across groups after its cut.
 * @returns undefined if that part of the log is deleted or damaged
 * @throws StoreMoved
 */
export async function hasLateCommit(log: LiveLog, cutAt: number, job: Job): Promise<boolean | undefined> {
  const lastAt = log.findLastRecord()
  const end = log.lastRecordFrom(lastAt)?.end ?? lastAt
  const walk = new LogWalk(log, cutAt, undefined, CHUNK_BYTES)
  const { record } = walk
  job.begin('comparing cuts', Math.max(end - cutAt, 0))
  for (let countedEnd = cutAt; walk.end < end && walk.next(); ) {
    if (
      record.topic === PRODUCER_TRANSACTION_TOPIC &&
      isSharedCommit(record.buffer.subarray(record.bodyAt, record.bodyEnd))
    )
      return true
    if (walk.end - countedEnd < CHUNK_BYTES) continue
    await job.advance(walk.end - countedEnd)
    countedEnd = walk.end
  }
  return walk.end === end ? false : undefined
}
