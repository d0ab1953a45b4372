import { messageOf } from '../../base/errors.ts'
import type { Logger } from '../../base/host.ts'
import { commitOf } from '../../broker/topics/offsets/slave-commits.ts'
import { decodeConsumerOffsets, decodeLocalReads } from '../../protocol/body/consumer-offsets-body.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import type { SlaveCommit } from '../../protocol/model/slave-commit.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { endsAlike, type OtherLog } from '../master-slave/last-record.ts'
import type { GroupRequests } from '../registration/group-requests.ts'

interface SlaveCommitsParts {
  readonly requests: Pick<GroupRequests, 'invoke'>
  readonly store: MessageStore
  readonly log: Logger
}

/**
 * Fetches the offsets that consumers committed at slaves while there was no master. A new master needs them before it
 * serves, as a RocketMQ slave soon overwrites them. Skips slaves that do not respond or whose log differs.
 */
export async function commitsAtSlaves(
  parts: SlaveCommitsParts,
  slaves: readonly OtherLog[],
): Promise<SlaveCommit[]> {
  const { log, storedEnd } = parts.store
  const comparable = slaves.filter(({ logEnd }) => logEnd > log.minOffset && logEnd <= storedEnd)
  return (await Promise.all(comparable.map((slave) => commitsAt(parts, slave)))).flat()
}

async function commitsAt(
  { log, requests, store }: SlaveCommitsParts,
  slave: OtherLog,
): Promise<SlaveCommit[]> {
  try {
    const { body, code } = await requests.invoke(slave.address, RequestCode.GET_ALL_CONSUMER_OFFSET)
    const commits = code === ResponseCode.SUCCESS ? commitsOfReaders(body) : []
    return commits.length > 0 && (await endsAlike(requests, store.log, slave)) ? commits : []
  } catch (error) {
    log.warn({ slave: slave.address, error: messageOf(error) }, 'a slave did not tell its offsets')
    return []
  }
}

/**
 * Returns only the offsets of groups that read at the slave. The rest is a copy of the master's table, up to a minute
 * old, and would undo a reset.
 */
function commitsOfReaders(body: Buffer): SlaveCommit[] {
  const { offsetTable } = decodeConsumerOffsets(body)
  const { pulls, resetCounts } = decodeLocalReads(body)
  return [...pulls].flatMap(([key, pulled]) => {
    const resetCount = resetCounts.get(key)
    return [...(offsetTable.get(key) ?? [])]
      .filter(([queueId, offset]) => offset <= (pulled.get(queueId) ?? -1))
      .map(([queueId, offset]) => ({
        ...commitOf(`${key} ${queueId} ${offset}`),
        ...(resetCount !== undefined && { resetCount }),
      }))
  })
}
