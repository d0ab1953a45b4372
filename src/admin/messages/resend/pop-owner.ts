import { ClientError } from '../../../client/client-error.ts'
import type { MessageExt } from '../../../protocol/message/message-codec.ts'
import { PropertyName } from '../../../protocol/message/message-properties.ts'
import { possibleOwnersOf } from '../../../protocol/model/retry-owner.ts'

interface GroupAndTopic {
  readonly group: string
  readonly topic: string
}

/**
 * Returns the group and topic that a stored pop retry belongs to, and undefined for other messages.
 * @throws ClientError notSupported if a retry from an older release can belong to several groups
 */
export async function popOwnerOf(
  { properties, topic: name }: Pick<MessageExt, 'properties' | 'topic'>,
  exists: (topic: string) => Promise<boolean>,
): Promise<GroupAndTopic | undefined> {
  const pairs = possibleOwnersOf(name).flatMap(({ group, topic }) => (topic ? [{ group, topic }] : []))
  const named = properties.get(PropertyName.TERN_RETRY_GROUP)
  if (named !== undefined) return pairs.find(({ group }) => group === named)
  const isOfPop =
    properties.has(PropertyName.FIRST_POP_TIME) && properties.get(PropertyName.REAL_TOPIC) !== name
  if (!isOfPop || pairs.length === 0) return undefined
  const found: GroupAndTopic[] = []
  for (const pair of pairs) if (await exists(pair.topic)) found.push(pair)
  if (found.length <= 1) return found[0]
  const groups = found.map(({ group }) => group).join(' or ')
  throw new ClientError('notSupported', `the retry does not name its group, which may be ${groups}`)
}
