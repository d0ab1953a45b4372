import { messageOf } from '../../../base/errors.ts'
import { ClientError } from '../../../client/client-error.ts'
import { DLQ_CAUSE, DLQ_REASON } from '../../../protocol/message/dead-letter-reason.ts'
import type { MessageExt } from '../../../protocol/message/message-codec.ts'
import { PropertyName } from '../../../protocol/message/message-properties.ts'
import { ProducerMark } from '../../../protocol/message/producer-mark.ts'
import { PropertyScan } from '../../../protocol/message/property-scan.ts'
import { MessageSysFlag } from '../../../protocol/message/sys-flag.ts'
import {
  isDlqTopic,
  isSystemTopic,
  popRetryTopicOf,
  popRetryTopicV2Of,
  retryTopicOf,
  SystemTopic,
} from '../../../protocol/model/names.ts'
import type { SetAsideMessage } from '../../store-tool.ts'
import type { VerbContext } from '../../verb.ts'
import { popOwnerOf } from './pop-owner.ts'
import { findWithSameId, isCopyOf, resend, StepRateLimiter } from './resend.ts'

/** Topic and queue to restore a message to. */
interface RestoreTarget {
  readonly topic: string
  readonly queueId: number
  /** Property for the delay of a delayed message: its delivery time, or its delay level. */
  readonly delay?: readonly [name: string, value: string]
}

/** For each Kafka producer id, the list positions of the messages in its open transaction in one queue. */
type OpenIndexes = Map<number, number[]>

/** The counts of restored and skipped messages for one topic. */
export interface RestoreCounts {
  readonly topic: string
  messages: number
  firstStoredMs: number
  lastStoredMs: number
  restored: number
  /** Messages that were skipped because the topic already has them. */
  skipped: number
  failed: number
  /** Whether the topic does not exist on the brokers, so that another run would fail too. */
  isMissing: boolean
}

/** Returns the log offsets of the delayed messages that were already delivered, as recorded in the delivered copies. */
export function deliveredDelayOffsets(messages: Iterable<SetAsideMessage>): ReadonlySet<number> {
  const delivered = new Set<number>()
  for (const { message } of messages)
    if (message.preparedTransactionOffset > 0) delivered.add(message.preparedTransactionOffset - 1)
  return delivered
}

/** Filters out Kafka transaction markers and uncommitted records. Iterates over the messages twice. */
export function* committedOnly(
  { warn }: Pick<VerbContext, 'warn'>,
  read: () => Iterable<SetAsideMessage>,
): Generator<SetAsideMessage> {
  const { committedCount, uncommitted, unendedCount } = findUncommitted(read())
  if (committedCount > 0)
    warn(
      `Kafka transactions have written ${committedCount} of these messages. They are restored as plain messages, and a transaction that began before the cut only in part`,
    )
  if (unendedCount > 0)
    warn(`Left out ${unendedCount} messages of Kafka transactions whose end is not in these files`)
  let index = 0
  for (const each of read()) if (!uncommitted.has(index++)) yield each
}

/** Finds the uncommitted Kafka records among messages saved from a truncated log, by list position. */
function findUncommitted(messages: Iterable<SetAsideMessage>): {
  committedCount: number
  unendedCount: number
  uncommitted: ReadonlySet<number>
} {
  const uncommitted = new Set<number>()
  const queues = new Map<string, { next: number; open: OpenIndexes }>()
  const [mark, properties] = [new ProducerMark(), new PropertyScan()]
  let [index, markedCount, unendedCount] = [-1, 0, 0]
  for (const { isCommitted, message } of messages) {
    const { propertiesBytes } = message
    const open = openTransactionsBefore(message, queues)
    index++
    properties.read(propertiesBytes, 0, propertiesBytes.length)
    if (!mark.read(properties) || mark.kind === 'plain') continue
    markedCount++
    if (isCommitted && !mark.isMarker) continue
    uncommitted.add(index)
    const ended = messagesEndedBy(mark, index, open)
    unendedCount += Number(!mark.isMarker) - ended.length
    if (mark.kind === 'commit') for (const each of ended) uncommitted.delete(each)
  }
  return { committedCount: markedCount - uncommitted.size, unendedCount, uncommitted }
}

/** Returns the transactions open before a message. Forgets them after an offset gap, which may hide an abort. */
function openTransactionsBefore(
  { queueId, queueOffset, topic }: MessageExt,
  queues: Map<string, { next: number; open: OpenIndexes }>,
): OpenIndexes {
  const key = `${topic} ${queueId}`
  const queue = queues.get(key)
  const open = queue?.next === queueOffset ? queue.open : new Map<number, number[]>()
  queues.set(key, { next: queueOffset + 1, open })
  return open
}

/** Tracks open Kafka transactions. For a commit or abort marker, returns the positions of the messages that it ends. */
function messagesEndedBy(mark: ProducerMark, index: number, open: OpenIndexes): readonly number[] {
  const indexes = open.get(mark.producerId) ?? []
  if (mark.isMarker) {
    open.delete(mark.producerId)
    return indexes
  }
  indexes.push(index)
  open.set(mark.producerId, indexes)
  return []
}

/**
 * Sends messages that were set aside as new messages to their former queues. Those that the topic
 * already has are skipped. Progress is saved after each message, so that the next run continues
 * there.
 * @param how `isPreview`: only counts
 */
export async function restore(
  context: VerbContext,
  messages: Iterable<SetAsideMessage>,
  how: {
    readonly isPreview: boolean
    readonly topic: string | undefined
    readonly rate: number | undefined
    /** The log offsets of delayed messages that were already delivered. */
    readonly delivered: ReadonlySet<number>
  },
): Promise<RestoreCounts[]> {
  const byTopic = new Map<string, RestoreCounts>()
  const pace = new StepRateLimiter(context, how.rate)
  let hasFailed = false
  for (const { message, markRestored } of messages) {
    if (context.signal.aborted) break
    const target = targetOf(message, how.delivered)
    if (!target || (how.topic !== undefined && how.topic !== target.topic)) continue
    const counts = countsOf(byTopic, target.topic, message)
    if (how.isPreview) continue
    // Do not save the restore's progress with a topic filter or after a failure, as earlier messages were left out.
    const isNoted = how.topic === undefined && !hasFailed
    try {
      counts[await restoreOne(context, message, { target, pace, isNoted })]++
      if (isNoted) markRestored()
    } catch (error) {
      hasFailed = true
      counts.failed++
      counts.isMissing ||= isMissingTopic(error)
      const id = message.properties.get(PropertyName.UNIQ_KEY) ?? String(message.commitLogOffset)
      const text = `Could not send ${id} to ${target.topic}: ${messageOf(error)}`
      context.print({ id, topic: target.topic, error: messageOf(error) }, text)
    }
  }
  return [...byTopic.values()]
}

function isMissingTopic(error: unknown): boolean {
  return error instanceof ClientError && error.code === 'topicNotExist'
}

/** @throws ClientError when the message cannot be sent, or might be sent twice */
async function restoreOne(
  context: VerbContext,
  message: MessageExt,
  { target, pace, isNoted }: { target: RestoreTarget; pace: StepRateLimiter; isNoted: boolean },
): Promise<'restored' | 'skipped'> {
  if (!isNoted && !message.properties.has(PropertyName.UNIQ_KEY))
    throw new ClientError(
      'notSupported',
      'the message has no unique id, so all messages before it must be sent first',
    )
  const owner = await popOwnerOf(message, (topic) => topicExists(context, topic))
  const address = await addressOf(context, owner?.topic ?? target.topic, message)
  // A delayed message waits in a system topic until it is due, so search that topic too.
  const topics = target.delay ? [target.topic, message.topic] : [target.topic]
  if (owner)
    for (const nameOf of [retryTopicOf, popRetryTopicOf, popRetryTopicV2Of])
      topics.push(nameOf(owner.group, owner.topic))
  for (const topic of new Set(topics))
    if (await isAlreadyStored(context, message, { address, topic })) return 'skipped'
  await pace.step()
  if (owner) {
    // Send to the group's plain retry topic: a broker would misread a pop retry topic's name as another group's.
    const popTime = message.properties.get(PropertyName.FIRST_POP_TIME) ?? String(message.storeTimestamp)
    await resend(context.cluster, message, {
      ...{ address, topic: retryTopicOf(owner.group), queueId: -1, drop: [PropertyName.RETRY_TOPIC] },
      set: [
        [PropertyName.RETRY_TOPIC, owner.topic],
        [PropertyName.FIRST_POP_TIME, popTime],
      ],
    })
  } else await send(context, message, { ...target, address })
  return 'restored'
}

async function topicExists({ cluster }: VerbContext, topic: string): Promise<boolean> {
  try {
    return (await cluster.mastersOf(topic)).length > 0
  } catch (error) {
    if (!isMissingTopic(error)) throw error
    return false
  }
}

function countsOf(
  byTopic: Map<string, RestoreCounts>,
  topic: string,
  { storeTimestamp }: MessageExt,
): RestoreCounts {
  const counts = byTopic.get(topic) ?? {
    topic,
    messages: 0,
    firstStoredMs: storeTimestamp,
    lastStoredMs: storeTimestamp,
    restored: 0,
    skipped: 0,
    failed: 0,
    isMissing: false,
  }
  byTopic.set(topic, counts)
  counts.messages++
  counts.lastStoredMs = storeTimestamp
  return counts
}

/** Returns where to restore a message. Undefined for system messages, delivered delayed ones and open transactions. */
function targetOf(
  { commitLogOffset, properties, queueId, sysFlag, topic }: MessageExt,
  delivered: ReadonlySet<number>,
): RestoreTarget | undefined {
  const transaction = sysFlag & MessageSysFlag.TRANSACTION_MASK
  const hasEnded = transaction === 0 || transaction === MessageSysFlag.TRANSACTION_COMMIT
  if (topic === SystemTopic.SCHEDULE || topic === SystemTopic.TIMER) {
    const realTopic = properties.get(PropertyName.REAL_TOPIC)
    if (realTopic === undefined || delivered.has(commitLogOffset)) return undefined
    const outMs = properties.get(PropertyName.TIMER_OUT_MS)
    // The due time is TIMER_DELIVER_MS, or else TIMER_OUT_MS plus one second.
    const dueMs = properties.get(PropertyName.TIMER_DELIVER_MS) ?? String(Number(outMs) + 1000)
    return {
      topic: realTopic,
      queueId: Number(properties.get(PropertyName.REAL_QID) ?? -1),
      delay:
        topic === SystemTopic.TIMER && outMs !== undefined
          ? [PropertyName.TIMER_DELIVER_MS, dueMs]
          : [PropertyName.DELAY, String(queueId + 1)],
    }
  }
  return hasEnded && !isSystemTopic(topic) && !topic.startsWith('rmq_sys_') ? { topic, queueId } : undefined
}

/** Address of the broker that had the message, or of another broker of the topic. */
async function addressOf(
  { cluster }: VerbContext,
  topic: string,
  { storeHost }: MessageExt,
): Promise<string> {
  const masters = await cluster.mastersOf(topic)
  const own = masters.find(({ address }) => address === `${storeHost.ip}:${storeHost.port}`)
  const address = (own ?? masters[0])?.address
  if (address === undefined) throw new ClientError('topicNotExist', `no broker has topic ${topic}`)
  return address
}

async function send(
  { clock, cluster }: VerbContext,
  message: MessageExt,
  { address, delay, queueId, topic }: RestoreTarget & { address: string },
): Promise<void> {
  const isOver = delay?.[0] === PropertyName.TIMER_DELIVER_MS && Number(delay[1]) <= clock.nowMs()
  const set = delay && !isOver ? [delay] : []
  if (isDlqTopic(topic))
    for (const pair of message.properties) if (pair[0] === DLQ_CAUSE || pair[0] === DLQ_REASON) set.push(pair)
  await resend(cluster, message, { address, topic, queueId, drop: [], set })
}

/** Whether the topic already has the message, resent by its producer or an earlier restore. */
async function isAlreadyStored(
  { cluster }: VerbContext,
  message: MessageExt,
  place: { address: string; topic: string },
): Promise<boolean> {
  // Search only by unique id: after a log truncation, another message can have the same offset id.
  if (!message.properties.has(PropertyName.UNIQ_KEY)) return false
  const found = await findWithSameId(cluster, message, place)
  // Ignore the original record, which may still be in the log. Compare store times too, because another master can have
  // stored a real copy at the same offset.
  const there = found.filter(
    ({ commitLogOffset, storeTimestamp }) =>
      commitLogOffset !== message.commitLogOffset || storeTimestamp !== message.storeTimestamp,
  )
  return there.some((each) => isCopyOf(each, message) || each.reconsumeTimes >= message.reconsumeTimes)
}
