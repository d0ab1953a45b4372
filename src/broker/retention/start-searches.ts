import { sideBySide } from '../../base/side-by-side.ts'
import type { ConsumeQueue } from '../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../store/message-store.ts'

const SEARCHES = 8
/** A queue is searched at most once in this time, however often passes run. */
const PAUSE_MS = 15_000

/** The searches that a queue waits for. */
type Searches = Partial<Record<'time' | 'size', () => Promise<void>>>

interface Listener {
  /** Called when there are new results. */
  onFound(): void
  onError(error: unknown): void
}

/** Runs the searches for start offsets that can take long, so that no pass over the topics waits for them. */
export class StartSearches {
  readonly #store: MessageStore
  readonly #listener: Listener
  readonly #pausedUntilMs = new WeakMap<ConsumeQueue, number>()
  readonly #waiting = new Map<ConsumeQueue, Searches>()
  #isSearching = false

  constructor(store: MessageStore, listener: Listener) {
    this.#store = store
    this.#listener = listener
  }

  ask(queue: ConsumeQueue, searches: Searches): void {
    if (this.#store.clock.monoMs() >= (this.#pausedUntilMs.get(queue) ?? 0))
      this.#waiting.set(queue, { ...this.#waiting.get(queue), ...searches })
  }

  /** Searches the queues that had no exact result. Never rejects. */
  async search(): Promise<void> {
    if (this.#isSearching || this.#waiting.size === 0) return
    const waiting = [...this.#waiting]
    const errors: unknown[] = []
    this.#isSearching = true
    await sideBySide(waiting, SEARCHES, async ([queue, searches]) => {
      // a missing object must not keep the other queues from their turn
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
