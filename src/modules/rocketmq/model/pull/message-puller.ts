import { MqError } from '../../../../base/errors.ts'
import type { Clock, Logger } from '../../../../base/host.ts'
import type { BrokerSettings } from '../../../../broker/broker-settings.ts'
import type { Role } from '../../../../broker/role.ts'
import type { SubscriptionGroupTable } from '../../../../broker/tables/metadata/subscription-group-table.ts'
import type { Topic, TopicTable } from '../../../../broker/tables/metadata/topic-table.ts'
import type { ClientRegistry } from '../../../../broker/topics/clients/client-registry.ts'
import type { GroupClaims } from '../../../../broker/topics/clients/group-claims.ts'
import type { ConsumerOffsets, GroupTopicState } from '../../../../broker/topics/offsets/consumer-offsets.ts'
import type { LateReaders } from '../../../../broker/topics/offsets/late-readers.ts'
import type { ReadersAhead } from '../../../../broker/topics/offsets/readers-ahead.ts'
import type { SlaveReads } from '../../../../broker/topics/offsets/slave-reads.ts'
import type { CopyFilter } from '../../../../broker/topics/retries/copy-filter.ts'
import type { RetryOwners } from '../../../../broker/topics/retries/retry-owners.ts'
import { readRetries } from '../../../../broker/topics/retries/retry-reader.ts'
import type { BrokerStats } from '../../../../broker/topics/stats/broker-stats.ts'
import type { QueueView } from '../../../../broker/topics/view/queue-view.ts'
import type { QueueViews } from '../../../../broker/topics/view/queue-views.ts'
import { MASTER_ID } from '../../../../protocol/model/master-id.ts'
import { isReadable } from '../../../../protocol/model/permission.ts'
import type { SubscriptionData } from '../../../../protocol/model/subscription-data.ts'
import type { SubscriptionGroupConfig } from '../../../../protocol/model/subscription-group-config.ts'
import type { ConsumeQueue } from '../../../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../../../store/message-store.ts'
import type { MessageFilter, ReadStatus } from '../../../../store/read/read-request.ts'
import type { FilterBudget } from '../filter/filter-budget.ts'
import type { FilterSelection } from '../filter/filter-selection.ts'
import type { OffsetCommitGuard } from '../locks/offset-commit-guard.ts'
import { rememberSubscription } from './implicit-subscription.ts'

/** A pull request, as a gateway passes it on (docs/protocol/requests.md#pull). */
export interface PullRequest {
  readonly connectionId: number
  readonly group: string
  readonly topic: string
  readonly queueId: number
  readonly queueOffset: number
  readonly countMax: number
  readonly bytesMax: number
  /** Offset to commit for the group. Negative: none. */
  readonly commitOffset: number
  /** Whether the request has its own filter. If not, the filter of the group's subscription is used. */
  readonly hasSubscription: boolean
  /** Filter expression of this request. */
  readonly subscription: string | undefined
  readonly subVersion: number
  readonly expressionType: string
  /** Whether the request is a LITE_PULL_MESSAGE instead of a PULL_MESSAGE. */
  readonly isLitePull: boolean
}

/** Fields of a pull that commits no offset and uses the filter of the group's subscription. */
export const PLAIN_PULL = {
  commitOffset: -1,
  hasSubscription: false,
  subscription: undefined,
  subVersion: 0,
  expressionType: '',
  isLitePull: false,
} as const

/** A pull that has passed all checks. Kept while it waits for messages. */
export interface ValidatedPull {
  readonly request: PullRequest
  readonly topic: Topic
  readonly queue: ConsumeQueue
  readonly view: QueueView
  readonly group: SubscriptionGroupConfig
  readonly filter: MessageFilter | undefined
  /** Replaces `filter` in the next read if the client's access policies may hide some records. */
  copies: CopyFilter | undefined
  readonly offsets: GroupTopicState
  /** Offset of the next read. Messages before it have been read and do not match the filter. */
  queueOffset: number
  /** Id of the broker that the client should read from next; 0 is the master. */
  nextBrokerId: number
}

/**
 * Result of a pull's read. OFFSET_RESET: an admin has reset the group's offset. NOT_COPIED: this slave lacks the
 * offset, but its master may have it; or a new master does not know yet whether the client has read its messages.
 */
export type PullStatus = ReadStatus | 'OFFSET_RESET' | 'NOT_COPIED'

/** Reasons why a pull is forbidden (ForbiddenType). */
const Forbidden = { BROKER: 1, GROUP: 2, TOPIC: 3, BROADCASTING: 4, SUBSCRIPTION: 5 } as const

/** Maximum number of messages per request. */
const COUNT_MAX = 65_536

/** Checks pulls and reads messages for them. The messages stay in the store's reader until the end of the turn. */
export class MessagePuller {
  readonly #settings: BrokerSettings
  readonly #role: Role
  readonly #clock: Clock
  readonly #store: MessageStore
  readonly #views: QueueViews
  readonly #stats: BrokerStats
  readonly #topics: TopicTable
  readonly #retryOwners: RetryOwners
  readonly #groups: SubscriptionGroupTable
  readonly #claims: GroupClaims
  readonly #clients: ClientRegistry
  readonly #offsets: ConsumerOffsets
  readonly #filters: FilterSelection
  readonly #filterBudget: FilterBudget
  readonly #commitGuard: OffsetCommitGuard
  readonly #readersAhead: ReadersAhead
  readonly #lateReaders: LateReaders
  readonly #slaveReads: SlaveReads
  readonly #log: Logger
  readonly #isMasterUp: () => boolean

  constructor(parts: {
    settings: BrokerSettings
    role: Role
    clock: Clock
    store: MessageStore
    views: QueueViews
    stats: BrokerStats
    topics: TopicTable
    retryOwners: RetryOwners
    groups: SubscriptionGroupTable
    claims: GroupClaims
    clients: ClientRegistry
    offsets: ConsumerOffsets
    filters: FilterSelection
    filterBudget: FilterBudget
    commitGuard: OffsetCommitGuard
    readersAhead: ReadersAhead
    lateReaders: LateReaders
    slaveReads: SlaveReads
    log: Logger
    /** Whether this slave is connected to its master. */
    isMasterUp: () => boolean
  }) {
    this.#settings = parts.settings
    this.#role = parts.role
    this.#clock = parts.clock
    this.#store = parts.store
    this.#views = parts.views
    this.#stats = parts.stats
    this.#topics = parts.topics
    this.#retryOwners = parts.retryOwners
    this.#groups = parts.groups
    this.#claims = parts.claims
    this.#clients = parts.clients
    this.#offsets = parts.offsets
    this.#filters = parts.filters
    this.#filterBudget = parts.filterBudget
    this.#commitGuard = parts.commitGuard
    this.#readersAhead = parts.readersAhead
    this.#lateReaders = parts.lateReaders
    this.#slaveReads = parts.slaveReads
    this.#log = parts.log
    this.#isMasterUp = parts.isMasterUp
  }

  /**
   * Checks a pull, in the order of docs/protocol/requests.md#pull-checks, and commits the offset
   * that it contains.
   * @throws MqError noPermission, groupNotExist, topicNotExist, invalidParameter, subscription...
   */
  begin(request: PullRequest): ValidatedPull {
    const { group, queueId } = request
    if (!isReadable(this.#settings.brokerPermission))
      throw forbidden(Forbidden.BROKER, 'the broker is not readable (brokerPermission)')
    if (request.isLitePull && !this.#settings.litePullMessageEnable) {
      throw forbidden(Forbidden.BROKER, 'lite pull is disabled (litePullMessageEnable)')
    }
    const config = this.#claims.claim(group)
    if (!config.consumeEnable)
      throw forbidden(Forbidden.GROUP, `consuming is disabled for group ${group} (consumeEnable)`)
    const topic = this.#topics.require(request.topic)
    if (!isReadable(this.#topics.permOf(topic)))
      throw forbidden(Forbidden.TOPIC, `topic ${request.topic} is not readable`)
    if (!(queueId >= 0 && queueId < topic.readQueueNums)) {
      throw new MqError(
        'invalidParameter',
        `topic ${topic.name} has no queue ${queueId} (readQueueNums: ${topic.readQueueNums})`,
      )
    }
    if (!Number.isSafeInteger(request.queueOffset))
      throw new MqError('invalidParameter', `queueOffset must be an integer, got ${request.queueOffset}`)
    const declared = request.hasSubscription
      ? undefined
      : this.#heartbeatSubscriptionOf(request, config.consumeBroadcastEnable)
    const filter = declared
      ? this.#filters.ofSubscription(group, declared, request.subVersion)
      : this.#filters.ofRequest(request.expressionType, request.subscription)
    const queue = this.#store.queues.queue(topic.queues, queueId)
    const offsets = this.#offsets.forClientRequest(group, request.topic)
    if (declared) offsets.filters.recordFilter(declared, offsets.offsets)
    else {
      const { expressionType, subscription } = request
      rememberSubscription(offsets, { expressionType, expression: subscription }, this.#clock)
    }
    offsets.recordPull(queueId, request.queueOffset)
    offsets.activity.recordPull(queueId, request.connectionId, request.queueOffset)
    if (this.#lateReaders.isChecking)
      this.#lateReaders.checkPull(request.connectionId, offsets, queue, request.queueOffset)
    this.#commit(request, queue, offsets)
    return {
      request,
      topic,
      queue,
      view: this.#views.of(queue),
      group: config,
      filter,
      copies: undefined,
      offsets,
      queueOffset: request.queueOffset,
      nextBrokerId: MASTER_ID,
    }
  }

  /** Whether a pull uses a subscription that the broker has not received in a heartbeat yet. */
  lacksHeartbeat({ group, hasSubscription, subVersion, topic }: PullRequest): boolean {
    if (hasSubscription) return false
    const subscription = this.#clients.consumerGroup(group)?.subscription(topic)
    return !subscription || Number(subscription.subVersion) < subVersion
  }

  /** Reads messages for a pull. The messages and offsets are in the store's `reader`. */
  read(pull: ValidatedPull): PullStatus {
    const { slaveReadEnable } = this.#settings
    const { isSlave } = this.#role
    const status = isSlave ? this.#readAsSlave(pull) : this.#readAsMaster(pull)
    if (slaveReadEnable) pull.nextBrokerId = this.#nextBrokerId(pull, status)
    return status
  }

  #readAsMaster(pull: ValidatedPull): PullStatus {
    const { offsets, queue, request } = pull
    const readers = this.#readersAhead
    if (!readers.isChecking) return this.#read(pull)
    if (readers.check(offsets, pull.view, request)) return this.#keepOffset(pull)
    const status = this.#read(pull)
    if (status !== 'OFFSET_RESET') this.#lateReaders.markChecked(request.connectionId, offsets, queue)
    readers.served(offsets, queue, request, this.#store.reader.nextBeginOffset)
    return status
  }

  #read(pull: ValidatedPull): PullStatus {
    const { request, queue, view } = pull
    const { reader } = this.#store
    const reset = this.#offsets.takeReset(request.group, request.topic, request.queueId)
    if (reset !== undefined) {
      reader.minOffset = view.start
      reader.maxOffset = queue.maxOffset
      reader.nextBeginOffset = reset
      pull.offsets.forgetDelivered(request.queueId)
      return 'OFFSET_RESET'
    }
    const wanted = {
      queueOffset: pull.queueOffset,
      countMax: Math.min(Math.max(request.countMax, 1), COUNT_MAX),
      bytesMax: request.bytesMax,
      filter: pull.copies ?? pull.filter,
      budget: this.#filterBudget,
    }
    const status = pull.topic.isRetry
      ? readRetries(this.#retryOwners, request.group, view, wanted, reader)
      : view.read(wanted, reader)
    pull.copies?.endAtStop(reader)
    if (status !== 'FOUND') {
      const isOutside = status === 'OFFSET_TOO_SMALL' || status === 'OFFSET_OVERFLOW_BADLY'
      if (isOutside && !this.#role.isSlave) this.#reportOutOfRange(pull)
      if (status === 'NO_MATCHED_MESSAGE')
        pull.offsets.activity.recordRejected(request.queueId, request.queueOffset, reader.nextBeginOffset)
      return status
    }
    const { count, nextBeginOffset } = reader
    this.#stats.fetched(pull.topic, pull.offsets, request.queueId, count, reader.slices.bytes)
    const redeliveredCount = pull.offsets.recordDelivery(request.queueId, pull.queueOffset, nextBeginOffset)
    if (redeliveredCount > 0) this.#countRedelivered(pull, Math.min(redeliveredCount, count))
    return status
  }

  /**
   * Reads from a slave's log, which may end earlier or begin later than the master's. Outside that range the client
   * keeps its offset, and continues at the master if there is one.
   */
  #readAsSlave(pull: ValidatedPull): PullStatus {
    const { queue, queueOffset, request } = pull
    const { group, queueId, topic } = request
    // Leave an offset reset to the master, or the master would apply it a second time.
    const isMovedByMaster = this.#offsets.hasReset(group, topic, queueId) && this.#isMasterUp()
    const isOutside = queueOffset > queue.maxOffset || queueOffset < pull.view.start
    if (isMovedByMaster || isOutside) return this.#keepOffset(pull)
    const status = this.#read(pull)
    if (status === 'FOUND' && this.#slaveReads.isRecording)
      this.#slaveReads.served(
        { group, queueId, topic },
        { from: queueOffset, to: this.#store.reader.nextBeginOffset },
      )
    return status
  }

  /** Returns no messages, so that the client pulls from the same offset again. */
  #keepOffset({ queue, queueOffset, view }: ValidatedPull): PullStatus {
    const { reader } = this.#store
    reader.minOffset = view.start
    reader.maxOffset = queue.maxOffset
    reader.nextBeginOffset = queueOffset
    return 'NOT_COPIED'
  }

  /**
   * Returns the broker that the client should read from next, by the settings of its group
   * (DefaultPullMessageResultHandler).
   */
  #nextBrokerId({ group }: ValidatedPull, status: PullStatus): number {
    if (status === 'NOT_COPIED') return MASTER_ID
    return this.#store.reader.isFarBehind ? group.whichBrokerWhenConsumeSlowly : group.brokerId
  }

  /**
   * Counts and logs a pull outside the queue. The response contains the queue's limits; the
   * committed offset is not changed.
   */
  #reportOutOfRange({ offsets, queue, queueOffset, request, view }: ValidatedPull): void {
    offsets.outOfRangeCount++
    const { group, queueId, topic } = request
    this.#log.info(
      { group, topic, queueId, queueOffset, minOffset: view.start, maxOffset: queue.maxOffset },
      'pull offset is out of range',
    )
  }

  /**
   * Counts messages that are delivered to a group again. Leaves out broadcasting groups, whose
   * members all receive each message.
   */
  #countRedelivered({ offsets, request }: ValidatedPull, count: number): void {
    if (!this.#clients.consumerGroup(request.group)?.isBroadcasting) offsets.redeliveredCount += count
  }

  #commit(request: PullRequest, queue: ConsumeQueue, offsets: GroupTopicState): void {
    const { commitOffset, queueId } = request
    // A slave ignores commits: clients commit what they read from it at the master, if there is one.
    if (commitOffset < 0 || commitOffset > queue.nextOffset || this.#role.isSlave) return
    if (!this.#commitGuard.allows(request.group, queue, request.connectionId, commitOffset)) return
    if (this.#offsets.hasReset(request.group, request.topic, queueId)) return
    offsets.commit(queueId, commitOffset)
  }

  /** Returns the subscription from the group's heartbeats, for a pull without its own filter. */
  #heartbeatSubscriptionOf(request: PullRequest, isBroadcastAllowed: boolean): SubscriptionData {
    const { group, topic } = request
    const consumers = this.#clients.consumerGroup(group)
    if (!consumers)
      throw new MqError(
        'subscriptionNotExist',
        `no consumer of group ${group} has sent a heartbeat to this broker`,
      )
    if (consumers.isBroadcasting && !isBroadcastAllowed) {
      throw forbidden(
        Forbidden.BROADCASTING,
        `group ${group} may not consume in broadcasting mode (consumeBroadcastEnable)`,
      )
    }
    if (!this.#groups.mayRead(group, topic)) {
      throw forbidden(Forbidden.SUBSCRIPTION, `group ${group} is not allowed to read topic ${topic}`)
    }
    const subscription = consumers.subscription(topic)
    if (!subscription)
      throw new MqError('subscriptionNotExist', `group ${group} does not subscribe to topic ${topic}`)
    if (Number(subscription.subVersion) < request.subVersion) {
      throw new MqError(
        'subscriptionNotLatest',
        `the subscription of group ${group} to topic ${topic} is older than that of the pull`,
      )
    }
    return subscription
  }
}

function forbidden(type: number, message: string): MqError {
  return new MqError('noPermission', message, { fields: { forbiddenType: String(type) } })
}
