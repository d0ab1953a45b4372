import { jsonLine } from '../../base/saved-state.ts'
import { JsonFields } from '../../protocol/json/json-fields.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { bytesBelow } from '../../store/retention/reclaim-plan.ts'
import type { ReplicaCalls } from '../calls/replica-calls.ts'

const FREE_SPACE_CALL = 'diskRoom'

/** Answers the calls of `freeSpaceOfPeers` with this store's free disk space. */
export function serveFreeSpace(calls: Pick<ReplicaCalls, 'serve'>, store: MessageStore): void {
  calls.serve(FREE_SPACE_CALL, () => {
    const bytes = bytesBelow(store.diskSpace(), store.settings.retention.warningRatio)
    return jsonLine({ bytes: Math.max(Math.floor(bytes), 0) })
  })
}

/**
 * Returns each connected replica's free disk bytes up to its limit diskSpaceWarningLevelRatio.
 * @throws MqError refused, connectionLost, timeout
 */
export async function freeSpaceOfPeers(
  calls: Pick<ReplicaCalls, 'call' | 'peers'>,
): Promise<Map<string, number>> {
  const rooms = new Map<string, number>()
  for (const peer of calls.peers()) {
    const response = await calls.call(peer, FREE_SPACE_CALL, Buffer.alloc(0))
    rooms.set(peer, JsonFields.ofBody(response, 'free space of a replica').integer('bytes'))
  }
  return rooms
}
