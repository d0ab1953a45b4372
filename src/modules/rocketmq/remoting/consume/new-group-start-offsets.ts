import type { Clock } from '../../../../base/host.ts'
import type { Peer } from '../../../../base/peer.ts'
import { forEachInSteps, mapInSteps, type Steps } from '../../../../base/steps.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { ConsumeFromWhere, ConsumerData } from '../../../../protocol/body/heartbeat-data.ts'
import { retryTopicOf } from '../../../../protocol/model/names.ts'
import type { TopicQueue } from '../../../../protocol/model/topic-queue.ts'
import type { PendingEndOffsets } from './pending-end-offsets.ts'

/** How long start offsets are kept. A new group's clients rebalance within this time: at least every 20 seconds. */
const START_OFFSETS_TTL_MS = 60_000

/** Maximum number of stored start offsets, over all groups and queues. */
const QUEUES_MAX = 100_000

const MODES_NOT_FROM_END: ReadonlySet<ConsumeFromWhere> = new Set([
  'CONSUME_FROM_FIRST_OFFSET',
  'CONSUME_FROM_TIMESTAMP',
])

/** The end offsets of a topic's queues when a group first subscribed to it, by queue id. */
interface TopicStart {
  readonly ends: readonly number[]
  readonly untilMs: number
}

/**
 * Stores the start offsets of new groups that start at the end of their queues. RocketMQ's clients
 * request these offsets up to a second after `start()` has returned, and the group would miss
 * messages sent in between. Their first heartbeat is sent during `start()`, so the ends at that
 * time are used.
 */
export class NewGroupStartOffsets {
  readonly #broker: Broker
  readonly #clock: Clock
  readonly #startEnds: PendingEndOffsets
  /** The start offsets by group and topic, oldest first. */
  readonly #startOffsets = new Map<string, TopicStart>()
  #queueCount = 0

  /** @param startEnds receives the end offsets that clients are about to request */
  constructor(broker: Broker, startEnds: PendingEndOffsets) {
    this.#broker = broker
    this.#clock = broker.host.clock
    this.#startEnds = startEnds
  }

  /**
   * Called for each heartbeat before the broker handles it, so that topics which are new to a group
   * can be recognised.
   */
  *takingHeartbeat(peer: Peer, consumers: readonly ConsumerData[]): Steps {
    for (const { consumeFromWhere, groupName, messageModel, subscriptionDataSet } of consumers) {
      if (MODES_NOT_FROM_END.has(consumeFromWhere)) continue
      const group = this.#broker.clients.consumerGroup(groupName)
      const isMember = group?.hasMember(peer.id) === true
      for (const { topic } of subscriptionDataSet) {
        if ((isMember && group.subscription(topic)) || topic === retryTopicOf(groupName)) continue
        if (messageModel === 'BROADCASTING') yield* this.#storeBroadcastStarts(peer, topic)
        else yield* this.#storeStartOffsets(groupName, topic)
        yield
      }
    }
  }

  /** Called when a client is told that its group has no offset in a queue. The client then requests the queue's end. */
  offsetNotFound(peer: Peer, group: string, queue: TopicQueue): void {
    const start = this.#startOffsets.get(keyOf(group, queue.topic))
    const end = this.#broker.queries.max(queue)
    const isKnown = start !== undefined && start.untilMs > this.#clock.monoMs()
    this.#startEnds.rememberEnd(
      peer,
      queue,
      Math.min(end, (isKnown ? start.ends[queue.queueId] : undefined) ?? end),
    )
  }

  /** Stores a topic's end offsets as the start for a broadcasting client, which keeps its own offsets. */
  *#storeBroadcastStarts(peer: Peer, topic: string): Steps {
    const ends = yield* this.#queueEndOffsets(topic)
    yield* forEachInSteps(ends.entries(), ([queueId, end]) => {
      this.#startEnds.rememberEnd(peer, { topic, queueId }, end)
    })
  }

  *#storeStartOffsets(group: string, topic: string): Steps {
    const nowMs = this.#clock.monoMs()
    for (const [key, { untilMs }] of this.#startOffsets) {
      if (untilMs > nowMs && this.#queueCount <= QUEUES_MAX) break
      this.#forget(key)
    }
    const key = keyOf(group, topic)
    // The start offsets were already stored at the heartbeat of the group's first client.
    if (this.#startOffsets.has(key)) return
    if (this.#hasAllOffsets(group, topic)) return
    const ends = yield* this.#queueEndOffsets(topic)
    // Check again, because another client may have stored them during the yield.
    if (this.#startOffsets.has(key)) return
    this.#startOffsets.set(key, { ends, untilMs: nowMs + START_OFFSETS_TTL_MS })
    this.#queueCount += ends.length
  }

  #forget(key: string): void {
    this.#queueCount -= this.#startOffsets.get(key)?.ends.length ?? 0
    this.#startOffsets.delete(key)
  }

  #hasAllOffsets(group: string, topic: string): boolean {
    const offsets = this.#broker.offsets.find(group, topic)
    const length = this.#broker.topics.get(topic)?.readQueueNums ?? 0
    for (let queueId = 0; queueId < length; queueId++) if (offsets?.get(queueId) === undefined) return false
    return true
  }

  #queueEndOffsets(topic: string): Steps<number[]> {
    const length = this.#broker.topics.get(topic)?.readQueueNums ?? 0
    const existing = this.#broker.store.queues.finderOf(topic)
    return mapInSteps(Array(length).keys(), (queueId) => existing(queueId)?.maxOffset ?? 0)
  }
}

function keyOf(group: string, topic: string): string {
  return `${group} ${topic}`
}
