import { MqError } from '../../../base/errors.ts'
import { waitUntil } from '../../../base/wait-until.ts'
import type { MessageStore } from '../../../store/message-store.ts'

/** How long a blocked read waits. It is below the 3 s that clients wait for a response. */
const WAIT_MS_MAX = 2000

/**
 * Waits while replication blocks reads (`ReplicationPolicy.holdsReads`).
 * @throws MqError busy, so that the consumer tries again
 */
export async function whenReadable(store: MessageStore): Promise<void> {
  await waitUntil(store.clock, () => !store.copyRule?.holdsReads || !store.isOpen, WAIT_MS_MAX)
  if (store.damage.sorted.isIncomplete)
    throw new MqError('busy', 'consumers wait until this broker has copied the older messages of its group')
  if (store.copyRule?.holdsReads)
    throw new MqError(
      'busy',
      'consumers wait until the slaves have the log of this master (strictReplication). Start them, or run: ternmq broker set-replicas',
    )
}
