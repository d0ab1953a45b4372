import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { QueueViews } from '../../topics/view/queue-views.ts'

/**
 * Caches the store time of one message per owner and queue, such as the first unread one. Reports repeat every few
 * seconds, and most of these messages stay the same.
 */
export class StoreTimeCache<Owner extends object> {
  readonly #store: MessageStore
  readonly #views: QueueViews
  /** By owner and queue id: a queue offset and the store time of its message. */
  readonly #cache = new WeakMap<Owner, Map<number, { readonly offset: number; readonly storedMs: number }>>()

  constructor({ store, views }: { readonly store: MessageStore; readonly views: QueueViews }) {
    this.#views = views
    this.#store = store
  }

  /** Returns the store time of a message if it is cached. */
  cached(owner: Owner, { queueId }: ConsumeQueue, offset: number): number | undefined {
    const known = this.#cache.get(owner)?.get(queueId)
    return known?.offset === offset ? known.storedMs : undefined
  }

  /**
   * Reads a message's store time. One outside the local log gets the log's oldest time, to avoid a slow read.
   * @returns undefined if the queue has no such message
   */
  async read(owner: Owner, queue: ConsumeQueue, offset: number): Promise<number | undefined> {
    const { log, search } = this.#store
    const storedMs = await (this.#views.of(queue).isLocal(offset)
      ? search.estimatedStoredMsAt(queue, offset)
      : search.storedMs(log.minOffset))
    if (storedMs === undefined) return undefined
    this.#cache.set(owner, (this.#cache.get(owner) ?? new Map()).set(queue.queueId, { offset, storedMs }))
    return storedMs
  }
}
