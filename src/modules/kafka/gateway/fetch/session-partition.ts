import type { ConsumeQueue } from '../../../../broker/topics/view/queue-view.ts'
import type { QueueFollower, QueueWatches } from '../../../../broker/topics/view/queue-watches.ts'
import type { Draft } from '../codec/schema.ts'
import type { PartitionResponse, RequestedPartition, TopicReference } from './fetch-api.ts'
import type { FetchedTopic } from './fetched-partition.ts'
import type { TopicStamp } from './topic-stamp.ts'

/** A topic of a fetch session. */
export interface SessionTopic extends TopicReference {
  readonly session: { activate(partition: SessionPartition): void }
  readonly partitions: Map<number, SessionPartition>
  /** The resolved topic, from the last fetch that was allowed to read it. */
  found: FetchedTopic | undefined
  stamp: TopicStamp | undefined
}

/** A partition in a fetch session: the client's last request for it, and the offset bounds last sent. */
export class SessionPartition implements QueueFollower {
  readonly of: SessionTopic
  wanted: RequestedPartition
  /** Whether the partition may have changed since it was last handed to a fetch. */
  isChanged = false
  #queue: ConsumeQueue | undefined
  #highWatermark = -1
  #lastStableOffset = -1
  #logStartOffset = -1

  constructor(of: SessionTopic, wanted: RequestedPartition) {
    this.of = of
    this.wanted = wanted
  }

  changed(): void {
    this.isChanged = true
    this.of.session.activate(this)
  }

  /** Sets the queue whose changes activate this partition. */
  follow(watches: QueueWatches, queue: ConsumeQueue | undefined): void {
    if (queue === this.#queue) return
    if (this.#queue) watches.unfollow(this.#queue, this)
    if (queue) watches.follow(queue, this)
    this.#queue = queue
  }

  /** Stores the high watermark, last stable and start offsets. An error resets them. @returns whether they changed */
  updateBounds(response: Draft<PartitionResponse>): boolean {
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

  /** Whether the client's fetch offset is exactly the partition's readable end, so only new records affect it. */
  isAtEnd(isCommitted: boolean): boolean {
    const { fetchOffset } = this.wanted
    return fetchOffset === this.#highWatermark || (isCommitted && fetchOffset === this.#lastStableOffset)
  }
}
