import { messageOf } from '../../base/errors.ts'
import type { Logger } from '../../base/host.ts'
import { commitOf } from '../../broker/topics/offsets/own-commits.ts'
import { decodeConsumerOffsets, decodeLocalReads } from '../../protocol/body/consumer-offsets-body.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import type { OwnCommit } from '../../protocol/model/own-commit.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { endsAlike, type OtherLog } from '../master-slave/last-record.ts'
import type { GroupRequests } from '../registration/group-requests.ts'

interface Parts {
  readonly requests: Pick<GroupRequests, 'invoke'>
  readonly store: MessageStore
  readonly log: Logger
}

/**
 * Offsets that consumers have committed at slaves while there was no master. A broker needs them before
 * it serves clients as the master. Soon after that, a RocketMQ slave replaces them with its table.
 * Slaves that do not respond, or have other messages than this broker, are left out.
 */
export async function commitsAtSlaves(parts: Parts, slaves: readonly OtherLog[]): Promise<OwnCommit[]> {
  const { log, storedEnd } = parts.store
  const comparable = slaves.filter(({ logEnd }) => logEnd > log.minOffset && logEnd <= storedEnd)
  return (await Promise.all(comparable.map((slave) => commitsAt(parts, slave)))).flat()
}

async function commitsAt({ log, requests, store }: Parts, slave: OtherLog): Promise<OwnCommit[]> {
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
 * The offsets up to which groups have read at the slave. The others are a copy of the master's table,
 * which can be a minute old: they would undo a reset.
 */
function commitsOfReaders(body: Buffer): OwnCommit[] {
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
