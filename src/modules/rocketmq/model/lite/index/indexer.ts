import { messageOf } from '../../../../../base/errors.ts'
import { STEPS_PER_READING, WorkSlices } from '../../../../../base/work-slices.ts'
import { idOf } from '../../../../../broker/tables/metadata/topic-ids.ts'
import type { Topic } from '../../../../../broker/tables/metadata/topic-table.ts'
import type { QueueFollower, QueueWatches } from '../../../../../broker/topics/view/queue-watches.ts'
import type { Families } from './families.ts'
import type { Family } from './family.ts'
import { type LightQueue, UNKNOWN } from './light-queue.ts'
import type { LiteParts } from './lite-parts.ts'
import { type Hit, type NamesOf, Source } from './source.ts'

const RETRY_MS = 1000
const ENTRIES_PER_TURN = 2048

/** A mark is stored after so many messages that belong to no light queue. */
const UNMARKED_MAX = 4096

interface Parts extends LiteParts {
  readonly families: Families
  readonly family: Family
  readonly watches: QueueWatches
  readonly namesOf: NamesOf
  /** Called when a queue has got a message, or is deleted. */
  readonly changed: (name: string) => void
}

/**
 * Adds the confirmed messages of topics to the queues of a family, in the order of the log. Positions and marks share an
 * entry of the journal. If a crash takes that entry, the same messages get the same offsets again.
 */
export class Indexer {
  readonly family: Family
  /** True until it has reached the end of the log once. Until then, clients can know higher offsets. */
  isBehind = true
  isStopped = false
  readonly #parts: Parts
  readonly #slices: WorkSlices
  readonly #followed = new Map<string, QueueFollower & { readonly source: Source }>()
  /** Topics that may have new queues. */
  readonly #unopened = new Set<Topic>()
  /** Sources with hits or unread messages. */
  readonly #busy = new Set<Source>()
  #isRunning = false

  constructor(parts: Parts) {
    this.#parts = parts
    this.family = parts.family
    this.#slices = new WorkSlices(parts.clock)
    void this.#run()
  }

  get sources(): Source[] {
    return Array.from(this.#followed.values(), ({ source }) => source)
  }

  /** Whether `sources` has all queues. */
  get isComplete(): boolean {
    return this.#unopened.size === 0
  }

  /** Call it again when the topic has got more queues. */
  follow(topic: Topic): void {
    this.#unopened.add(topic)
    void this.#run()
  }

  /** Finds the queues with a message since that time which is not indexed yet. It works while the index is full. */
  async awaitedSince(sinceMs: number): Promise<Set<LightQueue>> {
    const { namesOf, views } = this.#parts
    const found = new Set<LightQueue>()
    for (const { indexedEnd, key, topic, view } of [...this.#busy]) {
      const ahead = new Source(key, topic, view, indexedEnd)
      for (const { end } = view; !this.isStopped && ahead.hasUnread && ahead.indexedEnd < end; ) {
        await (ahead.read(views.ranges, namesOf) ?? this.#slices.pause())
        const recent = ahead.hits.splice(0).filter(({ storedMs }) => storedMs >= sinceMs)
        for (const name of recent.flatMap(({ names }) => names)) {
          const queue = this.family.queues.get(name)
          if (queue) found.add(queue)
        }
      }
    }
    return found
  }

  /** A waiting pull must learn of this before a new queue of that name reaches its offset. */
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
    } while (!this.isStopped && !scope.isClosed && this.#busy.size + this.#unopened.size > 0)
    this.isBehind = false
    this.#isRunning = false
  }

  async #openAll(): Promise<void> {
    for (const topic of this.#unopened) {
      if (!this.isStopped && !topic.isDeleted) this.#open(topic)
      this.#unopened.delete(topic)
      if (this.#slices.isDue()) await this.#slices.pause()
    }
  }

  async #readAhead(): Promise<void> {
    const { namesOf, views } = this.#parts
    for (const source of this.#busy) {
      if (source.topic.isDeleted) this.#close(source)
      if (source.hits.length > 0 || !source.hasUnread) continue
      const loading = source.read(views.ranges, namesOf)
      if (loading || this.#slices.isDue(STEPS_PER_READING)) await (loading ?? this.#slices.pause())
    }
  }

  #open(topic: Topic): void {
    const { store, views, watches } = this.#parts
    const count = Math.max(topic.readQueueNums, topic.config.writeQueueNums, topic.queues.queues.length)
    for (let queueId = 0; queueId < count; queueId++) {
      const key = `${idOf(topic)} ${queueId}`
      if (this.#followed.has(key)) continue
      const view = views.of(store.queues.queue(topic.queues, queueId), 'log', 'uncommitted')
      const source = new Source(key, topic, view, this.family.marks.get(key)?.[0] ?? 0)
      const changed = (): void => {
        this.#busy.add(source)
        void this.#run()
      }
      const follower = { source, changed }
      this.#followed.set(key, follower)
      watches.follow(view.queue, follower)
      changed()
    }
  }

  #close(source: Source): void {
    const follower = this.#followed.get(source.key)
    if (follower) this.#parts.watches.unfollow(source.view.queue, follower)
    this.#followed.delete(source.key)
    this.#busy.delete(source)
    if (!this.isStopped && this.family.marks.has(source.key)) this.family.change(['m', source.key])
  }

  #index(): void {
    const { changed, families } = this.#parts
    const lastPositions = new Map<Source, number>()
    families.checkRoom('confirmed')
    let count = 0
    for (const { names, position, source, storedMs } of this.#dueHits()) {
      for (const name of names) {
        this.family.append(name, position, storedMs)
        changed(name)
      }
      source.hits.shift()
      lastPositions.set(source, position)
      count += names.length
      if (count >= ENTRIES_PER_TURN) break
    }
    if (count > 0) families.measure()
    for (const source of this.#busy) {
      this.#mark(source, lastPositions.get(source))
      if (source.hits.length === 0 && !source.hasUnread) this.#busy.delete(source)
    }
  }

  /** The hits before which no source can have an unread message, oldest first. */
  #dueHits(): Hit[] {
    let horizon = this.isComplete ? Number.POSITIVE_INFINITY : UNKNOWN
    for (const { hasUnread, readPosition } of this.#busy)
      if (hasUnread) horizon = Math.min(horizon, readPosition)
    return [...this.#busy]
      .flatMap(({ hits }) => hits.filter(({ position }) => position <= horizon))
      .sort((one, other) => one.position - other.position)
  }

  #mark({ indexedEnd, key }: Source, lastPosition: number | undefined): void {
    const [marked, markedPosition] = this.family.marks.get(key) ?? [0, UNKNOWN]
    if (lastPosition !== undefined || indexedEnd < marked || indexedEnd - marked >= UNMARKED_MAX)
      this.family.change(['m', key, [indexedEnd, lastPosition ?? markedPosition]])
  }
}
