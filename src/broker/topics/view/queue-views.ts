import { isPrivateTopic } from '../../../protocol/model/names.ts'
import type { TopicQueue } from '../../../protocol/model/topic-queue.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import { LoadedBlocks } from './loaded-blocks.ts'
import type { QueueSource, RetentionScope } from './queue-source.ts'
import { type Isolation, QueueView, type ViewParts, type ViewScope } from './queue-view.ts'
import { RangeReader } from './range-reader.ts'

interface Parts extends Omit<ViewParts, 'blocks' | 'sources'> {
  /** Oldest records first. */
  readonly sources: readonly QueueSource[]
  /** The scope of the protocol that uses a group. Undefined if that is open. */
  readonly scopeOf: (group: string) => RetentionScope | undefined
  /** See `TopicTable.isLocked`. */
  readonly isLocked: (topic: string) => boolean
}

/** Creates the views through which all protocols and commands read queues (docs/internals/broker.md). */
export class QueueViews {
  readonly ranges: RangeReader
  readonly scopeOf: Parts['scopeOf']
  readonly #isLocked: Parts['isLocked']
  readonly #parts: ViewParts
  readonly #sources: Record<RetentionScope, QueueSource[]> = { log: [], topic: [] }

  constructor({ isLocked, scopeOf, sources, store, ...shared }: Parts) {
    this.ranges = new RangeReader(store)
    this.#isLocked = isLocked
    this.scopeOf = scopeOf
    for (const source of sources) this.addSource(source)
    const blocks = new LoadedBlocks(store.clock)
    this.#parts = { ...shared, store, sources: this.#sources, blocks }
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
   * Undefined if the queue has never had a message, or is private: names can come from clients.
   * @throws MqError storeUnreadable
   */
  at({ queueId, topic }: TopicQueue, scope?: ViewScope, isolation?: Isolation): QueueView | undefined {
    const queue =
      isPrivateTopic(topic) || this.#isLocked(topic)
        ? undefined
        : this.#parts.store.queues.existing(topic, queueId)
    return queue && this.of(queue, scope, isolation)
  }

  /** The scope of a group's lag. Records that only this group's protocol cannot get count while the log has them. */
  lagScopeOf(group: string | undefined): ViewScope {
    return group !== undefined && this.scopeOf(group) === 'topic' ? 'all' : 'log'
  }

  /** Like `QueueView.next`, but stays before deleted records, so that a client notices their loss. */
  resumeAt({ queueId, topic }: TopicQueue, offset: number): number {
    const { store, transactions } = this.#parts
    const queue = transactions.isUnused ? undefined : store.queues.existing(topic, queueId)
    return queue ? transactions.afterSkipped(queue, offset) : offset
  }
}
