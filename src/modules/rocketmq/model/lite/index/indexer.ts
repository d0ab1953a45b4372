import { messageOf } from '../../../../../base/errors.ts'
import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../../../../base/work-slices.ts'
import { idOf } from '../../../../../broker/tables/metadata/topic-ids.ts'
import type { Topic } from '../../../../../broker/tables/metadata/topic-table.ts'
import type { QueueFollower, QueueWatches } from '../../../../../broker/topics/view/queue-watches.ts'
import type { LightQueueFamilies } from './families.ts'
import type { LightQueueFamily } from './family.ts'
import { IndexSource, type LightMessage, type LightQueueNamesOf } from './index-source.ts'
import { type LightQueue, UNKNOWN_POSITION } from './light-queue.ts'
import type { LiteParts } from './lite-parts.ts'

const RETRY_MS = 1000
const ENTRIES_PER_TURN = 2048

/** The index progress is stored after this many messages that belong to no light queue. */
const PROGRESS_INTERVAL = 4096

interface IndexerParts extends LiteParts {
  readonly families: LightQueueFamilies
  readonly family: LightQueueFamily
  readonly watches: QueueWatches
  readonly namesOf: LightQueueNamesOf
  /** Called when a light queue has got a message, or is deleted. */
  readonly changed: (name: string) => void
}

/**
 * Adds topics' confirmed messages to a family's light queues, in log order. Positions and index progress share one
 * journal entry. If a crash loses that entry, the same messages get the same offsets again.
 */
export class Indexer {
  readonly family: LightQueueFamily
  /** True until the indexer first reaches the log's end. Until then, clients may have offsets not yet in the index. */
  isBehind = true
  isStopped = false
  readonly #parts: IndexerParts
  readonly #slices: WorkSlices
  readonly #followedTopics = new Map<string, QueueFollower & { readonly source: IndexSource }>()
  /** Topics that may have queues that the indexer does not follow yet. */
  readonly #topicsToOpen = new Set<Topic>()
  /** The consume queues that have unread or not yet indexed messages. */
  readonly #activeSources = new Set<IndexSource>()
  #isRunning = false

  constructor(parts: IndexerParts) {
    this.#parts = parts
    this.family = parts.family
    this.#slices = new WorkSlices(parts.clock)
    void this.#run()
  }

  get sources(): IndexSource[] {
    return Array.from(this.#followedTopics.values(), ({ source }) => source)
  }

  /** Whether `sources` covers all queues of the followed topics. */
  get isComplete(): boolean {
    return this.#topicsToOpen.size === 0
  }

  /** Starts indexing a topic. Call it again when the topic gets more queues. */
  follow(topic: Topic): void {
    this.#topicsToOpen.add(topic)
    void this.#run()
  }

  /** Finds the light queues with an unindexed message stored since `sinceMs`. Works even while the index is full. */
  async queuesWithUnindexedSince(sinceMs: number): Promise<Set<LightQueue>> {
    const { namesOf, views } = this.#parts
    const found = new Set<LightQueue>()
    for (const { indexedEnd, key, topic, view } of [...this.#activeSources]) {
      const ahead = new IndexSource(key, topic, view, indexedEnd)
      for (const { end } = view; !this.isStopped && ahead.hasUnread && ahead.indexedEnd < end; ) {
        await (ahead.read(views.ranges, namesOf) ?? this.#slices.pause())
        const recent = ahead.unindexed.splice(0).filter(({ storedMs }) => storedMs >= sinceMs)
        for (const name of recent.flatMap(({ names }) => names)) {
          const queue = this.family.queues.get(name)
          if (queue) found.add(queue)
        }
      }
    }
    return found
  }

  /** Deletes a light queue, and wakes its waiting pulls, whose offsets would be wrong for a new queue of that name. */
  deleteQueue(name: string): void {
    this.family.change(['q', name])
    this.#parts.changed(name)
  }

  stop(): void {
    this.isStopped = true
    for (const source of this.sources) this.#close(source)
  }

  async #run(): Promise<void> {
    const { log, scope } = this.#parts
    if (this.#isRunning) return
    this.#isRunning = true
    do {
      try {
        await this.#slices.pause()
        await this.#openAll()
        await this.#readAhead()
        if (!this.isStopped) this.#index()
      } catch (error) {
        if (!this.isStopped)
          log.warn({ error: messageOf(error) }, 'could not index lite topics or LMQs; retrying')
        await scope.sleep(RETRY_MS)
      }
    } while (!this.isStopped && !scope.isClosed && this.#activeSources.size + this.#topicsToOpen.size > 0)
    this.isBehind = false
    this.#isRunning = false
  }

  async #openAll(): Promise<void> {
    for (const topic of this.#topicsToOpen) {
      if (!this.isStopped && !topic.isDeleted) this.#open(topic)
      this.#topicsToOpen.delete(topic)
      if (this.#slices.isDue()) await this.#slices.pause()
    }
  }

  async #readAhead(): Promise<void> {
    const { namesOf, views } = this.#parts
    for (const source of this.#activeSources) {
      if (source.topic.isDeleted) this.#close(source)
      if (source.unindexed.length > 0 || !source.hasUnread) continue
      const loading = source.read(views.ranges, namesOf)
      if (loading || this.#slices.isDue(STEPS_PER_CLOCK_READ)) await (loading ?? this.#slices.pause())
    }
  }

  #open(topic: Topic): void {
    const { store, views, watches } = this.#parts
    const count = Math.max(topic.readQueueNums, topic.config.writeQueueNums, topic.queues.queues.length)
    for (let queueId = 0; queueId < count; queueId++) {
      const key = `${idOf(topic)} ${queueId}`
      if (this.#followedTopics.has(key)) continue
      const view = views.of(store.queues.queue(topic.queues, queueId), 'log', 'uncommitted')
      const source = new IndexSource(key, topic, view, this.family.marks.get(key)?.[0] ?? 0)
      const changed = (): void => {
        this.#activeSources.add(source)
        void this.#run()
      }
      const follower = { source, changed }
      this.#followedTopics.set(key, follower)
      watches.follow(view.queue, follower)
      changed()
    }
  }

  #close(source: IndexSource): void {
    const follower = this.#followedTopics.get(source.key)
    if (follower) this.#parts.watches.unfollow(source.view.queue, follower)
    this.#followedTopics.delete(source.key)
    this.#activeSources.delete(source)
    if (!this.isStopped && this.family.marks.has(source.key)) this.family.change(['m', source.key])
  }

  #index(): void {
    const { changed, families } = this.#parts
    const lastPositions = new Map<IndexSource, number>()
    families.checkRoom('confirmed')
    let count = 0
    for (const { names, position, source, storedMs } of this.#indexableMessages()) {
      for (const name of names) {
        this.family.append(name, position, storedMs)
        changed(name)
      }
      source.unindexed.shift()
      lastPositions.set(source, position)
      count += names.length
      if (count >= ENTRIES_PER_TURN) break
    }
    if (count > 0) families.measure()
    for (const source of this.#activeSources) {
      this.#storeProgress(source, lastPositions.get(source))
      if (source.unindexed.length === 0 && !source.hasUnread) this.#activeSources.delete(source)
    }
  }

  /** Returns the messages that can be indexed now, oldest first: no source can have an older unread message. */
  #indexableMessages(): LightMessage[] {
    let horizon = this.isComplete ? Number.POSITIVE_INFINITY : UNKNOWN_POSITION
    for (const { hasUnread, readPosition } of this.#activeSources)
      if (hasUnread) horizon = Math.min(horizon, readPosition)
    return [...this.#activeSources]
      .flatMap(({ unindexed }) => unindexed.filter(({ position }) => position <= horizon))
      .sort((one, other) => one.position - other.position)
  }

  #storeProgress({ indexedEnd, key }: IndexSource, lastPosition: number | undefined): void {
    const [marked, markedPosition] = this.family.marks.get(key) ?? [0, UNKNOWN_POSITION]
    if (lastPosition !== undefined || indexedEnd < marked || indexedEnd - marked >= PROGRESS_INTERVAL)
      this.family.change(['m', key, [indexedEnd, lastPosition ?? markedPosition]])
  }
}
