import { messageOf } from '../../base/errors.ts'
import type { Logger } from '../../base/host.ts'
import { JsonFields } from '../../protocol/json/json-fields.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { ReplicaCalls } from '../calls/replica-calls.ts'

const EXPIRED_ENDS_CALL = 'expiredEnds'

/** Registers the handler that gives other replicas the end offsets of queues whose messages have all expired. */
export function serveExpiredEnds(calls: Pick<ReplicaCalls, 'serve'>, store: MessageStore): void {
  calls.serve(EXPIRED_ENDS_CALL, (request) => {
    const fields = JsonFields.ofBody(request, 'request for the ends of queues')
    return store.expiredQueues.page({ logStart: fields.integer('logStart'), after: fields.text('after') })
  })
}

/** Restores end offsets of expired queues from a replica. Returns false if the logs are too far apart. */
export function callForExpiredEnds(
  calls: Pick<ReplicaCalls, 'call'>,
  peer: string,
  store: MessageStore,
): Promise<boolean> {
  return store.expiredQueues.completeFrom((page) =>
    calls.call(peer, EXPIRED_ENDS_CALL, Buffer.from(JSON.stringify(page))),
  )
}

/** Fetches the end offsets of expired queues from a new slave, if this master had to rebuild its queues. */
export async function fetchLostQueueEnds(
  {
    calls,
    logger,
    store,
  }: { readonly calls: ReplicaCalls; readonly logger: Logger; readonly store: MessageStore },
  slave: string,
): Promise<void> {
  if (!store.recovery?.wereQueuesRebuilt || store.log.minOffset === 0 || !calls.peers().includes(slave))
    return
  try {
    await callForExpiredEnds(calls, slave, store)
  } catch (error) {
    logger.warn({ slave, error: messageOf(error) }, 'a slave did not tell the ends of its queues')
  }
}
