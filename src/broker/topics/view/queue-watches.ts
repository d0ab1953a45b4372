import { DeadlineBuckets } from '../../../base/deadline-buckets.ts'
import { DeadlineTimer } from '../../../base/deadline-timer.ts'
import type { Clock } from '../../../base/host.ts'
import { MultiMap } from '../../../base/multi-map.ts'
import type { Arrivals } from '../../../store/consume-queue/arrivals.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { TopicTable } from '../../tables/metadata/topic-table.ts'

/** Resolution of deadlines. It must be short: clients that batch small responses wait only a few milliseconds. */
const TICK_MS = 10

/** A request that waits for messages in any of several queues. Its methods must not throw. */
export interface QueueWatch {
  /** The watched queues, without duplicates. */
  readonly queues: readonly ConsumeQueue[]
  /** Monotonic time at which the watch ends. */
  readonly deadlineMs: number
  /** Called when one of the queues has more to read. The watch continues. */
  arrived(): void
  /** Called when the deadline has passed, or the topic of a watched queue is deleted. */
  ended(): void
}

/** A listener on a queue that, unlike a `QueueWatch`, stays registered between requests. */
export interface QueueFollower {
  /** Called when the queue has more to read, or its topic is deleted. It must not throw. */
  changed(): void
}

interface QueueWatchesParts {
  readonly clock: Clock
  readonly arrivals: Arrivals
  readonly topics: TopicTable
  /** Runs a callback once in this turn, before anything is sent. */
  readonly addWork: (callback: () => void) => void
}

/** Long polling for requests that read many queues, and may keep waiting after the first message. */
export class QueueWatches {
  readonly #clock: Clock
  readonly #byQueue = new MultiMap<ConsumeQueue, QueueWatch>()
  readonly #followers = new MultiMap<ConsumeQueue, QueueFollower>()
  readonly #deadlines = new DeadlineBuckets<QueueWatch>(TICK_MS)
  readonly #timer: DeadlineTimer
  /** Topics that were deleted in this turn. */
  readonly #deletedTopics = new Set<string>()

  constructor(parts: QueueWatchesParts) {
    this.#clock = parts.clock
    this.#timer = new DeadlineTimer(parts.clock, this.#endExpiredWatches)
    parts.arrivals.listen((queue) => {
      if (this.#deadlines.count > 0) for (const watch of this.#byQueue.of(queue)) watch.arrived()
      this.#notify(queue)
    })
    parts.topics.followRemovals(({ name, queues }) => {
      for (const queue of queues.queues) if (queue) this.#notify(queue)
      if (this.#deletedTopics.size === 0) parts.addWork(this.#endDeleted)
      this.#deletedTopics.add(name)
    })
  }

  add(watch: QueueWatch): void {
    for (const queue of watch.queues) {
      if (this.#byQueue.countOf(queue) === 0) queue.waiterCount++
      this.#byQueue.add(queue, watch)
    }
    this.#deadlines.add(watch, watch.deadlineMs)
    this.#timer.fireBy(Math.ceil(watch.deadlineMs / TICK_MS) * TICK_MS)
  }

  /** Removes a watch that has not ended, without calling it. */
  delete(watch: QueueWatch): void {
    this.#deadlines.delete(watch)
    for (const queue of watch.queues) {
      this.#byQueue.delete(queue, watch)
      if (this.#byQueue.countOf(queue) === 0) queue.waiterCount--
    }
  }

  follow(queue: ConsumeQueue, follower: QueueFollower): void {
    queue.waiterCount++
    this.#followers.add(queue, follower)
  }

  unfollow(queue: ConsumeQueue, follower: QueueFollower): void {
    queue.waiterCount--
    this.#followers.delete(queue, follower)
  }

  /** Ends all watches, because the broker is shutting down. */
  stop(): void {
    this.#timer.cancel()
    this.#end(this.#deadlines.items())
  }

  #notify(queue: ConsumeQueue): void {
    if (this.#followers.countOf(queue) > 0)
      for (const follower of this.#followers.of(queue)) follower.changed()
  }

  #end(watches: Iterable<QueueWatch>): void {
    for (const watch of [...watches]) {
      this.delete(watch)
      watch.ended()
    }
  }

  readonly #endDeleted = (): void => {
    const isAffected = ({ queues }: QueueWatch): boolean =>
      queues.some(({ topic }) => this.#deletedTopics.has(topic))
    this.#end([...this.#deadlines.items()].filter(isAffected))
    this.#deletedTopics.clear()
  }

  readonly #endExpiredWatches = (): number | undefined => {
    this.#end(this.#deadlines.takeDueItems(this.#clock.monoMs()))
    return this.#deadlines.nextMs
  }
}
