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
import { mapConcurrently } from '../cluster/many-requests.ts'
import { consumersIfAny } from '../groups/group-progress.ts'
import { findWithSameId, isCopyOf } from './resend/resend.ts'
import type { FoundMessage } from './topic-scan.ts'

/** What a message's broker knows about the delivery of that message to one consumer group. */
export interface GroupFacts {
  readonly group: string
  readonly found: FoundMessage
  readonly isEnabled: boolean
  /** The group's connected members. Undefined if there are none. */
  readonly members: ConsumerConnection | undefined
  /** The group's consumption state for the message. RocketMQ brokers report only the committed offset. */
  readonly progress: MessageProgress
  /** The newest retry or dead letter of the message, with the group's consumption state for that copy. */
  readonly copy: { readonly message: MessageExt; readonly progress: MessageProgress } | undefined
  /** Whether every topic that can hold retries and dead letters was searched. */
  readonly isSearched: boolean
  /** A copy of the message that an operator made, by redriving its dead letter or by moving the group's backlog. */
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
  // Read the offset before searching for retries, so that none is missed: consumers send a retry before committing.
  const progress = await progressAt(cluster, found, group)
  let isSearched = progress.hasIndex !== false
  const ofPops = retryTopicsOf({ group, topic })
  const search = (name: string): Promise<MessageExt[]> =>
    findWithSameId(cluster, message, {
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
  const moved = isInRetryTopic
    ? []
    : last
      ? await search(topic)
      : await findRescuedCopies(cluster, found, progress)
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

/** Whether a group may consume. Also true if the user lacks the cluster permission needed to read group settings. */
async function isEnabledAt(cluster: Cluster, address: string, group: string): Promise<boolean> {
  try {
    return (await groupAt(cluster, address, group))?.consumeEnable !== false
  } catch (error) {
    if (!isForbidden(error)) throw error
    return true
  }
}

/** Finds copies of a message in the topics to which `group rescue` may have moved the group's backlog. */
async function findRescuedCopies(
  cluster: Cluster,
  { address, message }: FoundMessage,
  { committed = 0, otherTopics = [`${message.topic}-rescue`] }: MessageProgress,
): Promise<MessageExt[]> {
  if (committed <= message.queueOffset) return []
  const found = await mapConcurrently(otherTopics, (topic) =>
    findWithSameId(cluster, message, { address, topic }).catch((error: unknown) => {
      // Ignore refusals: the user may lack permission for the group's other topics, which rarely hold a copy.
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
  // Compare store times as well as log offsets: the copy of a static topic's message may be in another broker's log.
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
    // Older TernMQ versions answer an unknown request with a permission error.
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
