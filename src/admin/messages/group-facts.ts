import { ClientError } from '../../client/client-error.ts'
import type { ConsumerConnection } from '../../protocol/body/consumer-connection.ts'
import { decodeMessageProgress, type MessageProgress } from '../../protocol/body/message-progress.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import type { MessageExt } from '../../protocol/message/message-codec.ts'
import { PropertyName } from '../../protocol/message/message-properties.ts'
import { dlqTopicOf, retryTopicOf, SystemTopic } from '../../protocol/model/names.ts'
import { isLogicalQueue } from '../../protocol/model/queue-mapping.ts'
import { retryTopicsOf } from '../../protocol/model/retry-owner.ts'
import { groupAt } from '../cluster/broker-tables.ts'
import { type Cluster, isForbidden } from '../cluster/cluster.ts'
import { mapTogether } from '../cluster/many-requests.ts'
import { consumersIfAny } from '../groups/group-progress.ts'
import { isCopyOf, withSameKey } from './resend/resend.ts'
import type { FoundMessage } from './topic-scan.ts'

/** What the broker of a message knows about it and one group. */
export interface GroupFacts {
  readonly group: string
  readonly found: FoundMessage
  readonly isEnabled: boolean
  /** Undefined without members. */
  readonly members: ConsumerConnection | undefined
  /** RocketMQ brokers report only `committed`. */
  readonly progress: MessageProgress
  /** The newest retry or dead letter of the message, and how far the group is with it. */
  readonly copy: { readonly message: MessageExt; readonly progress: MessageProgress } | undefined
  /** Whether all places of retries and dead letters were searched. */
  readonly isSearched: boolean
  /** A copy that an operator has sent: of the dead letter to the topic, or else of the message in a rescue. */
  readonly moved: MessageExt | undefined
}

/** @throws ClientError */
export async function groupFactsOf(
  cluster: Cluster,
  found: FoundMessage,
  group: string,
): Promise<GroupFacts> {
  const { address, message } = found
  const { topic } = message
  const members = await consumersIfAny(cluster, group, address)
  // the offset is read first: a member commits it only after it has sent the message back
  const progress = await progressAt(cluster, found, group)
  let isSearched = progress.hasIndex !== false
  const ofPops = retryTopicsOf({ group, topic })
  const search = (name: string): Promise<MessageExt[]> =>
    withSameKey(cluster, message, {
      address,
      topic: name,
      group: ofPops.includes(name) ? group : undefined,
    }).catch((error: unknown) => {
      if (!(error instanceof ClientError) || error.responseCode === undefined) throw error
      isSearched = false
      return []
    })
  const places = [retryTopicOf(group), ...ofPops, dlqTopicOf(group)]
  const copies = (await Promise.all([SystemTopic.SCHEDULE, ...places].map(search)))
    .flat()
    .filter((copy) => isRetryOf(copy, message, group))
    .sort((one, other) => one.commitLogOffset - other.commitLogOffset)
  const last = copies.at(-1)
  const isInRetryTopic = last && last.topic !== SystemTopic.SCHEDULE && last.topic !== dlqTopicOf(group)
  const ofCopy = isInRetryTopic
    ? await progressAt(cluster, { message: last, address, broker: '' }, group)
    : {}
  const moved = isInRetryTopic ? [] : last ? await search(topic) : await rescued(cluster, found, progress)
  return {
    group,
    found,
    members,
    progress,
    isSearched,
    isEnabled: progress.isEnabled ?? (await isEnabledAt(cluster, address, group)),
    copy: last && { message: last, progress: ofCopy },
    moved: moved.find((each) => isCopyOf(each, last ?? message)),
  }
}

/** True also if the user may not read the settings of groups, which requires the right to the cluster. */
async function isEnabledAt(cluster: Cluster, address: string, group: string): Promise<boolean> {
  try {
    return (await groupAt(cluster, address, group))?.consumeEnable !== false
  } catch (error) {
    if (!isForbidden(error)) throw error
    return true
  }
}

/** Messages with the same id in the topics into which a rescue may have moved it. */
async function rescued(
  cluster: Cluster,
  { address, message }: FoundMessage,
  { committed = 0, otherTopics = [`${message.topic}-rescue`] }: MessageProgress,
): Promise<MessageExt[]> {
  if (committed <= message.queueOffset) return []
  const found = await mapTogether(otherTopics, (topic) =>
    withSameKey(cluster, message, { address, topic }).catch((error: unknown) => {
      // the user may lack the right to the group's other topics, and few of them are targets of a rescue
      if (!(error instanceof ClientError) || error.responseCode === undefined) throw error
      return []
    }),
  )
  return found.flat()
}

/** Whether a message with the same id is a retry or dead letter of the group. */
function isRetryOf(copy: MessageExt, message: MessageExt, group: string): boolean {
  const { properties } = copy
  if ((properties.get(PropertyName.TERN_RETRY_GROUP) ?? group) !== group) return false
  if (copy.topic === SystemTopic.SCHEDULE && properties.get(PropertyName.REAL_TOPIC) !== retryTopicOf(group))
    return false
  const originOf = (each: MessageExt): string =>
    each.properties.get(PropertyName.RETRY_TOPIC) ?? message.topic
  // the older segments of a static topic are in the logs of other brokers
  const isLater =
    copy.storeTimestamp > message.storeTimestamp || copy.commitLogOffset > message.commitLogOffset
  return isLater && originOf(copy) === originOf(message)
}

async function progressAt(
  cluster: Cluster,
  { message, address, broker }: FoundMessage,
  group: string,
): Promise<MessageProgress> {
  const fields = { consumerGroup: group, topic: message.topic, queueId: message.queueId }
  const lo = isLogicalQueue({ brokerName: broker })
  try {
    if (!lo) {
      const request = { ...fields, offset: message.queueOffset }
      return decodeMessageProgress(
        (await cluster.broker(address, RequestCode.TERN_GET_MESSAGE_PROGRESS, request)).body,
      )
    }
  } catch (error) {
    // earlier TernMQ versions deny requests that they do not know
    if (!(error instanceof ClientError) || !['notSupported', 'noPermission'].includes(error.code)) throw error
  }
  try {
    const request = { ...fields, lo, setZeroIfNotFound: false }
    const { extFields } = await cluster.broker(address, RequestCode.QUERY_CONSUMER_OFFSET, request)
    return { committed: Number(extFields.offset) }
  } catch (error) {
    if (error instanceof ClientError && error.responseCode === ResponseCode.QUERY_NOT_FOUND) return {}
    throw error
  }
}
