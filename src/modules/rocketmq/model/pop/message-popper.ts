import { MqError } from '../../../../base/errors.ts'
import type { HeapBudget } from '../../../../base/heap-budget.ts'
import type { Clock, Random } from '../../../../base/host.ts'
import type { BrokerSettings } from '../../../../broker/broker-settings.ts'
import type { Role } from '../../../../broker/role.ts'
import type { SubscriptionGroupTable } from '../../../../broker/tables/metadata/subscription-group-table.ts'
import type { Topic, TopicTable } from '../../../../broker/tables/metadata/topic-table.ts'
import type { GroupClaims } from '../../../../broker/topics/clients/group-claims.ts'
import type { ConsumerOffsets } from '../../../../broker/topics/offsets/consumer-offsets.ts'
import type { OffsetQueries } from '../../../../broker/topics/offsets/offset-queries.ts'
import {
  type CopyFilter,
  copyFilterOf,
  hiddenCopyError,
} from '../../../../broker/topics/retries/copy-filter.ts'
import type { RetryOwners } from '../../../../broker/topics/retries/retry-owners.ts'
import { readRetries } from '../../../../broker/topics/retries/retry-reader.ts'
import type { BrokerStats } from '../../../../broker/topics/stats/broker-stats.ts'
import type { QueueView } from '../../../../broker/topics/view/queue-view.ts'
import type { QueueViews } from '../../../../broker/topics/view/queue-views.ts'
import type { ReadPermit } from '../../../../broker/topics/view/read-permit.ts'
import { int32At, int64At } from '../../../../protocol/bytes/big-endian.ts'
import { PropertyName } from '../../../../protocol/message/message-properties.ts'
import { ORDER_REVIVE_QUEUE_ID, popHandleText, popOriginOf } from '../../../../protocol/message/pop-handle.ts'
import { PROPERTIES_BYTES_MAX, RECORD_BYTES_MIN } from '../../../../protocol/message/record-draft.ts'
import { RecordScan } from '../../../../protocol/message/record-scan.ts'
import { rewriteRecord } from '../../../../protocol/message/rewrite-record.ts'
import { isRetryTopic, popRetryTopicOf, popRetryTopicV2Of } from '../../../../protocol/model/names.ts'
import { isReadable } from '../../../../protocol/model/permission.ts'
import type { TopicQueue } from '../../../../protocol/model/topic-queue.ts'
import type { ArrivalSource } from '../../../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../../../store/message-store.ts'
import type { ReadRequest, ReadStatus } from '../../../../store/read/read-request.ts'
import { POP_SPAN_MAX } from '../bodies/batch-ack.ts'
import type { FilterBudget } from '../filter/filter-budget.ts'
import type { FilterSelection } from '../filter/filter-selection.ts'
import { rememberSubscription } from '../pull/implicit-subscription.ts'
import { GUARANTEED_IN_FLIGHT, type InFlight } from './check-points/in-flight.ts'
import type { PopQueue } from './check-points/pop-queue.ts'
import { aliasOf } from './pop-alias.ts'
import type { PopOrder } from './pop-order.ts'
import { type PopQuery, PopQueueSelector } from './pop-queue-selector.ts'
import { type PopRequest, PopResult, type QueueToRead, type ValidatedPop } from './pop-request.ts'
import type { UnreadQueues } from './unread-queues.ts'

/** Maximum number of messages per pop. */
const COUNT_MAX = 32

/** A pop reads no further queue once it has this many bytes of messages. */
const RESPONSE_BYTES_MAX = 256 * 1024

/** Read statuses that mean that the next message is at another offset. */
const SKIP_STATUSES: readonly ReadStatus[] = [
  'OFFSET_TOO_SMALL',
  'OFFSET_OVERFLOW_BADLY',
  'NO_MATCHED_MESSAGE',
]

interface MessagePopperParts {
  readonly settings: BrokerSettings
  readonly role: Role
  readonly clock: Clock
  readonly random: Random
  readonly store: MessageStore
  readonly views: QueueViews
  readonly stats: BrokerStats
  readonly topics: TopicTable
  readonly retryOwners: RetryOwners
  readonly groups: SubscriptionGroupTable
  readonly claims: GroupClaims
  readonly offsets: ConsumerOffsets
  readonly filters: FilterSelection
  readonly filterBudget: FilterBudget
  readonly unread: UnreadQueues
  readonly queries: OffsetQueries
  readonly inFlight: InFlight
  readonly order: PopOrder
  readonly memory: HeapBudget
}

/** Checks pops and reads messages for them, as RocketMQ's PopMessageProcessor does. */
export class MessagePopper {
  readonly #parts: MessagePopperParts
  readonly #queueSelector: PopQueueSelector
  readonly #record = new RecordScan()

  constructor(parts: MessagePopperParts) {
    this.#parts = parts
    this.#queueSelector = new PopQueueSelector(parts)
  }

  /**
   * Checks a pop, in the order of docs/protocol/requests.md#pop.
   * @throws MqError noPermission, invalidParameter, topicNotExist, groupNotExist,
   *   subscriptionParseFailed, filterNotSupported
   */
  begin(request: PopRequest, permit?: ReadPermit): ValidatedPop {
    const topic = this.check(request)
    const { clock, filters, offsets } = this.#parts
    const { expression, expressionType, isTagExact } = request
    const filter = expression ? filters.ofRequest(expressionType, expression, isTagExact) : undefined
    const state = offsets.forClientRequest(request.group, topic.name)
    state.activity.wasPopped = true
    rememberSubscription(state, request, clock)
    return { request, topic, filter, permit, chance: undefined }
  }

  /**
   * Performs the checks common to all pop-related requests.
   * @throws as `begin`
   */
  check(request: Pick<PopRequest, 'group' | 'topic' | 'queueId'> & { readonly countMax?: number }): Topic {
    const { claims, settings, topics } = this.#parts
    if (!isReadable(settings.brokerPermission))
      throw new MqError('noPermission', 'the broker is not readable (brokerPermission)')
    if ((request.countMax ?? 0) > COUNT_MAX) {
      throw new MqError(
        'invalidParameter',
        `a pop may request at most ${COUNT_MAX} messages, got ${request.countMax}`,
      )
    }
    const topic = topics.require(request.topic)
    if (!isReadable(topics.permOf(topic))) {
      throw new MqError('noPermission', `topic ${request.topic} is not readable`)
    }
    if (request.queueId >= topic.readQueueNums) {
      throw new MqError(
        'invalidParameter',
        `topic ${topic.name} has no queue ${request.queueId} (readQueueNums: ${topic.readQueueNums})`,
      )
    }
    if (claims.claim(request.group).consumeEnable) return topic
    throw new MqError('noPermission', `consuming is disabled for group ${request.group} (consumeEnable)`)
  }

  /** Returns where messages for a pop may arrive: one queue, or all queues of a topic. */
  sourcesOf({
    request,
    topic,
  }: Pick<ValidatedPop, 'topic'> & { request: Pick<PopRequest, 'group' | 'queueId'> }): ArrivalSource[] {
    const { store } = this.#parts
    const { group, queueId } = request
    const own = queueId < 0 ? topic.queues : store.queues.queue(topic.queues, queueId)
    // Watch both retry topic names, because the group may switch to the V2 name while the pop waits.
    const retryTopics = [popRetryTopicOf(group, topic.name), popRetryTopicV2Of(group, topic.name)]
    return [own, ...retryTopics.map((name) => store.topic(name))]
  }

  /** Returns an empty result, which `take` fills. */
  resultFor(pop: ValidatedPop): PopResult {
    return new PopResult(this.#parts.clock.nowMs(), this.#queueSelector.ofPop(pop))
  }

  /**
   * Takes messages from the queues that have not been read yet. The caller records the check points
   * of the result.
   *
   * Reads a limited number of queues. While the result is unfinished, call it again in another
   * turn.
   * @throws MqError badRecord if the log is damaged and no messages were found before
   */
  take(pop: ValidatedPop, result: PopResult): void {
    const slices = this.#queueSelector.slicesFor(result)
    do {
      const place = result.nextQueue()
      if (!place) break
      const bodyCount = result.bodies.length
      try {
        this.#takeFrom(pop, place, result)
      } catch (error) {
        // Return the messages found so far. A later pop that finds nothing else reports the damage.
        if (!(error instanceof MqError) || result.count === 0) throw error
        result.bodies.splice(bodyCount)
        result.skipRemainingQueues()
        break
      }
      if (result.isLoading) break
    } while (!slices?.isDue())
    this.#endSlice(pop, result)
  }

  #endSlice(pop: ValidatedPop, result: PopResult): void {
    // End the pop instead of yielding, or another pop could log later messages first; recovery needs them in order.
    if (result.checkPoints.length > 0 && result.isUnfinished) {
      result.skipRemainingQueues()
      // Report at least one remaining message, so that a waiting pop is woken for the queues that were not read.
      result.restCount ||= 1
    }
    if (!result.isLoading && !result.isUnfinished) pop.chance = undefined
    // Return the messages found so far. The next pop gets the data that is being loaded.
    if (!result.isLoading) return
    result.skipRemainingQueues()
    if (result.count > 0) result.isLoading = false
  }

  /** Returns an empty result for `hasMessages` or `peek`, which take no messages. */
  startQuery(query: PopQuery): PopResult {
    return new PopResult(this.#parts.clock.nowMs(), this.#queueSelector.ofQuery(query))
  }

  /**
   * Whether there are messages to pop in the queues that have not been read yet. Reads a limited
   * number of queues, as `take` does.
   */
  hasMessages({ request }: PopQuery, result: PopResult): boolean {
    const { inFlight, offsets, order, store, unread, views } = this.#parts
    const { attemptId, group, isOrdered } = request
    const slices = this.#queueSelector.slicesFor(result)
    do {
      const place = result.nextQueue()
      if (!place) return false
      const queue = { group, topic: place.topic.name, queueId: place.queueId }
      if (isOrdered && order.isBlocked(queue, attemptId, result.popTimeMs)) continue
      const known = offsets.find(group, queue.topic)
      const position = known && inFlight.queue(known, queue.queueId).position
      if (views.at(queue)?.available(position)) return true
      if (known?.changedQueues)
        unread.dropIfEmpty(known, views.of(store.queues.queue(place.topic.queues, queue.queueId)))
    } while (!slices?.isDue())
    return false
  }

  /**
   * Reads the messages that a pop would take, but leaves them visible. Reads a limited number of queues. If data must
   * be loaded first, the caller starts again with a new result.
   */
  peek(request: Pick<PopRequest, 'group' | 'countMax'>, result: PopResult, permit?: ReadPermit): void {
    const { inFlight, offsets, store, views } = this.#parts
    const slices = this.#queueSelector.slicesFor(result)
    do {
      const place = result.nextQueue()
      if (!place) return
      const { topic: placeTopic, queueId } = place
      const view = views.of(store.queues.queue(placeTopic.queues, queueId))
      const known = offsets.find(request.group, placeTopic.name)
      const position = known && inFlight.queue(known, queueId).position
      result.restCount += view.available(position)
      const countMax = request.countMax - result.count
      if (countMax <= 0 || result.bytes >= RESPONSE_BYTES_MAX) continue
      const queueOffset = view.next(position)
      const filter = this.#copyFilter(permit, view)
      const wanted = { queueOffset, countMax, bytesMax: Number.MAX_SAFE_INTEGER, filter }
      const status = this.#readFor(request.group, view, wanted)
      if (status === 'loading' && result.count === 0) {
        result.isLoading = true
        result.skipRemainingQueues()
      }
      if (status === 'FOUND') result.count += this.#copyFound(result).queueOffsets.length
    } while (!slices?.isDue())
  }

  #holdsTooMany(heldCount: number): boolean {
    const { memory, settings } = this.#parts
    const { enablePopMessageThreshold, popInflightMessageThreshold } = settings.pop
    if (enablePopMessageThreshold && heldCount >= popInflightMessageThreshold) return true
    return heldCount >= GUARANTEED_IN_FLIGHT && memory.isScarce
  }

  #takeFrom(pop: ValidatedPop, { topic, queueId }: QueueToRead, result: PopResult): void {
    const { inFlight, offsets, order, stats, store, unread, views } = this.#parts
    const { request } = pop
    const groupOffsets = offsets.of(request.group, topic.name)
    if (store.queues.isUnused(topic.queues, queueId) && unread.skipUnused(groupOffsets, topic, queueId))
      return
    const view = views.of(store.queues.queue(topic.queues, queueId))
    const popQueue = inFlight.queue(groupOffsets, queueId)
    const start = this.#startOffset(popQueue, view, request)
    unread.dropIfEmpty(groupOffsets, view)
    const ordered = { group: request.group, topic: topic.name, queueId }
    // Skip a queue that an ordered pop blocks, and leave it out of `restCount`, which would wake pops for nothing.
    // Check at the response's pop time, so that this time is never before the queue became free.
    if (request.isOrdered && order.isBlocked(ordered, request.attemptId, result.popTimeMs)) return
    const isTooMuch = this.#holdsTooMany(inFlight.heldCount(groupOffsets, queueId))
    const isFull = result.count >= request.countMax || result.bytes >= RESPONSE_BYTES_MAX
    if (isTooMuch || isFull) {
      result.restCount += view.available(start)
      return
    }
    const status = this.#read(pop, popQueue, view, request.countMax - result.count)
    if (status === 'remote') {
      result.awaitsRemote = true
      result.restCount += view.available(popQueue.position)
      return
    }
    const { reader } = store
    if (status === 'loading') result.isLoading = true
    else if (status === 'NO_MATCHED_MESSAGE') result.isCutShort ||= reader.nextBeginOffset < reader.maxOffset
    result.restCount += Math.max(0, reader.maxOffset - reader.nextBeginOffset)
    if (status !== 'FOUND') return
    const { count } = reader
    pop.permit?.chargeRead(count, reader.slices.bytes)
    stats.fetched(topic, groupOffsets, queueId, count, reader.slices.bytes)
    this.#registerHeld(pop, popQueue, this.#copyFound(result), result)
    result.count += count
  }

  /** Reads from the group's position, and advances it past rejected messages while the filter has budget left. */
  #read(pop: ValidatedPop, popQueue: PopQueue, view: QueueView, countMax: number): ReadStatus | 'remote' {
    const { filterBudget: budget, store } = this.#parts
    const { reader } = store
    const copies = this.#copyFilter(pop.permit, view, pop)
    const filter = copies ?? pop.filter
    for (;;) {
      const queueOffset = popQueue.position ?? 0
      if (view.loadRemote(queueOffset)) return 'remote'
      const wanted = { queueOffset, countMax, bytesMax: Number.MAX_SAFE_INTEGER, filter, budget }
      const status = this.#readFor(popQueue.group, view, wanted)
      if (copies?.stop) return this.#endAtHiddenRetry(pop, view, copies, status)
      if (status === 'FOUND' && reader.nextBeginOffset - queueOffset > POP_SPAN_MAX) {
        // Limit the offset span: a batch ack has a bit for each offset, even for those that compaction has emptied.
        const { at, buffer } = reader.slices.lastRange(reader.slices.bytes)
        popQueue.moveTo(int64At(buffer, at + 20))
        return reader.count === 1 ? status : this.#read(pop, popQueue, view, reader.count >> 1)
      }
      if (!this.#advancePastSkipped(pop, popQueue, status, queueOffset)) return status
    }
  }

  /** Moves the position past what the last read has skipped. Returns whether to read again. */
  #advancePastSkipped(pop: ValidatedPop, popQueue: PopQueue, status: ReadStatus, from: number): boolean {
    const { nextBeginOffset } = this.#parts.store.reader
    if (nextBeginOffset === from) return false
    const isElsewhere = SKIP_STATUSES.includes(status)
    if (isElsewhere || status === 'loading') popQueue.moveTo(nextBeginOffset)
    return isElsewhere && !(status === 'NO_MATCHED_MESSAGE' && this.#chargeFilterBudget(pop, from))
  }

  /** Charges the filter budget for the entries that the last read skipped. Returns whether the filter must pause. */
  #chargeFilterBudget({ filter }: ValidatedPop, from: number): boolean {
    const { filterBudget, store } = this.#parts
    filterBudget.skipped(store.reader.nextBeginOffset - from)
    return filterBudget.isSpent(filter)
  }

  #copyFilter(
    permit: ReadPermit | undefined,
    { queue: { topic } }: QueueView,
    pop?: ValidatedPop,
  ): CopyFilter | undefined {
    return copyFilterOf(this.#parts.retryOwners, permit, {
      topic,
      use: 'consume',
      group: pop?.request.group,
      next: pop?.filter,
    })
  }

  /**
   * Ends the read at a retry that this client may not see. The retry stays in its queue.
   * @throws MqError noPermission if the pop is for that queue's topic, and has found nothing
   */
  #endAtHiddenRetry(
    pop: ValidatedPop,
    { queue }: QueueView,
    copies: CopyFilter,
    status: ReadStatus,
  ): ReadStatus {
    if (status === 'NO_MATCHED_MESSAGE' && queue.topic === pop.topic.name) throw hiddenCopyError(queue.topic)
    const { reader } = this.#parts.store
    copies.endAtStop(reader)
    reader.maxOffset = reader.nextBeginOffset
    return status
  }

  #readFor(group: string, view: QueueView, wanted: ReadRequest): ReadStatus {
    const { retryOwners, store } = this.#parts
    if (!isRetryTopic(view.queue.topic)) return view.read(wanted, store.reader)
    return readRetries(retryOwners, group, view, wanted, store.reader)
  }

  /**
   * Returns where the pop starts in a queue: at an offset reset by an admin, at the group's
   * position, or at the initial offset of a new group.
   */
  #startOffset(popQueue: PopQueue, view: QueueView, request: PopRequest): number {
    const { inFlight, offsets, order } = this.#parts
    const { queueId, topic } = popQueue
    const reset = offsets.takeReset(request.group, topic, queueId)
    if (reset !== undefined) {
      inFlight.reset(popQueue, reset)
      popQueue.offsets.recordReadStart(queueId, reset)
      order.clear({ group: request.group, topic, queueId })
    }
    const { position } = popQueue
    if (position !== undefined) return position
    const begin = this.#firstOffset(popQueue, view, request)
    popQueue.offsets.recordReadStart(queueId, begin)
    popQueue.moveTo(begin)
    return begin
  }

  /** Returns a new group's start offset, by the rules of RocketMQ's PopMessageProcessor.getInitOffset. */
  #firstOffset({ topic, queueId }: PopQueue, view: QueueView, request: PopRequest): number {
    const { queries, settings } = this.#parts
    if (!request.isFromEnd || popOriginOf(topic) !== '0') return view.start
    if (request.isEndExact) return view.queue.maxOffset
    if (settings.pop.initPopOffsetByCheckMsgInMem && queries.isYoung({ topic, queueId })) return 0
    return Math.max(view.queue.maxOffset - 1, 0)
  }

  /** Registers the messages found as held by the client. */
  #registerHeld(
    pop: ValidatedPop,
    popQueue: PopQueue,
    found: { readonly startIndex: number; readonly queueOffsets: number[] },
    result: PopResult,
  ): void {
    const { inFlight, offsets, order, store } = this.#parts
    const { attemptId, connectionId = -1, invisibleMs, isOrdered } = pop.request
    const { group, queueId, topic } = popQueue
    const startOffset = popQueue.position ?? 0
    const { popTimeMs } = result
    const { queueOffsets } = found
    const taken = { popTimeMs, invisibleMs, queueOffsets }
    const { enableRetryTopicV2, popResponseReturnActualRetryTopic } = this.#parts.settings.pop
    const isRetry = topic !== pop.topic.name
    const shown = isRetry && !enableRetryTopicV2 ? aliasOf(popQueue) : popQueue
    // Rewrite the messages before registering them, because rewriting may fail.
    if (isRetry && (!popResponseReturnActualRetryTopic || shown.topic !== topic))
      this.#rewriteRetries(pop, { shown, startOffset, startIndex: found.startIndex }, result)
    // Store the offset first, or a crash could bring earlier messages back with a delivery count of 0.
    if (isOrdered) offsets.journalCommitNow(popQueue.offsets, queueId)
    const consumedCounts = isOrdered
      ? order.take({ group, topic, queueId }, { ...taken, attemptId }, popTimeMs)
      : undefined
    if (isOrdered) popQueue.orderedConnectionId = connectionId
    else {
      const { nextBeginOffset: nextOffset } = store.reader
      const point = inFlight.take(popQueue, { ...taken, startOffset, nextOffset })
      point.connectionId = connectionId
      result.checkPoints.push(point)
    }
    result.queues.push({
      topic: shown.topic,
      queueId: shown.queueId,
      startOffset,
      queueOffsets,
      consumedCounts,
    })
  }

  /**
   * Copies the messages that the reader found.
   * @returns the queue offsets, and the index of the first copy
   * @throws MqError badRecord if the log is damaged: the records after the damaged one cannot be
   *   separated
   */
  #copyFound(result: PopResult): { startIndex: number; queueOffsets: number[] } {
    const { slices } = this.#parts.store.reader
    const bytes = Buffer.allocUnsafe(slices.bytes)
    slices.copyTo(bytes, 0)
    const startIndex = result.bodies.length
    result.bodies.push(bytes)
    result.bytes += bytes.length
    const queueOffsets: number[] = []
    for (let at = 0; at < bytes.length; at += int32At(bytes, at)) {
      const recordBytes = int32At(bytes, at)
      if (recordBytes < RECORD_BYTES_MIN || recordBytes > bytes.length - at)
        throw new MqError(
          'badRecord',
          `the log contains a record with an invalid length of ${recordBytes} bytes`,
        )
      queueOffsets.push(int64At(bytes, at + 20))
    }
    return { startIndex, queueOffsets }
  }

  /** Rewrites messages of a retry topic to carry their original topic's name and their receipt handle. */
  #rewriteRetries(
    pop: ValidatedPop,
    place: { shown: TopicQueue; startOffset: number; startIndex: number },
    result: PopResult,
  ): void {
    const bytes = result.bodies[place.startIndex] ?? Buffer.alloc(0)
    const { popTimeMs } = result
    const { brokerName, pop: settings } = this.#parts.settings
    const { queueId, topic } = place.shown
    const record = this.#record
    const rewritten: Buffer[] = []
    for (let at = 0; at < bytes.length; at += record.bytes) {
      const offset = int64At(bytes, at + 28)
      if (record.read(bytes, at, bytes.length, offset) !== 'message') {
        throw new MqError('badRecord', `invalid record in the log at ${offset}: ${record.reason}`)
      }
      const { queueOffset } = record
      const handle = popHandleText({
        startOffset: place.startOffset,
        popTimeMs,
        invisibleMs: pop.request.invisibleMs,
        reviveQueueId: pop.request.isOrdered ? ORDER_REVIVE_QUEUE_ID : 0,
        origin: popOriginOf(topic),
        brokerName,
        queueId,
        queueOffset,
      })
      const property = `${PropertyName.POP_CK}\u0001${handle}\u0002`
      // Without room for the handle, keep the retry topic's name: clients then build the handle themselves.
      const hasRoom =
        record.propertiesEnd - record.propertiesAt + Buffer.byteLength(property) < PROPERTIES_BYTES_MAX
      rewritten.push(
        hasRoom && !settings.popResponseReturnActualRetryTopic
          ? rewriteRecord(record, pop.topic.queues.topicBytes, property, queueId)
          : rewriteRecord(record, Buffer.from(topic), '', queueId),
      )
    }
    result.bodies.splice(place.startIndex, 1, ...rewritten)
  }
}
