import { ClientError } from '../../../client/client-error.ts'
import type { MessageExt } from '../../../protocol/message/message-codec.ts'
import { PropertyName } from '../../../protocol/message/message-properties.ts'
import { possibleOwnersOf } from '../../../protocol/model/retry-owner.ts'

interface Pair {
  readonly group: string
  readonly topic: string
}

/**
 * Returns the group and topic of a stored retry of a pop, and undefined for other messages.
 * @throws ClientError notSupported if a retry of an older release can belong to several groups
 */
export async function popOwnerOf(
  { properties, topic: name }: Pick<MessageExt, 'properties' | 'topic'>,
  exists: (topic: string) => Promise<boolean>,
): Promise<Pair | undefined> {
  const pairs = possibleOwnersOf(name).flatMap(({ group, topic }) => (topic ? [{ group, topic }] : []))
  const named = properties.get(PropertyName.TERN_RETRY_GROUP)
  if (named !== undefined) return pairs.find(({ group }) => group === named)
  const isOfPop =
    properties.has(PropertyName.FIRST_POP_TIME) && properties.get(PropertyName.REAL_TOPIC) !== name
  if (!isOfPop || pairs.length === 0) return undefined
  const found: Pair[] = []
  for (const pair of pairs) if (await exists(pair.topic)) found.push(pair)
  if (found.length <= 1) return found[0]
  const groups = found.map(({ group }) => group).join(' or ')
  throw new ClientError('notSupported', `the retry does not name its group, which may be ${groups}`)
}
