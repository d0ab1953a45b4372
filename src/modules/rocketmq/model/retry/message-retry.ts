import { MqError } from '../../../../base/errors.ts'
import type { Clock, Random } from '../../../../base/host.ts'
import { whenLoaded } from '../../../../base/not-loaded.ts'
import type { BrokerSettings } from '../../../../broker/broker-settings.ts'
import type { CopyChanges, MessageCopier } from '../../../../broker/send/message-copier.ts'
import type { SubscriptionGroupTable } from '../../../../broker/tables/metadata/subscription-group-table.ts'
import type { Topic, TopicTable } from '../../../../broker/tables/metadata/topic-table.ts'
import type { ClientRegistry } from '../../../../broker/topics/clients/client-registry.ts'
import { EARLIER_FAILURE_PROPERTIES } from '../../../../broker/topics/message/added-properties.ts'
import { appendOutcome } from '../../../../broker/topics/message/append-promise.ts'
import type { Diversion } from '../../../../broker/topics/message/diversion.ts'
import type { IncomingMessage } from '../../../../broker/topics/message/incoming-message.ts'
import {
  DIVERTED_PROPERTIES_BYTES_MAX,
  type StoredProperties,
} from '../../../../broker/topics/message/stored-properties.ts'
import type { ConsumerOffsets } from '../../../../broker/topics/offsets/consumer-offsets.ts'
import { originalTopicOf } from '../../../../broker/topics/retries/copy-origins.ts'
import { keepOffsetId } from '../../../../broker/topics/retries/kept-ids.ts'
import { isRedriven, isRestored } from '../../../../broker/topics/retries/redriven-letters.ts'
import type { RetryOwners } from '../../../../broker/topics/retries/retry-owners.ts'
import { ensureRetryTopic } from '../../../../broker/topics/retries/retry-topic.ts'
import type { BrokerStats } from '../../../../broker/topics/stats/broker-stats.ts'
import {
  consumerCauseOf,
  type DeadLetterCause,
  DLQ_REASON,
  GIVEN_CAUSE,
  reasonProperties,
} from '../../../../protocol/message/dead-letter-reason.ts'
import { decodeMessage, type MessageExt } from '../../../../protocol/message/message-codec.ts'
import { offsetMessageIdText } from '../../../../protocol/message/message-id.ts'
import { PropertyName } from '../../../../protocol/message/message-properties.ts'
import { RecordScan } from '../../../../protocol/message/record-scan.ts'
import {
  dlqTopicOf,
  groupOfTopic,
  isDlqTopic,
  isForbiddenToSend,
  isRetryTopic,
} from '../../../../protocol/model/names.ts'
import { isWritable, PERMISSION_DEFAULT } from '../../../../protocol/model/permission.ts'
import type { SubscriptionGroupConfig } from '../../../../protocol/model/subscription-group-config.ts'
import type { MessageStore } from '../../../../store/message-store.ts'
import { levelQueue, TIMER_PROPERTIES } from '../delay/delay-diversion.ts'
import type { QueueLocks } from '../locks/queue-locks.ts'
import { decideRetry, type RetryDecision } from './retry-rules.ts'

const DETACHED_PROPERTY = [PropertyName.TERN_RETRY_DETACHED, '1'] as const

const DROPPED_FROM_RETRY: ReadonlySet<string> = new Set([...TIMER_PROPERTIES, ...EARLIER_FAILURE_PROPERTIES])

/** A group's request to retry a message that it could not consume. */
interface SendBackRequest {
  readonly group: string
  /** Offset of the message in the commit log. */
  readonly physicalOffset: number
  /** Delay level of the retry; 0: the broker chooses; negative: no retry, the message becomes a dead letter. */
  readonly delayLevel: number
  /** Retries after which the message becomes a dead letter; undefined: the group's setting applies. */
  readonly reconsumeTimesMax: number | undefined
  /** RocketMQ's unit mode flag, which is set on the retry topic if that has to be created. */
  readonly isUnitMode: boolean
  /** The consumer's error text, stored with a dead letter. */
  readonly reason?: string | undefined
  /** The cause stored with a dead letter. Default: derived from the other fields. */
  readonly cause?: DeadLetterCause | undefined
}

interface FailedMessage extends MessageExt {
  /** The topic to which the message was originally sent (`originalTopicOf`). */
  readonly originalTopic: string
}

/** Where the copy was stored. `ignored`: the group has no retry queues, or the message is obsolete. */
type SendBackResult = 'retry' | 'deadLetter' | 'ignored' | 'notFound'

/**
 * Retries messages that a group could not consume. A copy of the message waits in a delay queue,
 * longer each time, and then goes to the group's retry topic. After the last retry it goes to the
 * dead-letter topic (RocketMQ's AbstractSendMessageProcessor; docs/protocol/semantics.md#retries).
 */
export class MessageRetry {
  readonly #settings: BrokerSettings
  readonly #store: MessageStore
  readonly #groups: SubscriptionGroupTable
  readonly #topics: TopicTable
  readonly #retryOwners: RetryOwners
  readonly #clients: ClientRegistry
  readonly #locks: QueueLocks
  readonly #copier: MessageCopier
  readonly #stats: BrokerStats
  readonly #offsets: ConsumerOffsets
  readonly #clock: Clock
  readonly #random: Random
  readonly #record = new RecordScan()

  constructor(parts: {
    settings: BrokerSettings
    store: MessageStore
    groups: SubscriptionGroupTable
    topics: TopicTable
    retryOwners: RetryOwners
    clients: ClientRegistry
    locks: QueueLocks
    copier: MessageCopier
    stats: BrokerStats
    offsets: ConsumerOffsets
    clock: Clock
    random: Random
  }) {
    this.#settings = parts.settings
    this.#store = parts.store
    this.#groups = parts.groups
    this.#topics = parts.topics
    this.#retryOwners = parts.retryOwners
    this.#clients = parts.clients
    this.#locks = parts.locks
    this.#copier = parts.copier
    this.#stats = parts.stats
    this.#offsets = parts.offsets
    this.#clock = parts.clock
    this.#random = parts.random
  }

  /**
   * Returns the dead-letter topic of a group. Creates it if it does not exist, readable and with
   * one queue (DLQ_NUMS_PER_GROUP).
   */
  deadLetterTopic(group: string): Topic {
    return this.#topics.ensure(dlqTopicOf(group), {
      readQueueNums: 1,
      writeQueueNums: 1,
      perm: PERMISSION_DEFAULT,
    })
  }

  /**
   * Returns a retry or dead-letter topic for a client that sends to it. Creates the group if
   * clients may do so.
   * @throws MqError groupNotExist, invalidParameter
   */
  topicForSend(name: string): Topic {
    const group = groupOfTopic(name) ?? ''
    const config = this.#groups.getOrCreate(group)
    return name === dlqTopicOf(group) ? this.deadLetterTopic(group) : ensureRetryTopic(this.#topics, config)
  }

  /**
   * Handles a message that a group sends back (CONSUMER_SEND_MSG_BACK): stores a copy with one more
   * retry in the delay queue of its level. Resolves when the copy is stored. The order of the
   * checks is RocketMQ's.
   * @throws MqError groupNotExist, noPermission, notWritable, busy, messageIllegal
   */
  async sendBack(given: SendBackRequest): Promise<SendBackResult> {
    const group = this.#groups.getOrCreate(given.group)
    if (!isWritable(this.#settings.brokerPermission))
      throw new MqError('noPermission', 'the broker is not writable (setting brokerPermission)')
    if (group.retryQueueNums <= 0) return 'ignored'
    const retryTopic = ensureRetryTopic(this.#topics, group, given.isUnitMode)
    if (!isWritable(retryTopic.config.perm))
      throw new MqError('noPermission', `topic ${retryTopic.name} is not writable`)
    const read = whenLoaded(() => this.#store.recordAt(given.physicalOffset))
    const bytes = read instanceof Promise ? await read : read
    const stored = bytes && decodeMessage(bytes)
    // Refuse internal messages such as half messages, which consumers never receive.
    if (!stored || isForbiddenToSend(stored.topic) || this.#topics.isLocked(stored.topic)) return 'notFound'
    const record = this.#scanned(bytes, given.physicalOffset)
    if (this.#retryOwners.isGone(record, given.group)) return 'ignored'
    if (isRetryTopic(stored.topic) && !this.#retryOwners.knownOwnersOf(record)) {
      await this.#retryOwners.trace([record.physicalOffset])
      return this.sendBack(given)
    }
    const message = { ...stored, originalTopic: originalTopicOf(this.#retryOwners, record, given.group) }
    const { delayLevel, reconsumeTimesMax = group.retryMaxTimes } = given
    const decision = decideRetry({ reconsumeTimes: message.reconsumeTimes, reconsumeTimesMax, delayLevel })
    const retry = decision.isDead ? undefined : this.#retryChanges(message, retryTopic, group, decision)
    // Dead-letter a message that has no room for a retry's properties, or it would be sent back forever.
    const isDead = !retry || !this.#copier.fits(this.#scanned(bytes, given.physicalOffset), retry)
    await this.storeCopy(
      this.#scanned(bytes, given.physicalOffset),
      isDead ? this.#deadLetterChanges(message, given, decision) : retry,
    )
    const offsets = this.#offsets.of(given.group, message.originalTopic)
    this.#stats.sentBack(offsets)
    if (isDead) this.#stats.deadLettered(offsets)
    return isDead ? 'deadLetter' : 'retry'
  }

  /**
   * Handles a message that a client sends to a retry topic itself because the request to send it
   * back has failed. After the last retry it goes to the dead-letter topic (RocketMQ's
   * handleRetryAndDLQ).
   */
  readonly divert = (message: IncomingMessage, properties: StoredProperties): Diversion | undefined => {
    const { topic } = message
    if (!topic?.isRetry) {
      if (isDlqTopic(message.topicName) && !isRestored(message, properties))
        properties.set(sentReasonOf(properties, 'rejected'), EARLIER_FAILURE_PROPERTIES)
      return undefined
    }
    keepOffsetId(this.#store, properties)
    const group = groupOfTopic(topic.name) ?? ''
    const cause = isRedriven(message, properties)
      ? undefined
      : this.#deadLetterCauseOf(message, properties, group)
    if (!cause) {
      this.#topics.useName(topic.name)
      properties.set([[PropertyName.TERN_RETRY_GROUP, group], DETACHED_PROPERTY], EARLIER_FAILURE_PROPERTIES)
      return undefined
    }
    const { scan } = properties
    const origin = scan.optionalText(PropertyName.RETRY_TOPIC)
    const offsets = origin === undefined ? undefined : this.#offsets.find(group, origin)
    properties.set(
      [
        [PropertyName.DELAY, '-1'],
        ...sentReasonOf(properties, cause),
        ...deadLetterOriginProperties({
          topic: origin,
          messageId: scan.optionalText(PropertyName.UNIQ_KEY),
        }),
      ],
      EARLIER_FAILURE_PROPERTIES,
    )
    return {
      topic: this.deadLetterTopic(group).queues,
      queueId: 0,
      ...(offsets && { onStored: () => this.#stats.deadLettered(offsets) }),
    }
  }

  /** Returns why a message that a client sends to a retry topic becomes a dead letter. Undefined if it does not. */
  #deadLetterCauseOf(
    message: IncomingMessage,
    { end, scan }: StoredProperties,
    group: string,
  ): DeadLetterCause | undefined {
    const { retryMaxTimes } = this.#groups.getOrCreate(group)
    // A group that locks queues consumes in order and has already retried locally, so this message has failed for good.
    if (this.#locks.isHolding(group, this.#clock.nowMs())) return 'ordered'
    if (message.reconsumeTimes > (message.reconsumeTimesMax ?? retryMaxTimes)) return 'exhausted'
    // Dead-letter a message that is too large to delay: after a refusal the client would resend it forever.
    const cannotWait =
      end > DIVERTED_PROPERTIES_BYTES_MAX && Number(scan.optionalText(PropertyName.DELAY)) > 0
    return cannotWait ? 'tooLarge' : undefined
  }

  #retryChanges(
    message: FailedMessage,
    topic: Topic,
    { groupName, retryQueueNums }: SubscriptionGroupConfig,
    { level, reconsumeTimes }: RetryDecision,
  ): CopyChanges {
    // Check the topic name now, because an undeliverable retry would block its delay level for all groups.
    this.#topics.useName(topic.name)
    const { levelMax } = this.#store.delayLevels
    // An existing retry topic keeps its number of queues when `retryQueueNums` is raised.
    const queueNums = Math.min(retryQueueNums, Math.max(topic.config.readQueueNums, 1))
    const isDetached =
      isDlqTopic(message.topic) ||
      (isRetryTopic(message.topic) && message.properties.has(PropertyName.TERN_RETRY_DETACHED))
    return {
      ...levelQueue(this.#store, level),
      reconsumeTimes,
      preparedTransactionOffset: 0,
      drop: DROPPED_FROM_RETRY,
      set: new Map([
        ...originalIdProperties(message),
        [PropertyName.DELAY, String(Math.min(level, levelMax))],
        [PropertyName.TERN_RETRY_GROUP, groupName],
        ...(isDetached ? [DETACHED_PROPERTY] : []),
        [PropertyName.REAL_TOPIC, topic.name],
        [PropertyName.REAL_QID, String(this.#random.u32() % queueNums)],
      ]),
    }
  }

  #deadLetterChanges(
    message: FailedMessage,
    given: SendBackRequest,
    { isDead, reconsumeTimes }: RetryDecision,
  ): CopyChanges {
    const { group, delayLevel, cause = delayLevel < 0 ? 'rejected' : 'exhausted' } = given
    const { properties } = message
    return {
      topic: this.deadLetterTopic(group).queues,
      queueId: 0,
      reconsumeTimes,
      preparedTransactionOffset: 0,
      mayShrink: true,
      drop: EARLIER_FAILURE_PROPERTIES,
      set: new Map([
        ...reasonProperties(isDead ? cause : 'tooLarge', given.reason),
        ...originalIdProperties(message),
        ...this.#popMarkOf(message, group),
        // Reset the delay level, so that a level left from an earlier retry does not delay the dead letter.
        [PropertyName.DELAY, '0'],
        ...deadLetterOriginProperties({
          topic: message.originalTopic,
          messageId: properties.get(PropertyName.UNIQ_KEY),
        }),
      ]),
    }
  }

  /** Returns the property that marks a dead letter as popped, so that a redrive can choose the pop retry topic. */
  #popMarkOf({ originalTopic, properties }: FailedMessage, group: string): [string, string][] {
    const wasPopped = this.#offsets.find(group, originalTopic)?.activity.wasPopped
    if (!wasPopped || this.#clients.consumerGroup(group)?.hasPullers) return []
    const name = PropertyName.FIRST_POP_TIME
    return [[name, properties.get(name) ?? String(this.#clock.nowMs())]]
  }

  #scanned(bytes: Buffer, physicalOffset: number): RecordScan {
    this.#record.read(bytes, 0, bytes.length, physicalOffset)
    return this.#record
  }

  /**
   * Stores a copy of a message, after which its consumer drops the original.
   * @throws MqError notWritable, busy, messageIllegal
   */
  async storeCopy(record: RecordScan, changes: CopyChanges): Promise<void> {
    const outcome = await appendOutcome((waiter) => {
      this.#copier.copy(record, { ...changes, waitsForDisk: true }, waiter, 0)
    })
    if (outcome === 'notWritable')
      throw new MqError('notWritable', this.#store.refusal ?? 'the log is not writable')
    // Fail on a timeout: the consumer commits after this response, so an unflushed or unreplicated copy could be lost.
    if (outcome === 'flushTimeout')
      throw new MqError('notWritable', 'the disk has not confirmed the message (FLUSH_DISK_TIMEOUT)')
    if (outcome === 'replicaTimeout')
      throw new MqError('notWritable', 'no slave has confirmed the message (FLUSH_SLAVE_TIMEOUT)')
  }
}

/** Returns the reason properties for a client's dead letter. Uses the client's reason only if it names a cause too. */
function sentReasonOf({ scan }: StoredProperties, cause: DeadLetterCause): [string, string][] {
  const given = consumerCauseOf(scan.optionalText(GIVEN_CAUSE))
  return given ? reasonProperties(given, scan.optionalText(DLQ_REASON)) : reasonProperties(cause)
}

/** Returns the properties with the original topic and message id, for consumers. */
function originalIdProperties(message: FailedMessage): [string, string][] {
  const { properties } = message
  const ownId = offsetMessageIdText({ host: message.storeHost, offset: message.commitLogOffset })
  return [
    [PropertyName.RETRY_TOPIC, message.originalTopic],
    [PropertyName.ORIGIN_MESSAGE_ID, properties.get(PropertyName.ORIGIN_MESSAGE_ID) ?? ownId],
    [PropertyName.WAIT, 'false'],
  ]
}

/** Returns the properties that name a dead letter's origin. RocketMQ's gRPC proxy uses these names. */
function deadLetterOriginProperties(origin: {
  topic: string | undefined
  messageId: string | undefined
}): [string, string][] {
  const pairs: [string, string][] = []
  if (origin.topic !== undefined) pairs.push([PropertyName.DLQ_ORIGIN_TOPIC, origin.topic])
  if (origin.messageId !== undefined) pairs.push([PropertyName.DLQ_ORIGIN_MESSAGE_ID, origin.messageId])
  return pairs
}
