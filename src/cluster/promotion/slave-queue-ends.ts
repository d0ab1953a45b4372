import { MqError, messageOf } from '../../base/errors.ts'
import type { Logger } from '../../base/host.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { endsAlike, type OtherLog } from '../master-slave/last-record.ts'
import type { GroupRequests } from '../registration/group-requests.ts'

interface SlaveQueueEndsParts {
  readonly requests: Pick<GroupRequests, 'invoke'>
  readonly store: MessageStore
  readonly log: Logger
}

/**
 * Fetches from the slaves the end offsets of queues whose messages have expired, before this broker serves as the
 * master. Uses requests, as slaves connect only later. RocketMQ and earlier releases do not support them.
 */
export async function takeQueueEnds(
  { log, requests, store }: SlaveQueueEndsParts,
  slaves: readonly OtherLog[],
): Promise<void> {
  if (store.log.minOffset === 0) return
  for (const slave of slaves.filter(
    ({ logEnd }) => logEnd > store.log.minOffset && logEnd <= store.storedEnd,
  )) {
    try {
      if (!(await endsAlike(requests, store.log, slave))) continue
      await store.expiredQueues.completeFrom(async ({ after, logStart }) => {
        const fields = { after, logStart: String(logStart) }
        const { body, code, remark } = await requests.invoke(
          slave.address,
          RequestCode.TERN_GET_EXPIRED_ENDS,
          fields,
        )
        if (code !== ResponseCode.SUCCESS) throw new MqError('refused', remark ?? `code ${code}`)
        return body
      })
    } catch (error) {
      const level = store.recovery?.wereQueuesRebuilt ? 'warn' : 'debug'
      log[level](
        { slave: slave.address, error: messageOf(error) },
        'a slave did not tell the ends of its queues',
      )
    }
  }
}
