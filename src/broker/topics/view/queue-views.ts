import { isPrivateTopic } from '../../../protocol/model/names.ts'
import type { TopicQueue } from '../../../protocol/model/topic-queue.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import { DeletedLetters } from './deleted-letters.ts'
import { LoadedBlocks } from './loaded-blocks.ts'
import type { QueueSource, RetentionScope } from './queue-source.ts'
import { type Isolation, QueueView, type ViewParts, type ViewScope } from './queue-view.ts'
import { RangeReader } from './range-reader.ts'

interface QueueViewsParts extends Omit<ViewParts, 'blocks' | 'deletedLetters' | 'sources'> {
  /** The sources of records that the local log no longer has, those with the oldest records first. */
  readonly sources: readonly QueueSource[]
  /** Returns the retention scope of the protocol that uses a group; undefined if the protocol is not determined. */
  readonly scopeOf: (group: string) => RetentionScope | undefined
  /** Whether a topic belongs to a stream that only the clients of its virtual host may use at present. */
  readonly isLocked: (topic: string) => boolean
}

/** Creates the views through which all protocols and commands read queues (src/broker/README.md). */
export class QueueViews {
  readonly ranges: RangeReader
  readonly deletedLetters: DeletedLetters
  readonly scopeOf: QueueViewsParts['scopeOf']
  readonly #isLocked: QueueViewsParts['isLocked']
  readonly #parts: ViewParts
  readonly #sources: Record<RetentionScope, QueueSource[]> = { log: [], topic: [] }

  constructor({ isLocked, scopeOf, sources, store, ...shared }: QueueViewsParts) {
    this.ranges = new RangeReader(store)
    this.deletedLetters = new DeletedLetters(store)
    this.#isLocked = isLocked
    this.scopeOf = scopeOf
    for (const source of sources) this.addSource(source)
    const blocks = new LoadedBlocks(store.clock)
    this.#parts = { ...shared, store, sources: this.#sources, blocks, deletedLetters: this.deletedLetters }
  }

  /** Adds a source between the others and the local log. Call it before the broker serves clients. */
  addSource(source: QueueSource): void {
    this.#sources.topic.push(source)
    if (source.scope === 'log') this.#sources.log.push(source)
  }

  of(queue: ConsumeQueue, scope: ViewScope = 'log', isolation: Isolation = 'committed'): QueueView {
    return new QueueView(this.#parts, queue, scope, isolation)
  }

  /**
   * Returns a queue's view. Undefined if it never had a message, or is private, which clients must not reach by name.
   * @throws MqError storeUnreadable
   */
  at({ queueId, topic }: TopicQueue, scope?: ViewScope, isolation?: Isolation): QueueView | undefined {
    const queue =
      isPrivateTopic(topic) || this.#isLocked(topic)
        ? undefined
        : this.#parts.store.queues.existing(topic, queueId)
    return queue && this.of(queue, scope, isolation)
  }

  /** Returns the retention scope for a group's lag. Records past the topic's retention count while the log has them. */
  lagScopeOf(group: string | undefined): ViewScope {
    return group !== undefined && this.scopeOf(group) === 'topic' ? 'all' : 'log'
  }

  /** Returns where a consumer resumes. It does not skip deleted records, so that the client notices their loss. */
  resumeAt({ queueId, topic }: TopicQueue, offset: number): number {
    const { store, transactions } = this.#parts
    const queue = transactions.isUnused ? undefined : store.queues.existing(topic, queueId)
    return queue ? transactions.afterSkipped(queue, offset) : offset
  }
}
