import { MqError } from '../../../../base/errors.ts'
import { forEachInSteps, mapInSteps, type Steps } from '../../../../base/steps.ts'
import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../../../base/work-slices.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import type { QueueView } from '../../../../broker/topics/view/queue-view.ts'
import type { OffsetChange, PreviewedMove, QueueMove } from '../../../../protocol/body/offset-moves.ts'
import type { OffsetTable } from '../../../../protocol/body/offset-table.ts'
import type { MessageQueue } from '../../../../protocol/model/message-queue.ts'

/** The target of an offset reset (INVOKE_BROKER_TO_RESET_OFFSET). */
export interface ResetRequest {
  readonly group: string
  readonly topic: string
  /** Moves the group to the first message stored at this time or later. Negative: to the end of the queue. */
  readonly timestampMs: number
  /** Whether the group may also be moved forward. If not, queues with a lower offset are not changed. */
  readonly isForced: boolean
  /** The queue to reset. Negative: all queues. */
  readonly queueId: number
  /** Exact offset, for a single queue. Undefined: by time. */
  readonly offset: number | undefined
}

/** Resets groups to a time or an offset, previews such a reset, and undoes it. */
export class OffsetReset {
  readonly #broker: Broker

  constructor(broker: Broker) {
    this.#broker = broker
  }

  /**
   * Returns the new offset for each queue.
   * @throws MqError topicNotExist, groupNotExist, invalidParameter
   */
  async plan(request: ResetRequest): Promise<Map<MessageQueue, number>> {
    const { host, queries, settings, topics } = this.#broker
    const { topic } = request
    const known = topics.require(topic)
    const { readQueueNums } = known
    const slices = new WorkSlices(host.clock)
    const wanted = new Map<MessageQueue, number>()
    for (const queueId of this.#queueIds(request)) {
      if (slices.isDue(STEPS_PER_CLOCK_READ)) await slices.pause()
      const queue = { topic, brokerName: settings.brokerName, queueId }
      wanted.set(queue, await this.#requestedOffset(queue, request))
    }
    const table = new Map<MessageQueue, number>()
    for (const [queue, offset] of wanted) {
      if (slices.isDue()) await slices.pause()
      const target = this.#targetOffset(queue, request, offset)
      // Include a queue beyond `readQueueNums` only if it has messages that the group would consume again.
      if (queue.queueId < readQueueNums || target < queries.max(queue)) table.set(queue, target)
    }
    this.#requireTopic(known)
    this.#requireGroup(request.group)
    if (request.queueId < 0 || table.size > 0) return table
    throw new MqError(
      'invalidParameter',
      `topic ${topic} has no queue ${request.queueId} (readQueueNums: ${readQueueNums})`,
    )
  }

  /**
   * Returns the changes that the result of `plan` would make in each queue.
   * @throws MqError as `checkMovable`
   */
  previewing({ group }: ResetRequest, table: OffsetTable): Steps<PreviewedMove[]> {
    this.checkMovable(group)
    const { queries } = this.#broker
    return mapInSteps(table, ([queue, after]) => ({
      queueId: queue.queueId,
      before: this.#currentOffset(group, queue),
      after,
      minOffset: this.#viewOf(group, queue)?.start ?? 0,
      maxOffset: queries.max(queue),
    }))
  }

  /**
   * Resets the offsets. The group's next pull of each queue returns the new offset, whatever offset
   * it requests.
   * @throws MqError topicNotExist, groupNotExist if it is deleted meanwhile
   */
  *applying(request: ResetRequest, table: OffsetTable): Steps {
    const { closingQueues, claims, offsets, features, queries, topics } = this.#broker
    const { group, isForced } = request
    const known = topics.require(request.topic)
    this.checkMovable(group)
    yield* this.recordingReset(request, table)
    yield* forEachInSteps(table, ([queue, offset]) => {
      this.#requireTopic(known)
      this.#requireGroup(group)
      // Check again, because the group may have committed since the plan was made.
      if (!isForced && offset >= (this.#currentOffset(group, queue) ?? Number.POSITIVE_INFINITY)) return
      offsets.reset(group, queue.topic, queue.queueId, offset)
      for (const feature of features) feature.offsetReplaced?.(group, queue)
      // The offset has expired for this group, but the topic still retains it, so give the group the topic's retention.
      if (offset < queries.min(queue) && offset >= (this.#broker.views.at(queue, 'all')?.start ?? 0))
        claims.assignScope(group, 'topic')
    })
    closingQueues.reopen(this.#requireTopic(known))
  }

  /** @throws MqError invalidParameter if the group has members that would not follow a reset */
  checkMovable(group: string): void {
    this.#broker.claims.refuseChange(group, 'move')
  }

  /** Records a reset with the previous offsets, for undo. Also used when clients perform the reset themselves. */
  *recordingReset({ group, topic }: ResetRequest, table: OffsetTable): Steps {
    const moves: QueueMove[] = []
    yield* forEachInSteps(table, ([queue, after]) => {
      const before = this.#currentOffset(group, queue)
      if (before !== after) moves.push({ queueId: queue.queueId, before, after })
    })
    this.#broker.offsetChanges.record({ kind: 'reset', group, topic, moves })
  }

  /**
   * Restores the offsets from before a change, in the queues that it moved, even if the group has consumed more since.
   * The undo is itself a change, and can be undone.
   * @throws MqError notFound, topicNotExist
   */
  *undoing(id: number): Steps<OffsetChange> {
    const { closingQueues, offsetChanges, offsets, features, queries, topics } = this.#broker
    const change = offsetChanges.get(id)
    if (!change) throw new MqError('notFound', `there is no offset change ${id}`)
    const { group, topic } = change
    const known = topics.require(topic)
    this.checkMovable(group)
    const moves = yield* mapInSteps(change.moves, ({ queueId, before }) => {
      // Clamp the offset: the topic may have been deleted and recreated with fewer messages.
      const after = before === undefined ? undefined : Math.min(before, queries.max({ topic, queueId }))
      return { queueId, before: offsets.find(group, topic)?.get(queueId), after }
    })
    const noted = offsetChanges.record({ kind: 'undo', group, topic, moves })
    yield* forEachInSteps(moves, ({ queueId, after }) => {
      this.#requireTopic(known)
      if (after === undefined) offsets.forget(group, topic, queueId)
      else offsets.reset(group, topic, queueId, after)
      for (const feature of features) feature.offsetReplaced?.(group, { topic, queueId })
    })
    closingQueues.reopen(this.#requireTopic(known))
    return noted
  }

  /** Returns the ids of the queues to reset. Queues beyond `readQueueNums` count only for server-side resets. */
  #queueIds({ group, queueId, topic }: ResetRequest): Iterable<number> {
    const { closingQueues, settings, topics } = this.#broker
    const known = topics.require(topic)
    this.#requireGroup(group)
    const closed =
      (settings.useServerSideResetOffset ?? true) ? closingQueues.closedQueuesWithMessages(known, group) : []
    if (queueId < 0) return idsOf(known.readQueueNums, closed)
    return queueId < known.readQueueNums || closed.includes(queueId) ? [queueId] : []
  }

  #requireGroup(group: string): void {
    if (!this.#broker.groups.get(group))
      throw new MqError('groupNotExist', `subscription group ${group} does not exist`)
  }

  #requireTopic(topic: Topic): Topic {
    if (topic.isDeleted) throw new MqError('topicNotExist', `topic ${topic.name} was deleted meanwhile`)
    return topic
  }

  /**
   * Returns the part of a queue that the group can read; the widest view if no protocol uses the group yet. A reset
   * must stay inside it, or consumers would choose an offset themselves, and might skip everything.
   */
  #viewOf(group: string, queue: MessageQueue): QueueView | undefined {
    const { views } = this.#broker
    return views.at(queue, views.scopeOf(group) ?? 'all')
  }

  #currentOffset(group: string, { topic, queueId }: MessageQueue): number | undefined {
    return this.#broker.offsets.find(group, topic)?.get(queueId)
  }

  #targetOffset(queue: MessageQueue, request: ResetRequest, found: number): number {
    const wanted = Math.min(found, this.#broker.queries.max(queue))
    const current = this.#currentOffset(request.group, queue)
    return request.isForced || current === undefined || wanted < current ? wanted : current
  }

  async #requestedOffset(
    queue: MessageQueue,
    { group, offset, queueId, timestampMs }: ResetRequest,
  ): Promise<number> {
    const { queries } = this.#broker
    if (queueId < 0 || offset === undefined) {
      return timestampMs < 0 ? queries.max(queue) : (this.#viewOf(group, queue)?.offsetAt(timestampMs) ?? 0)
    }
    const [min, max] = [this.#viewOf(group, queue)?.start ?? 0, queries.max(queue)]
    if (offset >= min && offset <= max) return offset
    throw new MqError(
      'invalidParameter',
      `offset must be from ${min} to ${max} in queue ${queueId} of topic ${queue.topic}, got ${offset}`,
    )
  }
}

function* idsOf(openCount: number, closed: readonly number[]): Generator<number> {
  yield* Array(openCount).keys()
  yield* closed
}
