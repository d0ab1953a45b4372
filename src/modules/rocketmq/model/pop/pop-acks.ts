import { MqError } from '../../../../base/errors.ts'
import type { Clock } from '../../../../base/host.ts'
import { forChunksInSteps, mapInSteps, type Steps } from '../../../../base/steps.ts'
import type { Metadata } from '../../../../broker/tables/metadata/metadata.ts'
import type { TopicTable } from '../../../../broker/tables/metadata/topic-table.ts'
import type { ConsumerOffsets } from '../../../../broker/topics/offsets/consumer-offsets.ts'
import type { OffsetQueries } from '../../../../broker/topics/offsets/offset-queries.ts'
import type { BrokerStats } from '../../../../broker/topics/stats/broker-stats.ts'
import { ORDER_REVIVE_QUEUE_ID, popTopicOf } from '../../../../protocol/message/pop-handle.ts'
import type { BatchAck } from '../bodies/batch-ack.ts'
import { PopCheckPoint } from './check-points/check-point.ts'
import type { InFlight } from './check-points/in-flight.ts'
import type { ReviveLog } from './check-points/revive-log.ts'
import type { UnloggedPops } from './check-points/unlogged-pops.ts'
import { withoutAlias } from './pop-alias.ts'
import type { GroupQueue, PopOrder } from './pop-order.ts'

/** A popped message, as identified by the client that holds it. */
export interface HeldMessage {
  readonly group: string
  /** The topic that contains the message: a retry topic for redelivered messages. */
  readonly topic: string
  readonly queueId: number
  readonly queueOffset: number
  /** The pop time from the receipt handle. */
  readonly popTimeMs: number
  readonly reviveQueueId: number
}

/** The fields of a receipt handle that change with the invisible time. */
export interface ChangedHandle {
  readonly popTimeMs: number
  readonly invisibleMs: number
  readonly reviveQueueId: number
}

interface PopAcksParts {
  readonly clock: Clock
  readonly topics: TopicTable
  readonly offsets: ConsumerOffsets
  readonly metadata: Metadata
  readonly stats: BrokerStats
  readonly queries: OffsetQueries
  readonly inFlight: InFlight
  readonly order: PopOrder
  readonly reviveLog: ReviveLog
  readonly unlogged: UnloggedPops
  /** Called when clients may pop from an ordered queue again. */
  readonly onFree: (queue: GroupQueue) => void
  /** Called when redelivery deadlines have changed. */
  readonly onChanged: (queue?: GroupQueue) => void
}

/** Callback with whether an acknowledgement was stored. */
export type AckDone = (isStored: boolean) => void

/**
 * Handles acknowledgements and changes of the invisible time. Requests with an outdated handle
 * succeed without effect, as in RocketMQ: another client may hold the message by then.
 */
export class PopAcks {
  readonly #parts: PopAcksParts

  constructor(parts: PopAcksParts) {
    this.#parts = parts
  }

  /**
   * Acknowledges a message.
   * @throws MqError topicNotExist, messageIllegal, noMessage
   */
  ack(given: HeldMessage, done: AckDone): void {
    const message = withoutAlias(given)
    const { min, max } = this.#check(message)
    const { queueId, queueOffset, topic } = message
    if (queueOffset < min || queueOffset > max) {
      throw new MqError(
        'noMessage',
        `topic ${topic} has no message ${queueOffset} in queue ${queueId} (offsets: ${min} to ${max})`,
      )
    }
    this.#ack(message, done)
  }

  /** Like `ack`, for a message whose dead letter is stored. */
  ackCopied(given: HeldMessage, done: AckDone): void {
    const point = this.#checkPointOf(withoutAlias(given))
    if (point) this.#parts.unlogged.copied(point)
    this.ack(given, done)
  }

  /**
   * Acknowledges messages of several pops. Skips offsets that do not exist.
   * @throws MqError invalidParameter
   */
  *ackingAll(acks: readonly BatchAck[], done: AckDone): Steps {
    const topics = yield* mapInSteps(acks, ({ consumerGroup, origin, topic }) =>
      popTopicOf(topic, consumerGroup, origin),
    )
    let waiting = 1
    let isStored = true
    const one: AckDone = (isOneStored) => {
      isStored &&= isOneStored
      waiting--
      if (waiting === 0) done(isStored)
    }
    for (const [index, ack] of acks.entries()) {
      if (index > 0) yield
      yield* forChunksInSteps(ack.offsetDiffs, (diffs) => {
        for (const message of this.#messagesOf(ack, topics[index] as string, diffs)) {
          waiting++
          this.#ack(message, one)
        }
      })
    }
    one(true)
  }

  /**
   * Sets a new invisible time for a message. After it, the message is delivered again unless it was
   * acknowledged with the new handle.
   * @param done called with the changed parts of the handle, or undefined if the change could not
   *   be stored
   * @throws MqError topicNotExist, messageIllegal, noMessage, notWritable, busy
   */
  changeInvisible(
    given: HeldMessage,
    invisibleMs: number,
    done: (handle: ChangedHandle | undefined) => void,
  ): void {
    const message = withoutAlias(given)
    const { min, max } = this.#check(message)
    const { queueOffset, reviveQueueId } = message
    if (queueOffset < min || queueOffset >= max) {
      throw new MqError(
        'noMessage',
        `topic ${message.topic} has no message ${queueOffset} (offsets: ${min} to ${max})`,
      )
    }
    const nowMs = this.#parts.clock.nowMs()
    if (reviveQueueId === ORDER_REVIVE_QUEUE_ID) {
      this.#changeOrdered(message, nowMs + invisibleMs, done)
      return
    }
    const handle = { popTimeMs: nowMs, invisibleMs, reviveQueueId }
    this.#count(message)
    const point = this.#checkPointOf(message)
    if (point) this.#change(point, queueOffset, handle, done)
    else done(handle)
  }

  /** Wall clock time at which a message is delivered again. Undefined if its handle is outdated. */
  visibleMs(given: HeldMessage): number | undefined {
    const message = withoutAlias(given)
    const { popTimeMs, queueOffset, reviveQueueId } = message
    if (reviveQueueId !== ORDER_REVIVE_QUEUE_ID) return this.#checkPointOf(message)?.dueMs
    return this.#parts.order.visibleMs(message, queueOffset, popTimeMs)
  }

  /**
   * Sets when a message is delivered again. Unlike with `changeInvisible`, its handle stays valid, also after a
   * restart.
   * @throws MqError notWritable, busy
   */
  renew(given: HeldMessage, visibleMs: number): void {
    const message = withoutAlias(given)
    const { popTimeMs, queueOffset, reviveQueueId } = message
    if (reviveQueueId === ORDER_REVIVE_QUEUE_ID) {
      this.#changeOrdered(message, visibleMs, () => undefined)
      return
    }
    const point = this.#checkPointOf(message)
    // Express the deadline relative to the pop time. The result can be negative if the clock was set back since.
    const invisibleMs = visibleMs - popTimeMs
    if (!point) return
    const renewed = this.#change(
      point,
      queueOffset,
      { popTimeMs, invisibleMs, reviveQueueId },
      () => undefined,
    )
    renewed.connectionId = point.connectionId
  }

  #ack(message: HeldMessage, done: AckDone): void {
    this.#count(message)
    if (message.reviveQueueId === ORDER_REVIVE_QUEUE_ID) {
      this.#ackOrdered(message)
      this.#parts.metadata.whenFlushed(done, this.#parts.metadata.hasRoom)
      return
    }
    const { group, queueId, queueOffset, topic } = message
    const { inFlight, unlogged } = this.#parts
    const offsets = this.#parts.offsets.find(group, topic)
    const point = inFlight.openCheckPointOf(offsets, queueId, queueOffset)
    if (offsets && !point) unlogged.confirmRepeatedAck({ offsets, queueId }, queueOffset, done)
    else if (point?.popTimeMs !== message.popTimeMs || !point.settle(queueOffset)) done(true)
    else if (!unlogged.settle(point, queueOffset, done)) this.#settle(point, queueOffset, done)
  }

  #settle(point: PopCheckPoint, queueOffset: number, done: AckDone): void {
    const { inFlight, onChanged, reviveLog } = this.#parts
    reviveLog.settle(point, queueOffset, (isStored) => {
      if (isStored) inFlight.settled(point, queueOffset)
      else {
        point.reopen(queueOffset)
        inFlight.postpone(point, point.dueMs)
        onChanged()
      }
      if (isStored) this.#parts.unlogged.whenPassed(point, queueOffset, done)
      else done(false)
    })
  }

  #change(
    from: PopCheckPoint,
    queueOffset: number,
    handle: ChangedHandle,
    done: (handle: ChangedHandle | undefined) => void,
  ): PopCheckPoint {
    const { inFlight, onChanged, reviveLog, stats, unlogged } = this.#parts
    const { invisibleMs, popTimeMs } = handle
    const taken = { startOffset: queueOffset, queueOffsets: [queueOffset], popTimeMs, invisibleMs }
    const point = new PopCheckPoint(from.queue, taken)
    if (unlogged.change(from, point)) {
      done(handle)
      return point
    }
    reviveLog.putPoint(point, (isStored, reviveOffset) => {
      from.changeCount--
      if (isStored) {
        if (!inFlight.change(point, queueOffset, reviveOffset))
          this.#settle(point, queueOffset, () => undefined)
        onChanged()
      }
      done(isStored ? handle : undefined)
    })
    stats.checkPointed(from.queue.offsets)
    from.changeCount++
    return point
  }

  /** Counts an ack in the statistics, even one with an outdated handle, as RocketMQ does. */
  #count({ group, topic }: HeldMessage): void {
    const offsets = this.#parts.offsets.find(group, topic)
    if (offsets) this.#parts.stats.acked(offsets)
  }

  /** @throws MqError messageIllegal if the last pop did not take the message */
  #ackOrdered(message: HeldMessage): void {
    const { clock, offsets, onChanged, onFree, order } = this.#parts
    const { group, popTimeMs, queueId, queueOffset, topic } = message
    const groupOffsets = offsets.of(group, topic)
    if (queueOffset < (groupOffsets.get(queueId) ?? 0)) return
    const next = order.ack(message, queueOffset, popTimeMs)
    if (next === 'unknown') {
      throw new MqError(
        'messageIllegal',
        `the last pop did not take offset ${queueOffset} of queue ${queueId} of topic ${topic}`,
      )
    }
    if (next === 'stale') return
    if (!offsets.hasReset(group, topic, queueId)) groupOffsets.commit(queueId, next)
    onChanged(message)
    if (!order.isBlocked(message, undefined, clock.nowMs())) onFree(message)
  }

  #changeOrdered(message: HeldMessage, visibleMs: number, done: (handle: ChangedHandle) => void): void {
    const { metadata, offsets, onChanged, order } = this.#parts
    const { group, popTimeMs, queueId, queueOffset, reviveQueueId, topic } = message
    if (queueOffset >= (offsets.find(group, topic)?.get(queueId) ?? 0)) {
      order.changeVisible(message, queueOffset, popTimeMs, visibleMs)
      onChanged(message)
    }
    metadata.whenFlushed(done, { popTimeMs, invisibleMs: visibleMs - popTimeMs, reviveQueueId })
  }

  /** Returns the check point of the message, if the handle is current. */
  #checkPointOf({ group, popTimeMs, queueId, queueOffset, topic }: HeldMessage): PopCheckPoint | undefined {
    const { inFlight, offsets } = this.#parts
    const point = inFlight.openCheckPointOf(offsets.find(group, topic), queueId, queueOffset)
    return point?.popTimeMs === popTimeMs ? point : undefined
  }

  #messagesOf(ack: BatchAck, shown: string, offsetDiffs: readonly number[]): HeldMessage[] {
    const { consumerGroup: group, popTimeMs, reviveQueueId, startOffset } = ack
    const { queueId, topic } = withoutAlias({ group, topic: shown, queueId: ack.queueId })
    const { queries, topics } = this.#parts
    if (queueId < 0 || queueId >= (topics.get(topic)?.readQueueNums ?? 0)) return []
    const [min, max] = [queries.min({ topic, queueId }), queries.max({ topic, queueId })]
    return offsetDiffs
      .map((diff) => startOffset + diff)
      .filter((offset) => offset >= min && offset <= max)
      .map((queueOffset) => ({ group, topic, queueId, queueOffset, popTimeMs, reviveQueueId }))
  }

  #check({ queueId, topic }: HeldMessage): { min: number; max: number } {
    const { queries, topics } = this.#parts
    const { readQueueNums } = topics.require(topic)
    if (queueId < 0 || queueId >= readQueueNums) {
      throw new MqError(
        'messageIllegal',
        `topic ${topic} has no queue ${queueId} (readQueueNums: ${readQueueNums})`,
      )
    }
    return { min: queries.min({ topic, queueId }), max: queries.max({ topic, queueId }) }
  }
}
