import { MqError } from '../../base/errors.ts'
import type { Clock, Random } from '../../base/host.ts'
import { javaHashCodeOfUtf8 } from '../../protocol/bytes/java-hash.ts'
import { COPIED_FROM } from '../../protocol/message/message-copy.ts'
import { UniqueKeyMaker } from '../../protocol/message/message-id.ts'
import { DEDUP_KEY, PRIORITY_PROPERTY, PropertyName } from '../../protocol/message/message-properties.ts'
import { PropertyScan } from '../../protocol/message/property-scan.ts'
import { CRC_PROPERTY_BYTES } from '../../protocol/message/record-draft.ts'
import { MessageSysFlag } from '../../protocol/message/sys-flag.ts'
import { LITE_TOPIC_PROPERTY } from '../../protocol/model/lite-names.ts'
import { isDlqTopic } from '../../protocol/model/names.ts'
import { MessageDraft } from '../../store/append/message-draft.ts'
import type { AppendOutcome, AppendWaiter } from '../../store/append/pending-appends.ts'
import type { StagedRecords } from '../../store/append/staged-records.ts'
import type { TopicQueues } from '../../store/consume-queue/consume-queue-table.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { BrokerSettings } from '../broker-settings.ts'
import type { TopicPolicies } from '../retention/topic-policies.ts'
import { type MessageType, messageTypeOf } from '../tables/counts/message-type.ts'
import type { Topic } from '../tables/metadata/topic-table.ts'
import type { Deduplication } from '../topics/dedup/deduplication.ts'
import type { FirstMessage } from '../topics/dedup/first-message.ts'
import {
  DROPPABLE_IN_DEAD_LETTER,
  DROPPABLE_IN_REDRIVE,
  DROPPABLE_IN_RETRY,
} from '../topics/message/added-properties.ts'
import { type Diversion, type Divert, DivertedWaiter } from '../topics/message/diversion.ts'
import type { IncomingMessage } from '../topics/message/incoming-message.ts'
import { checkNumericFields } from '../topics/message/numeric-fields.ts'
import { applyPriority } from '../topics/message/priority.ts'
import {
  DIVERTED_PROPERTIES_BYTES_MAX,
  INCOMING_PROPERTIES_MAX,
  propertiesRoomOf,
  StoredProperties,
} from '../topics/message/stored-properties.ts'
import type { BrokerStats } from '../topics/stats/broker-stats.ts'
import { checkBatched, refuseBatched } from './batched-requests.ts'
import { mayBeOversized } from './oversized-copies.ts'

/** Bits of sysFlag that clients may set. The broker sets the others. */
export const CLIENT_SYS_FLAGS =
  MessageSysFlag.COMPRESSED |
  MessageSysFlag.MULTI_TAGS |
  MessageSysFlag.COMPRESSION_MASK |
  MessageSysFlag.TRANSACTION_MASK

export type { AppendOutcome, AppendWaiter }

const NO_LAYOUT = -1

const LIGHT_PROPERTIES = [LITE_TOPIC_PROPERTY, PropertyName.INNER_MULTI_DISPATCH]

/** The checks for sends to lite topics and light message queues (LMQs). `LightIndex` implements them. */
interface LightChecks {
  indexesTopic(topic: Topic): boolean
  checkSend(topic: Topic, scan: PropertyScan, bytes: number): void
}

/** Stores messages from protocol gateways and features. It validates them and sets properties, tag hash and keys. */
export class MessageSender {
  /** Properties of the next message. Set these first, then call `prepare` and `send`. */
  readonly properties: StoredProperties
  /** The deduplication state. Undefined if deduplication is off. */
  readonly dedup: Deduplication | undefined
  /** Rules that may store a message in a system topic first, such as for a delay. The first match applies. */
  #diverters: readonly Divert[] = []
  readonly #settings: BrokerSettings
  readonly #store: MessageStore
  readonly #policies: TopicPolicies
  readonly #stats: BrokerStats
  readonly #clock: Clock
  readonly #random: Random
  readonly #draft = new MessageDraft()
  readonly #validationScan = new PropertyScan()
  readonly #uniqueKeys: UniqueKeyMaker
  readonly #storeHost: Buffer
  #diversion: Diversion | undefined
  /** Which properties the batch's previous message had, so that the next one can reuse the result. */
  #draftedLayout = NO_LAYOUT
  /** The timestamp used in the unique keys of the current batch's messages. */
  #batchMs: number | undefined
  /** Earlier message with the same deduplication key as the prepared one. */
  #duplicateOf: FirstMessage | undefined
  /** The type of the prepared message or batch, cached for the property layout `#typedLayout`. */
  #type: MessageType = 'normal'
  #typedLayout = NO_LAYOUT
  /** Whether the prepared message has the property COPIED_FROM, that is, was sent again from a stored one. */
  #isCopy = false
  /** Whether the prepared message names a lite topic or light message queues (LMQs). */
  #isForLightQueue = false
  lights: LightChecks | undefined
  /** Called with the original's offset id when a resent message, such as a redriven dead letter, is stored. */
  onCopy: (original: string | undefined) => void = () => undefined
  /** Called when an import has stored messages that had been resent at the import's source. */
  onImportedCopies: () => void = () => undefined

  constructor(parts: {
    settings: BrokerSettings
    store: MessageStore
    policies: TopicPolicies
    stats: BrokerStats
    clock: Clock
    random: Random
    processId: number
    dedup: Deduplication
    storeHost: Buffer
  }) {
    const { settings, random } = parts
    this.dedup = parts.dedup.isOn ? parts.dedup : undefined
    this.#settings = settings
    this.#store = parts.store
    this.#policies = parts.policies
    this.#stats = parts.stats
    this.#clock = parts.clock
    this.#random = random
    const { host: ip } = settings.storeHost
    this.#storeHost = parts.storeHost
    this.#uniqueKeys = new UniqueKeyMaker({ ip, pid: parts.processId, salt: random.u32() | 0 })
    this.properties = new StoredProperties([
      [PropertyName.MSG_REGION, settings.regionId],
      [PropertyName.TRACE_ON, String(settings.traceOn)],
      [PropertyName.CLUSTER, settings.brokerClusterName],
    ])
  }

  /** Adds rules that may store a message in a system topic first. They take precedence over earlier rules. */
  addDiverters(...diverters: readonly Divert[]): void {
    this.#diverters = [...diverters, ...this.#diverters]
  }

  /** Where the prepared message is stored first; undefined: in the queue that it was sent to. */
  get diversion(): Diversion | undefined {
    return this.#diversion
  }

  /** Address of the broker in message ids. */
  get storeHost(): Buffer {
    return this.#storeHost
  }

  /**
   * Returns the queue for a message. A negative `queueId` selects a random queue.
   * @throws MqError invalidParameter if the topic has no such queue
   */
  queueIdOf(topic: Topic, queueId: number): number {
    const { writeQueueNums, topicName } = topic.config
    if (queueId < 0) return this.#random.u32() % Math.max(writeQueueNums, 1)
    if (Number.isInteger(queueId) && queueId < Math.max(writeQueueNums, topic.readQueueNums)) return queueId
    throw new MqError(
      'invalidParameter',
      `topic ${topicName} has no queueId ${queueId}: it has ${writeQueueNums} write queues`,
    )
  }

  /**
   * Completes `properties` and lets the features divert the message. Must be called before `send`
   * and before `uniqueKeyFromEnd` is read.
   * @param isStoredAgain whether the message was stored before and its properties come from that
   *   record
   * @throws MqError messageIllegal, or the error of a feature that refuses the message
   */
  prepare(message: IncomingMessage, isStoredAgain = false): void {
    const isReturned = !isStoredAgain && isForRetryOrDlq(message)
    this.properties.finish(this.#nextUniqueKey, isStoredAgain, isReturned)
    const { scan } = this.properties
    if (!isStoredAgain) checkNumericFields(message, scan)
    if (scan.layout !== this.#typedLayout) {
      this.#type = messageTypeOf(scan)
      this.#typedLayout = scan.layout
      this.#isCopy = scan.find(COPIED_FROM) >= 0
      this.#isForLightQueue = scan.hasAny(LIGHT_PROPERTIES)
    }
    if (isStoredAgain) {
      this.#type = 'committed'
      this.#typedLayout = NO_LAYOUT
    } else this.#checkNewMessage(message)
    this.#diversion = undefined
    this.#duplicateOf = undefined
    if (this.dedup) {
      if (message.isCommitted) this.dedup.cancelPrepared()
      else this.#duplicateOf = this.dedup.find(message, this.properties)
      if (this.#duplicateOf) return
    }
    const bytes = this.properties.end
    for (const divert of this.#diverters) {
      this.#diversion ??= divert(message, this.properties)
    }
    if (bytes > DIVERTED_PROPERTIES_BYTES_MAX && this.#diversion?.countedFor && !isStoredAgain)
      throw new MqError(
        'messageIllegal',
        `the message properties have ${bytes} bytes, but a delayed or transactional message may have at most ${DIVERTED_PROPERTIES_BYTES_MAX}`,
      )
    if (isReturned) this.#makeRoomInProperties(message)
  }

  #checkNewMessage(message: IncomingMessage): void {
    const { end, scan } = this.properties
    if (this.#isForLightQueue) this.lights?.checkSend(message.topic as Topic, scan, end)
    if (scan.find(PRIORITY_PROPERTY) >= 0) applyPriority(message, this.properties, this.#type)
  }

  #makeRoomInProperties(message: IncomingMessage): void {
    const isDead = isDlqTopic(this.#diversion?.topic.topic ?? message.topicName)
    const inRetry = this.#isCopy && message.reconsumeTimes === 0 ? DROPPABLE_IN_REDRIVE : DROPPABLE_IN_RETRY
    this.properties.makeRoom(
      isDead ? DROPPABLE_IN_DEAD_LETTER : inRetry,
      propertiesRoomOf(this.#store.settings),
    )
  }

  /**
   * @throws MqError messageIllegal if the shared properties of a batch request something that
   *   batches do not support
   */
  checkBatchProperties(message: IncomingMessage): void {
    const { shared: scan } = this.properties
    checkNumericFields(message, scan)
    checkBatched(scan)
    if ((message.sysFlag & MessageSysFlag.TRANSACTION_MASK) !== 0) refuseBatched()
    if (this.dedup && scan.find(DEDUP_KEY) >= 0)
      throw new MqError(
        'messageIllegal',
        `${DEDUP_KEY} must be set on the messages of a batch, not on the batch`,
      )
    this.lights?.checkSend(message.topic as Topic, scan, this.properties.end)
  }

  /**
   * Checks that a message inside a batch requests nothing that batches do not support.
   * @throws MqError messageIllegal, and as `LightIndex.checkSend`
   */
  checkBatchedProperties({ body, topic }: IncomingMessage, at: number, end: number): void {
    this.#validationScan.read(body, at, end)
    checkBatched(this.#validationScan)
    this.lights?.checkSend(topic as Topic, this.#validationScan, end - at)
  }

  /**
   * Checks that the number of properties, plus `addedCount`, is within the limit.
   * @throws MqError messageIllegal
   */
  checkProperties(source: Buffer, at: number, end: number, addedCount: number): void {
    const countMax = INCOMING_PROPERTIES_MAX - addedCount
    // Skip the count if the bytes are too few to exceed the limit: a property takes at least four bytes.
    if (end - at < 4 * countMax) return
    this.#validationScan.read(source, at, end)
    if (this.#validationScan.count > countMax)
      throw new MqError(
        'messageIllegal',
        `the message has ${this.#validationScan.count} properties, more than ${countMax}`,
      )
  }

  /**
   * Stores the prepared message. If it repeats an earlier message, nothing is stored and the
   * earlier result is returned.
   * @param waiter is called when the message is stored; see `AppendWaiter`
   * @returns the offset of the message in the commit log
   * @throws MqError messageIllegal, badBody, notWritable, busy, noPermission
   */
  send(message: IncomingMessage, waiter: AppendWaiter | undefined, token: number): number {
    if (this.#duplicateOf) return this.#duplicateOf.answerDuplicate(waiter, token)
    const bodyBytes = message.bodyEnd - message.bodyAt
    if (bodyBytes === 0 || bodyBytes > this.#settings.maxMessageSize)
      this.#checkUnusualSize(message, bodyBytes)
    const draft = this.#buildDraft(message)
    const first = this.dedup?.begin(message.queueId, this)
    if (first && waiter) first.answerDuplicate(waiter, token)
    const diverted = this.#diversion && waiter ? new DivertedWaiter(waiter, message.queueId) : waiter
    const countedFor = this.#diversion?.countedFor ?? (message.topic as Topic)
    try {
      const physicalOffset = this.#append(draft, countedFor, first ?? diverted, token)
      if (first) first.physicalOffset = physicalOffset
      this.#diversion?.onStored?.()
      if (this.#isCopy) this.onCopy(this.properties.scan.optionalText(COPIED_FROM))
      return physicalOffset
    } catch (error) {
      if (first) this.dedup?.refused(first)
      throw error
    }
  }

  /**
   * Refuses an empty or oversized body, except in retries and dead letters, where a Kafka record must not get stuck.
   */
  #checkUnusualSize(message: IncomingMessage, bodyBytes: number): void {
    const isFailed = isForRetryOrDlq(message)
    if (this.#isCopy || isFailed) {
      const parts = { policies: this.#policies, store: this.#store }
      if (bodyBytes === 0 || mayBeOversized(parts, message, this.properties.scan, isFailed)) return
    }
    if (bodyBytes === 0) throw new MqError('badBody', 'the message body is empty')
    throw new MqError(
      'messageIllegal',
      `the message body has ${bodyBytes} bytes, more than maxMessageSize ${this.#settings.maxMessageSize}`,
    )
  }

  /**
   * Returns an upper limit for the size of a batch in the log.
   * @param payloadBytes total size of the bodies and properties
   */
  estimateBatchBytes(topic: Topic, count: number, payloadBytes: number): number {
    return payloadBytes + count * (160 + topic.queues.topicBytes.length + this.properties.ownBytes)
  }

  /**
   * Prepares the log for `count` messages that `sendInBatch` stores next. They must be in one log
   * file, because a batch is stored completely or not at all.
   * @param message what the messages have in common
   */
  beginBatch(message: IncomingMessage, count: number, bytesMax: number): void {
    this.#store.reserve(bytesMax)
    this.#stats.countAsOneRequest(message.topic as Topic, message.queueId, count)
    this.continueBatch(message)
  }

  /** Resumes a batch after other messages were sent. The batch's shared properties must have been set again. */
  continueBatch(message: IncomingMessage): void {
    this.#diversion = undefined
    this.#duplicateOf = undefined
    this.#type = messageTypeOf(this.properties.shared)
    this.#typedLayout = NO_LAYOUT
    this.#isCopy = false
    this.#draftSharedFields(message)
    this.#draftedLayout = NO_LAYOUT
    this.#batchMs = undefined
  }

  /**
   * Like `send`, for a message of a batch. It is stored in the batch's queue, with its own properties before the
   * batch's shared ones.
   * @throws MqError messageIllegal, notWritable, topicNotExist
   */
  sendInBatch(
    message: IncomingMessage,
    propertiesAt: number,
    propertiesEnd: number,
    waiter: AppendWaiter | undefined,
    token: number,
  ): number {
    const { properties, dedup } = this
    if (!dedup) {
      const draft = this.draftInBatch(message, propertiesAt, propertiesEnd)
      return this.#append(draft, message.topic as Topic, waiter, token)
    }
    properties.combine(message.body, propertiesAt, propertiesEnd, this.#nextKeyInBatch)
    this.#duplicateOf = dedup.find(message, properties)
    return this.send(message, waiter, token)
  }

  /**
   * Returns the record for a message of the present batch. It is valid until the next message.
   * @throws MqError messageIllegal
   */
  draftInBatch(message: IncomingMessage, propertiesAt: number, propertiesEnd: number): MessageDraft {
    const { properties } = this
    const isJoined = properties.join(message.body, propertiesAt, propertiesEnd)
    if (!isJoined) properties.combine(message.body, propertiesAt, propertiesEnd, this.#nextKeyInBatch)
    this.#draftContent(message)
    this.#draftIndexFields(isJoined && properties.joinedLayout === this.#draftedLayout)
    this.#draftedLayout = isJoined ? properties.joinedLayout : NO_LAYOUT
    return this.#draft
  }

  /**
   * Stores the staged records of the present batch. `waiter` is called for the last one.
   * @returns their offsets in the commit log
   * @throws MqError messageIllegal, notWritable, busy, topicNotExist
   */
  sendStaged(
    topic: Topic,
    staged: StagedRecords,
    waiter: AppendWaiter | undefined,
    type: MessageType = this.#type,
  ): number[] {
    const watched = this.#stats.timed(waiter, topic)
    try {
      const offsets = this.#store.appendStaged(staged, watched)
      this.#stats.put(topic, staged.queue.queueId, staged.bytes, type, offsets.length)
      return offsets
    } catch (error) {
      this.#stats.refused(watched)
      throw error
    }
  }

  /**
   * Finds the memory with a message that was stored in this turn.
   * @returns a buffer and the log offset of its first byte; undefined if the message is no longer
   *   in memory
   */
  findInMemory(physicalOffset: number): { readonly buffer: Buffer; readonly base: number } | undefined {
    return this.#store.log.tail.find(physicalOffset)
  }

  /** Distance in bytes from the unique key of the last sent message to the end of its record. */
  get uniqueKeyFromEnd(): number {
    if (this.#duplicateOf) return this.#duplicateOf.uniqueKeyFromEnd
    const { scan, end } = this.properties
    const crcBytes = this.#store.settings.appendsCrc ? CRC_PROPERTY_BYTES : 0
    return end - scan.valueAt(scan.find(PropertyName.UNIQ_KEY)) + crcBytes
  }

  /** Unique key of the prepared message. */
  get uniqueKey(): string {
    return this.properties.scan.optionalText(PropertyName.UNIQ_KEY) ?? ''
  }

  get uniqueKeyBytes(): number {
    if (this.#duplicateOf) return this.#duplicateOf.uniqueKeyBytes
    const { scan } = this.properties
    const index = scan.find(PropertyName.UNIQ_KEY)
    return scan.valueEnd(index) - scan.valueAt(index)
  }

  #append(draft: MessageDraft, countedFor: Topic, waiter: AppendWaiter | undefined, token: number): number {
    const watched = this.#stats.timed(waiter, countedFor)
    try {
      const physicalOffset = this.#store.append(draft, watched, token)
      this.#stats.put(countedFor, draft.queueId, this.#store.log.end - physicalOffset, this.#type)
      return physicalOffset
    } catch (error) {
      this.#stats.refused(watched)
      throw error
    }
  }

  #buildDraft(message: IncomingMessage): MessageDraft {
    const draft = this.#draft
    const queues = this.#draftSharedFields(message)
    this.#draftContent(message)
    this.#draftIndexFields(false)
    if (this.#diversion) {
      const { scan } = this.properties
      draft.tagsCode = this.#store.tagsCode.of(queues.topic, scan, this.#store.nextStoreTimestampMs)
    }
    return draft
  }

  /**
   * Sets the fields of the draft that all messages of a batch have in common.
   * @returns the topic that stores them
   */
  #draftSharedFields(message: IncomingMessage): TopicQueues {
    const draft = this.#draft
    const diversion = this.#diversion
    const queues = diversion ? diversion.topic : (message.topic as Topic).queues
    const queueId = diversion ? diversion.queueId : message.queueId
    draft.queue = this.#store.queues.queue(queues, queueId)
    draft.topic = queues.topicBytes
    draft.keyHash = queues.keyHash
    draft.sysFlag = message.sysFlag & CLIENT_SYS_FLAGS
    draft.bornTimestampMs = message.bornTimestampMs
    draft.bornHost = message.bornHost
    draft.storeHost = this.#storeHost
    draft.reconsumeTimes = message.reconsumeTimes
    draft.preparedTransactionOffset = message.preparedTransactionOffset
    draft.body = message.body
    return queues
  }

  #draftContent(message: IncomingMessage): void {
    const draft = this.#draft
    const { properties } = this
    draft.flag = message.flag
    draft.bodyAt = message.bodyAt
    draft.bodyEnd = message.bodyEnd
    draft.front = properties.front
    draft.frontAt = properties.frontAt
    draft.frontEnd = properties.frontEnd
    draft.properties = properties.buffer
    draft.propertiesAt = properties.at
    draft.propertiesEnd = properties.end
  }

  /** Sets the draft's tag hash, keys and WAIT flag. @param hasShared whether it still has the batch's shared values */
  #draftIndexFields(hasShared: boolean): void {
    const draft = this.#draft
    const { properties } = this
    if (!hasShared || properties.doTagsVary) draft.tagsCode = tagHashOf(properties.scanOf(PropertyName.TAGS))
    if (!hasShared || properties.doKeysVary || properties.doTagsVary) {
      draft.keys.collect(
        draft.keyHash,
        properties.scanOf(PropertyName.UNIQ_KEY),
        properties.scanOf(PropertyName.KEYS),
        properties.scanOf(PropertyName.TAGS),
      )
    }
    if (hasShared && !properties.doesWaitVary) return
    const scan = properties.scanOf(PropertyName.WAIT)
    const wait = scan.find(PropertyName.WAIT)
    draft.waitsForDisk = wait < 0 || !scan.isWord(wait, 'false')
  }

  readonly #nextUniqueKey = (): Buffer => this.#uniqueKeys.nextBytes(this.#clock.nowMs())

  /** Returns the next unique key in a batch. All share one timestamp, as the key's counter keeps them distinct. */
  readonly #nextKeyInBatch = (): Buffer => {
    this.#batchMs ??= this.#clock.nowMs()
    return this.#uniqueKeys.nextBytes(this.#batchMs)
  }
}

/** Whether a message is sent to a retry or dead-letter topic. */
function isForRetryOrDlq({ topic, topicName }: IncomingMessage): boolean {
  return topic?.isRetry === true || isDlqTopic(topicName)
}

/** Returns the tag hash that a consume queue stores for a message; 0 without a tag. */
export function tagHashOf(properties: PropertyScan): number {
  const tags = properties.find(PropertyName.TAGS)
  if (tags < 0) return 0
  return javaHashCodeOfUtf8(properties.buffer, properties.valueAt(tags), properties.valueEnd(tags))
}
