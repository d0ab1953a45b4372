import type { ConsumeQueue } from '../../../../broker/topics/view/queue-view.ts'
import type { QueueFollower, QueueWatches } from '../../../../broker/topics/view/queue-watches.ts'
import type { Draft } from '../codec/schema.ts'
import type { PartitionResponse, TopicReference, WantedPartition } from './fetch-api.ts'
import type { FetchedTopic } from './fetched-partition.ts'
import type { TopicStamp } from './topic-stamp.ts'

/** A topic of a fetch session. */
export interface SessionTopic extends TopicReference {
  readonly session: { activate(partition: SessionPartition): void }
  readonly partitions: Map<number, SessionPartition>
  /** From the last fetch that could read it. */
  found: FetchedTopic | undefined
  stamp: TopicStamp | undefined
}

/** A partition of a fetch session: what the client has requested last, and the bounds that it knows. */
export class SessionPartition implements QueueFollower {
  readonly of: SessionTopic
  wanted: WantedPartition
  /** Whether it may have changed since a fetch took it. */
  isChanged = false
  #queue: ConsumeQueue | undefined
  #highWatermark = -1
  #lastStableOffset = -1
  #logStartOffset = -1

  constructor(of: SessionTopic, wanted: WantedPartition) {
    this.of = of
    this.wanted = wanted
  }

  changed(): void {
    this.isChanged = true
    this.of.session.activate(this)
  }

  /** Replaces the queue whose changes activate it. */
  follow(watches: QueueWatches, queue: ConsumeQueue | undefined): void {
    if (queue === this.#queue) return
    if (this.#queue) watches.unfollow(this.#queue, this)
    if (queue) watches.follow(queue, this)
    this.#queue = queue
  }

  /** @returns whether the bounds are new to the client. An error has none, so they are sent again after it */
  noteBounds(response: Draft<PartitionResponse>): boolean {
    const { highWatermark = -1, lastStableOffset = -1, logStartOffset = -1 } = response
    const isKnown =
      highWatermark === this.#highWatermark &&
      lastStableOffset === this.#lastStableOffset &&
      logStartOffset === this.#logStartOffset
    this.#highWatermark = highWatermark
    this.#lastStableOffset = lastStableOffset
    this.#logStartOffset = logStartOffset
    return !isKnown
  }

  /** Whether the client has read all that it may. An offset beyond the end can get out of range without an arrival. */
  isAtEnd(isCommitted: boolean): boolean {
    const { fetchOffset } = this.wanted
    return fetchOffset === this.#highWatermark || (isCommitted && fetchOffset === this.#lastStableOffset)
  }
}
