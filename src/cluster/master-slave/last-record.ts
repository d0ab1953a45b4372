import { messagesOf } from '../../protocol/batch/batch-messages.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import { RecordScan } from '../../protocol/message/record-scan.ts'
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
  /** The record that begins at this offset there; undefined if no whole one does. */
  const recordAt = async (at: number): Promise<Buffer | undefined> => {
    const { body, code } = await requests.invoke(address, RequestCode.VIEW_MESSAGE_BY_ID, {
      offset: String(at),
    })
    return code === ResponseCode.SUCCESS ? body : undefined
  }
  const last = lastWhole(log.files, logEnd - 1, logEnd)
  if (last && !isAnswerFor(await recordAt(last.at), readLog(log, last.at, last.bytes))) return false
  const restAt = last ? last.at + last.bytes : log.files.startOf(logEnd - 1)
  const rest = restAt < logEnd ? await recordAt(restAt) : undefined
  if (rest === undefined) return true
  const ownBytes = wholeBytesAt(log.files, restAt)
  return ownBytes > 0
    ? isAnswerFor(rest, readLog(log, restAt, ownBytes))
    : rest.equals(readLog(log, restAt, rest.length))
}

/** For a batch, TernMQ answers with its first message, which has the batch's position, store host and store time. */
function isAnswerFor(answer: Buffer | undefined, stored: Buffer): boolean {
  if (!answer) return false
  if (answer.equals(stored)) return true
  const record = new RecordScan()
  record.readChecked(stored, 0)
  const [first] = messagesOf(record)
  return first?.equals(answer) === true
}
