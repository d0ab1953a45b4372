import { messagesOf } from '../../protocol/batch/batch-messages.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import { RecordScan } from '../../protocol/message/record-scan.ts'
import { recordStampOf } from '../../protocol/message/record-stamp.ts'
import { readLog } from '../../replication/stream/record-mark.ts'
import type { CommitLog } from '../../store/commit-log/commit-log.ts'
import { lastValidRecord, validRecordSizeAt } from '../../store/commit-log/whole-records.ts'
import type { GroupRequests } from '../registration/group-requests.ts'

/** The log of another broker of the group. */
export interface OtherLog {
  /** The other broker's `host:port`. */
  readonly address: string
  readonly logEnd: number
}

/**
 * Whether another broker's log, even RocketMQ's, ends with the same record as this log has there. If it ends within a
 * local record, it has part of that record, or a shorter one from another master.
 * @throws MqError connectionLost, timeout; the disk's error
 */
export async function endsAlike(
  requests: Pick<GroupRequests, 'invoke'>,
  log: CommitLog,
  { address, logEnd }: OtherLog,
): Promise<boolean> {
  const last = lastValidRecord(log.files, logEnd - 1, logEnd)
  if (
    last &&
    !matchesStoredRecord(await remoteRecordAt(requests, address, last.at), readLog(log, last.at, last.bytes))
  )
    return false
  const restAt = last ? last.at + last.bytes : log.files.startOf(logEnd - 1)
  const rest = restAt < logEnd ? await remoteRecordAt(requests, address, restAt) : undefined
  if (rest === undefined) return true
  const ownBytes = validRecordSizeAt(log.files, restAt)
  return ownBytes > 0
    ? matchesStoredRecord(rest, readLog(log, restAt, ownBytes))
    : typeof rest !== 'string' && rest.equals(readLog(log, restAt, rest.length))
}

/** Another broker's record at an offset, or its stamp if queries hide the record. Undefined if none begins there. */
type RemoteRecord = Buffer | string | undefined

/** Requests another broker's record at a log offset. @throws MqError connectionLost, timeout */
export async function remoteRecordAt(
  requests: Pick<GroupRequests, 'invoke'>,
  address: string,
  at: number,
): Promise<RemoteRecord> {
  const response = await requests.invoke(address, RequestCode.VIEW_MESSAGE_BY_ID, { offset: String(at) })
  return response.code === ResponseCode.SUCCESS ? response.body : response.extFields.stamp
}

/**
 * Whether a remote record matches a stored one. For a batch, TernMQ returns the first message, which has the batch's
 * position, store host and store time.
 */
export function matchesStoredRecord(answer: RemoteRecord, stored: Buffer): boolean {
  if (!answer) return false
  if (typeof answer !== 'string' && answer.equals(stored)) return true
  const record = new RecordScan()
  record.readChecked(stored, 0)
  const [first] = messagesOf(record)
  if (!first) return false
  return typeof answer === 'string' ? answer === recordStampOf(first) : answer.equals(first)
}
