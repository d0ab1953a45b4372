import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { QueueViews } from '../../topics/view/queue-views.ts'

/**
 * Remembers the store time of one message for each key, such as the first unread one of each queue. Reports
 * repeat every few seconds, and most of these messages stay the same.
 */
export class StoredTimes<Owner extends object> {
  readonly #store: MessageStore
  readonly #views: QueueViews
  /** For each queue id, a queue offset and its time. */
  readonly #known = new WeakMap<Owner, Map<number, { readonly offset: number; readonly storedMs: number }>>()

  constructor({ store, views }: { readonly store: MessageStore; readonly views: QueueViews }) {
    this.#views = views
    this.#store = store
  }

  /** Returns the time if it needs no reading. */
  known(owner: Owner, { queueId }: ConsumeQueue, offset: number): number | undefined {
    const known = this.#known.get(owner)?.get(queueId)
    return known?.offset === offset ? known.storedMs : undefined
  }

  /**
   * Reports do not wait for sources. Their records get the latest possible time: that of the log's oldest message.
   * @returns undefined if the queue has no such message
   */
  async read(owner: Owner, queue: ConsumeQueue, offset: number): Promise<number | undefined> {
    const { log, search } = this.#store
    const storedMs = await (this.#views.of(queue).isLocal(offset)
      ? search.roughMsAt(queue, offset)
      : search.storedMs(log.minOffset))
    if (storedMs === undefined) return undefined
    this.#known.set(owner, (this.#known.get(owner) ?? new Map()).set(queue.queueId, { offset, storedMs }))
    return storedMs
  }
}
