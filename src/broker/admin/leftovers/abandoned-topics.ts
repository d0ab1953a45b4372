import { messageOf } from '../../../base/errors.ts'
import type { Host } from '../../../base/host.ts'
import type { Scope } from '../../../base/scope.ts'
import { WorkSlices } from '../../../base/work-slices.ts'
import { groupOfTopic, isRetryTopic, retryTopicOf } from '../../../protocol/model/names.ts'
import { retryTopicsOf } from '../../../protocol/model/retry-owner.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import { UnreadableQueueError } from '../../../store/consume-queue/unreadable-queues.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { TimerSchedule } from '../../send/timer/timer-schedule.ts'
import type { SubscriptionGroupTable } from '../../tables/metadata/subscription-group-table.ts'
import type { TopicTable } from '../../tables/metadata/topic-table.ts'
import type { ClientRegistry } from '../../topics/clients/client-registry.ts'
import type { ConsumerOffsets } from '../../topics/offsets/consumer-offsets.ts'
import type { InFlightMessages } from '../../topics/offsets/in-flight-messages.ts'
import type { QueueViews } from '../../topics/view/queue-views.ts'

/** The parts of a broker that are used here. */
export interface AbandonedParts {
  readonly host: Host
  readonly scope: Scope
  readonly store: MessageStore
  readonly topics: TopicTable
  readonly groups: SubscriptionGroupTable
  readonly offsets: ConsumerOffsets
  readonly clients: ClientRegistry
  readonly inFlight: InFlightMessages
  readonly timers: TimerSchedule
  readonly views: QueueViews
}

/** Deletes a topic, unless `isStillWanted` cancels that after the Raft commit. Returns undefined if already done. */
type DeleteTopic = (topic: string, isStillWanted: () => boolean) => Promise<void> | undefined

/**
 * Cleans up the topics of deleted consumer groups, and the queues that delayed messages have created for a missing
 * topic. Each is deleted once it has no unread message.
 */
export class AbandonedTopics {
  /** Whether the broker works as a master, so that it has its tables and may change them. */
  isActive = false
  readonly #broker: AbandonedParts
  readonly #deleteTopic: DeleteTopic

  constructor(broker: AbandonedParts, deleteTopic: DeleteTopic) {
    this.#broker = broker
    this.#deleteTopic = deleteTopic
  }

  /**
   * Returns the retry topics that a deleted group has read to their end. Must be called while the
   * group still has its offsets.
   */
  drainedRetryTopicsOf(group: string): string[] {
    const { clients, offsets, topics } = this.#broker
    // Keep the topics of an online group, because its next heartbeat would create the group again.
    if (clients.consumerGroup(group)) return []
    const ofPops = offsets.topicsOf(group).flatMap((topic) => retryTopicsOf({ group, topic }))
    return [retryTopicOf(group), ...ofPops].filter(
      (name) => topics.get(name) && this.#isAbandoned(name) && this.#isFullyConsumed(name, group),
    )
  }

  /**
   * Deletes an abandoned topic, unless it is used again before a Raft group has committed the deletion.
   * @returns undefined if it is done already
   */
  delete(name: string): Promise<void> | undefined {
    const before = this.storedCount(name)
    return this.#deleteTopic(name, () => this.#isAbandoned(name) && this.storedCount(name) === before)
  }

  /** Deletes the abandoned topics whose messages have all expired. Called after log files were deleted. */
  async deleteExpired(): Promise<void> {
    const { host, store, views } = this.#broker
    const slices = new WorkSlices(host.clock)
    for (const name of await store.queues.folders.listNames(slices)) {
      if (slices.isDue()) await slices.pause()
      if (!this.isActive || this.#broker.scope.isClosed) return
      if (!this.#isAbandoned(name) || !store.queues.has(name)) continue
      const queues = this.#queuesOf(name)
      if (!queues?.every((queue) => views.of(queue).start === queue.nextOffset)) continue
      host.log.info({ topic: name }, 'deleting the expired queues of a deleted topic or group')
      // Not awaited: the store must not wait for a Raft group, which may have lost its majority.
      this.delete(name)?.catch((error) =>
        host.log.warn({ topic: name, error: messageOf(error) }, 'could not delete expired queues'),
      )
      await slices.pause()
    }
  }

  #isAbandoned(name: string): boolean {
    const { clients, topics } = this.#broker
    if (topics.isSystem(name)) return false
    const owners = this.#possibleOwners(name)
    if (topics.get(name) && owners.length === 0) return false
    if (owners.some((group) => this.#broker.groups.get(group))) return false
    // A topic with pending timer messages stays, because deleting it would drop them.
    return clients.groupsSubscribedTo(name).length === 0 && this.#broker.timers.counts().of(name) === 0
  }

  /** Lists the groups that may own a topic: `%RETRY%a_b` can belong to group `a_b`, or to `a` popping topic `b`. */
  #possibleOwners(name: string): string[] {
    const rest = groupOfTopic(name)
    if (rest === undefined) return []
    const cuts = isRetryTopic(name) ? Array.from(rest.matchAll(/[_+]/g), ({ index }) => index) : []
    const popping = cuts.filter((at) => this.#broker.topics.get(rest.slice(at + 1)))
    return [rest, ...popping.map((at) => rest.slice(0, at))]
  }

  /** Whether this consumer group, and every other one with offsets in the topic, has consumed all its messages. */
  #isFullyConsumed(name: string, group: string): boolean {
    const { offsets, inFlight, views } = this.#broker
    const queues = this.#queuesOf(name)
    return [group, ...offsets.groupsOf(name)].every((reader) => {
      const state = offsets.find(reader, name)
      return queues?.every(
        (queue) =>
          Math.max(state?.get(queue.queueId) ?? 0, views.of(queue).start) >= queue.nextOffset &&
          !(state && inFlight.heldCount(state, queue.queueId) > 0),
      )
    })
  }

  /** The number of messages ever stored in a topic. Used to detect new messages. */
  storedCount(name: string): number {
    return this.#queuesOf(name)?.reduce((sum, { nextOffset }) => sum + nextOffset, 0) ?? Number.NaN
  }

  /** Returns a topic's queues; undefined if the disk cannot read them, which the store has logged. */
  #queuesOf(name: string): ConsumeQueue[] | undefined {
    try {
      return this.#broker.store.queues.allOf(name)
    } catch (error) {
      if (error instanceof UnreadableQueueError) return undefined
      throw error
    }
  }
}
