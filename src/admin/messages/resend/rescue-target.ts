import { ClientError } from '../../../client/client-error.ts'
import { checkTopic } from '../../../protocol/model/names.ts'
import { RESERVE_TIME, RETENTION_MS, retentionOfHours } from '../../../protocol/model/reserve-time.ts'
import { topicAt } from '../../cluster/broker-tables.ts'
import { type BrokerAddress, type Cluster, isForbidden } from '../../cluster/cluster.ts'
import { isOutage } from '../../cluster/failover.ts'
import { mapTogether } from '../../cluster/many-requests.ts'
import { groupsOfTopic } from '../../groups/topic-groups.ts'
import type { VerbContext } from '../../verb.ts'

interface Target {
  readonly group: string
  readonly topic: string
  readonly into: string
  /** False for the default name. */
  readonly isChosen: boolean
}

/**
 * Checks the target of a rescue. If two groups of a topic share one, each also gets the messages that only the
 * other had left. That is refused, or only a warning if the user has chosen the target. Also warns of a target that
 * lacks the retention of a Kafka topic.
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
  const [settings, ofInto] = await mapTogether([topic, into], (name) =>
    kafkaSettingsOf(cluster, brokers, name),
  )
  const lacking = settings?.filter((name) => !ofInto?.includes(name)) ?? []
  if (lacking.length > 0)
    warn(
      `${into} does not get these Kafka settings of ${topic}: ${lacking.join(', ')}. Its messages can expire earlier. Set them with ternmq topic create --config`,
    )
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
    groupsOfTopic(cluster, address, topic).catch(noneIfUnavailable),
  )
  return new Set(lists.flat())
}

/** The names of those that decide how long records are kept. They are equal at all groups of a Kafka cluster. */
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

/** The rescue itself needs no right to these lists, and waits for a broker that restarts. */
function noneIfUnavailable(error: unknown): string[] {
  if (isForbidden(error) || isOutage(error)) return []
  throw error
}
