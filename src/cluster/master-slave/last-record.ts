import { messagesOf } from '../../protocol/batch/batch-messages.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import { RecordScan } from '../../protocol/message/record-scan.ts'
import { recordStampOf } from '../../protocol/message/record-stamp.ts'
import { readLog } from '../../replication/stream/record-mark.ts'
import type { CommitLog } from '../../store/commit-log/commit-log.ts'
import { lastWhole, wholeBytesAt } from '../../store/commit-log/whole-records.ts'
import type { GroupRequests } from '../registration/group-requests.ts'

/** The log of another broker of the group. */
export interface OtherLog {
  /** `host:port` */
  readonly address: string
  readonly logEnd: number
}

/**
 * Whether the log of another broker, also of RocketMQ, ends like this one at that offset. It can end
 * within a message of this log: then it has a part of that, or a shorter one of another master.
 * @throws MqError connectionLost, timeout; the disk's error
 */
export async function endsAlike(
  requests: Pick<GroupRequests, 'invoke'>,
  log: CommitLog,
  { address, logEnd }: OtherLog,
): Promise<boolean> {
  const last = lastWhole(log.files, logEnd - 1, logEnd)
  if (last && !isAnswerFor(await answerAt(requests, address, last.at), readLog(log, last.at, last.bytes)))
    return false
  const restAt = last ? last.at + last.bytes : log.files.startOf(logEnd - 1)
  const rest = restAt < logEnd ? await answerAt(requests, address, restAt) : undefined
  if (rest === undefined) return true
  const ownBytes = wholeBytesAt(log.files, restAt)
  return ownBytes > 0
    ? isAnswerFor(rest, readLog(log, restAt, ownBytes))
    : typeof rest !== 'string' && rest.equals(readLog(log, restAt, rest.length))
}

/** The record that begins at an offset, or its stamp if queries hide it. Undefined if no whole one begins there. */
type Answer = Buffer | string | undefined

/** @throws MqError connectionLost, timeout */
export async function answerAt(
  requests: Pick<GroupRequests, 'invoke'>,
  address: string,
  at: number,
): Promise<Answer> {
  const response = await requests.invoke(address, RequestCode.VIEW_MESSAGE_BY_ID, { offset: String(at) })
  return response.code === ResponseCode.SUCCESS ? response.body : response.extFields.stamp
}

/** For a batch, TernMQ answers with its first message, which has the batch's position, store host and store time. */
export function isAnswerFor(answer: Answer, stored: Buffer): boolean {
  if (!answer) return false
  if (typeof answer !== 'string' && answer.equals(stored)) return true
  const record = new RecordScan()
  record.readChecked(stored, 0)
  const [first] = messagesOf(record)
  if (!first) return false
  return typeof answer === 'string' ? answer === recordStampOf(first) : answer.equals(first)
}
