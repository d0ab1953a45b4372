import { ClientError } from '../../../client/client-error.ts'
import { checkTopic } from '../../../protocol/model/names.ts'
import { RESERVE_TIME, RETENTION_MS, retentionOfHours } from '../../../protocol/model/reserve-time.ts'
import { topicAt } from '../../cluster/broker-tables.ts'
import { type BrokerAddress, type Cluster, isForbidden } from '../../cluster/cluster.ts'
import { isOutage } from '../../cluster/failover.ts'
import { mapConcurrently } from '../../cluster/many-requests.ts'
import { groupsOfTopic } from '../../groups/topic-groups.ts'
import type { VerbContext } from '../../verb.ts'

interface RescueTarget {
  readonly group: string
  readonly topic: string
  readonly into: string
  /** Whether the user named the target topic, instead of using the default name. */
  readonly isChosen: boolean
}

/**
 * Checks the target topic of a backlog rescue. Two groups that share a target would also get each other's messages:
 * that is refused, or only a warning if the user named the target. Also warns if the target lacks the retention of a
 * Kafka topic.
 * @throws MqError invalidParameter
 */
export async function checkTarget(
  { cluster, warn }: VerbContext,
  { group, into, isChosen, topic }: RescueTarget,
  brokers: readonly BrokerAddress[],
): Promise<void> {
  checkTopic(into)
  if (into === topic)
    throw new ClientError('invalidParameter', `The target must be another topic than ${topic}.`)
  const [settings, ofInto] = await mapConcurrently([topic, into], (name) =>
    kafkaSettingsOf(cluster, brokers, name),
  )
  const lacking = settings?.filter((name) => !ofInto?.includes(name)) ?? []
  if (lacking.length > 0)
    warn(
      `${into} does not get these Kafka settings of ${topic}: ${lacking.join(', ')}. Its messages can expire earlier. Set them with ternmq topic create --config`,
    )
  const ofTarget = await groupsAt(cluster, brokers, into)
  // Accept a target that this group already uses, so that an interrupted rescue can continue.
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
  const lists = await mapConcurrently(brokers, ({ address }) =>
    groupsOfTopic(cluster, address, topic).catch(noneIfUnavailable),
  )
  return new Set(lists.flat())
}

/** Names the Kafka retention settings that are set on a topic. */
async function kafkaSettingsOf(
  cluster: Cluster,
  [broker]: readonly BrokerAddress[],
  topic: string,
): Promise<string[]> {
  if (!broker) return []
  return topicAt(cluster, broker.address, topic, { withKafka: true }).then(
    (found) =>
      ['cleanup.policy', 'retention.bytes', RETENTION_MS].filter(
        (name) =>
          found?.config.kafka?.has(name) ||
          (name === RETENTION_MS && retentionOfHours(found?.config.attributes.get(RESERVE_TIME))),
      ),
    noneIfUnavailable,
  )
}

/** A `catch` handler that returns an empty list for a denied request or an outage, which must not stop a rescue. */
function noneIfUnavailable(error: unknown): string[] {
  if (isForbidden(error) || isOutage(error)) return []
  throw error
}
