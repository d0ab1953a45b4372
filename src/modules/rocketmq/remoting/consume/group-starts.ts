import type { Clock } from '../../../../base/host.ts'
import type { Peer } from '../../../../base/peer.ts'
import { forEachInSteps, mapInSteps, type Steps } from '../../../../base/steps.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { ConsumeFromWhere, ConsumerData } from '../../../../protocol/body/heartbeat-data.ts'
import { retryTopicOf } from '../../../../protocol/model/names.ts'
import type { TopicQueue } from '../../../../protocol/model/topic-queue.ts'
import type { StartEnds } from './start-ends.ts'

/**
 * Clients of a new group have rebalanced within this time, because they do it at least every 20
 * seconds.
 */
const KEPT_MS = 60_000

/** Maximum number of queues of all groups. */
const QUEUES_MAX = 100_000

const NOT_AT_END: ReadonlySet<ConsumeFromWhere> = new Set([
  'CONSUME_FROM_FIRST_OFFSET',
  'CONSUME_FROM_TIMESTAMP',
])

/** Ends of a topic's queues when a group first subscribed to it, by queue id. */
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
export class GroupStarts {
  readonly #broker: Broker
  readonly #clock: Clock
  readonly #startEnds: StartEnds
  /** By group and topic, oldest first. */
  readonly #starts = new Map<string, TopicStart>()
  #queueCount = 0

  /** @param startEnds receives the ends that clients are about to request */
  constructor(broker: Broker, startEnds: StartEnds) {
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
      if (NOT_AT_END.has(consumeFromWhere)) continue
      const group = this.#broker.clients.consumerGroup(groupName)
      const isMember = group?.hasMember(peer.id) === true
      for (const { topic } of subscriptionDataSet) {
        if ((isMember && group.subscription(topic)) || topic === retryTopicOf(groupName)) continue
        if (messageModel === 'BROADCASTING') yield* this.#noteBroadcasting(peer, topic)
        else yield* this.#noteStart(groupName, topic)
        yield
      }
    }
  }

  /**
   * Called when a client gets the response that its group has no offset in a queue. Next, it
   * requests the end of the queue.
   */
  offsetNotFound(peer: Peer, group: string, queue: TopicQueue): void {
    const start = this.#starts.get(keyOf(group, queue.topic))
    const end = this.#broker.queries.max(queue)
    const isKnown = start !== undefined && start.untilMs > this.#clock.monoMs()
    this.#startEnds.note(peer, queue, Math.min(end, (isKnown ? start.ends[queue.queueId] : undefined) ?? end))
  }

  /**
   * Broadcasting clients store their offsets themselves, and request the end without requesting an
   * offset first.
   */
  *#noteBroadcasting(peer: Peer, topic: string): Steps {
    const ends = yield* this.#endsOf(topic)
    yield* forEachInSteps(ends.entries(), ([queueId, end]) => {
      this.#startEnds.note(peer, { topic, queueId }, end)
    })
  }

  *#noteStart(group: string, topic: string): Steps {
    const nowMs = this.#clock.monoMs()
    for (const [key, { untilMs }] of this.#starts) {
      if (untilMs > nowMs && this.#queueCount <= QUEUES_MAX) break
      this.#forget(key)
    }
    const key = keyOf(group, topic)
    // the start was stored at the heartbeat of the group's first client
    if (this.#starts.has(key)) return
    if (this.#hasAllOffsets(group, topic)) return
    const ends = yield* this.#endsOf(topic)
    // another client may have been faster
    if (this.#starts.has(key)) return
    this.#starts.set(key, { ends, untilMs: nowMs + KEPT_MS })
    this.#queueCount += ends.length
  }

  #forget(key: string): void {
    this.#queueCount -= this.#starts.get(key)?.ends.length ?? 0
    this.#starts.delete(key)
  }

  #hasAllOffsets(group: string, topic: string): boolean {
    const offsets = this.#broker.offsets.find(group, topic)
    const length = this.#broker.topics.get(topic)?.readQueueNums ?? 0
    for (let queueId = 0; queueId < length; queueId++) if (offsets?.get(queueId) === undefined) return false
    return true
  }

  #endsOf(topic: string): Steps<number[]> {
    const length = this.#broker.topics.get(topic)?.readQueueNums ?? 0
    const existing = this.#broker.store.queues.finderOf(topic)
    return mapInSteps(Array(length).keys(), (queueId) => existing(queueId)?.maxOffset ?? 0)
  }
}

function keyOf(group: string, topic: string): string {
  return `${group} ${topic}`
}
