import { mapConcurrently } from '../../base/map-concurrently.ts'
import type { ConsumeQueue } from '../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../store/message-store.ts'

const PARALLEL_SEARCHES = 8
/** A queue's start offset is searched at most once in this time, however often retention runs. */
const PAUSE_MS = 15_000

/** The pending start offset searches of one queue: by age and by size. */
type Searches = Partial<Record<'time' | 'size', () => Promise<void>>>

interface SearchListener {
  /** Called when there are new results. */
  onFound(): void
  onError(error: unknown): void
}

/** Runs slow searches for start offsets in the background, so that retention passes do not wait for them. */
export class StartSearches {
  readonly #store: MessageStore
  readonly #listener: SearchListener
  readonly #pausedUntilMs = new WeakMap<ConsumeQueue, number>()
  readonly #waiting = new Map<ConsumeQueue, Searches>()
  #isSearching = false

  constructor(store: MessageStore, listener: SearchListener) {
    this.#store = store
    this.#listener = listener
  }

  request(queue: ConsumeQueue, searches: Searches): void {
    if (this.#store.clock.monoMs() >= (this.#pausedUntilMs.get(queue) ?? 0))
      this.#waiting.set(queue, { ...this.#waiting.get(queue), ...searches })
  }

  /** Runs all requested searches. Never rejects. */
  async search(): Promise<void> {
    if (this.#isSearching || this.#waiting.size === 0) return
    const waiting = [...this.#waiting]
    const errors: unknown[] = []
    this.#isSearching = true
    await mapConcurrently(waiting, PARALLEL_SEARCHES, async ([queue, searches]) => {
      // Collect errors, so that a missing bucket object does not stop the searches of other queues.
      for (const search of this.#store.isOpen ? Object.values(searches) : [])
        await search().catch((error) => errors.push(error))
      this.#pausedUntilMs.set(queue, this.#store.clock.monoMs() + PAUSE_MS)
      this.#waiting.delete(queue)
    })
    this.#isSearching = false
    if (errors.length > 0) this.#listener.onError(errors[0])
    if (errors.length < waiting.length) this.#listener.onFound()
  }
}
