import { ClientError } from '../../client/client-error.ts'
import { checkTopic } from '../../protocol/model/names.ts'
import type { VerbContext } from '../verb.ts'
import { type BrokerAddress, type Cluster, isForbidden } from './cluster.ts'
import { isOutage } from './failover.ts'
import { mapTogether } from './many-requests.ts'
import { groupsOfTopic } from './topic-groups.ts'

interface Target {
  readonly group: string
  readonly topic: string
  readonly into: string
  /** False for the default name. */
  readonly isChosen: boolean
}

/**
 * Checks the target of a rescue. If two groups of a topic share one, each also gets the messages that only the
 * other had left. That is refused, or only a warning if the user has chosen the target.
 * @throws MqError invalidParameter
 */
export async function checkTarget(
  { cluster, warn }: VerbContext,
  { group, into, isChosen, topic }: Target,
  brokers: readonly BrokerAddress[],
): Promise<void> {
  checkTopic(into)
  if (into === topic)
    throw new ClientError('invalidParameter', `The target must be another topic than ${topic}.`)
  const ofTarget = await groupsAt(cluster, brokers, into)
  // an interrupted rescue must be able to continue
  if (ofTarget.size === 0 || ofTarget.has(group)) return
  const other = [...(await groupsAt(cluster, brokers, topic))].find((each) => ofTarget.has(each))
  if (other === undefined) return
  const problem = `Group ${other} reads ${into} too, so both groups would get messages that they have already consumed`
  if (isChosen) warn(problem)
  else
    throw new ClientError(
      'invalidParameter',
      `${problem}. Choose another target, such as --into ${into}-${group}`,
    )
}

async function groupsAt(
  cluster: Cluster,
  brokers: readonly BrokerAddress[],
  topic: string,
): Promise<Set<string>> {
  const lists = await mapTogether(brokers, ({ address }) =>
    groupsOfTopic(cluster, address, topic).catch((error: unknown) => {
      // the rescue itself needs no right to this list, and waits for a broker that restarts
      if (isForbidden(error) || isOutage(error)) return []
      throw error
    }),
  )
  return new Set(lists.flat())
}
