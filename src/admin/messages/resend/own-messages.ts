import { ClientError } from '../../../client/client-error.ts'
import type { MessageExt } from '../../../protocol/message/message-codec.ts'
import { ownerIn } from '../../../protocol/model/retry-owner.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import type { QueueLocation } from '../../cluster/failover.ts'
import { QueueReader } from '../../groups/queue-reader.ts'

/**
 * Keeps the messages that a group would really get. A retry topic can also hold other groups' retries and dropped ones.
 * Only the broker can tell them apart, so this pulls as the group.
 * @throws ClientError
 */
export async function filterGroupMessages(
  cluster: Cluster,
  group: string,
  { address, queue }: QueueLocation,
  messages: readonly MessageExt[],
): Promise<readonly MessageExt[]> {
  const [first, last] = [messages[0], messages.at(-1)]
  if (!first || !last || !ownerIn(queue.topic, group)) return messages
  const reader = new QueueReader(cluster, address, { queue, group, offset: first.queueOffset })
  const own = new Set<number>()
  while (reader.offset <= last.queueOffset) {
    const from = reader.offset
    for (const { queueOffset } of await reader.next(last.queueOffset + 1 - from)) own.add(queueOffset)
    if (reader.offset === from)
      throw new ClientError(
        'refused',
        `Group ${group} cannot pull offset ${from} in queue ${queue.queueId} of ${queue.topic}. Its offset may have been reset. Run this command again.`,
      )
  }
  return messages.filter(({ queueOffset }) => own.has(queueOffset))
}
