import { firstIndexAsync } from '../../base/first-index.ts'
import type { ConsumeQueue } from '../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../store/message-store.ts'

/** Remote records can outlive their retention by this share of it. A queue is searched once in that time. */
const SLACK_PART = 1 / 100
const SLACK_MS_MIN = 300_000

/** Further queues wait for a later pass. */
const WAITING_MAX = 256

/** Finds how far remote records have expired. Whole runs need no request, and the rest is searched in the background. */
export class RemoteStarts {
  readonly #store: MessageStore
  readonly #onError: (error: unknown) => void
  /** All records before the offset were stored before the time. */
  readonly #found = new WeakMap<ConsumeQueue, { readonly limitMs: number; readonly offset: number }>()
  /** With the time to search. The first one is under way. */
  readonly #waiting = new Map<ConsumeQueue, number>()

  constructor(store: MessageStore, onError: (error: unknown) => void) {
    this.#store = store
    this.#onError = onError
  }

  /** An offset before which all records have expired. Undefined if the exact one needs no bucket. */
  of(queue: ConsumeQueue, retentionMs: number, limitMs: number): number | undefined {
    const { sealed, segments } = this.#store
    const remoteEnd = sealed.remoteEnd(queue)
    const runs = segments.runsOf(queue).filter(({ bytes, end }) => bytes > 0 && end <= remoteEnd)
    const index = runs.findIndex(({ lastStoredMs }) => lastStoredMs >= limitMs)
    const run = runs[index]
    if (!run) return undefined
    const known = this.#found.get(queue)
    // the retention may have been raised since
    const found = known && known.limitMs <= limitMs ? known : { limitMs: 0, offset: 0 }
    const slackMs = Math.max(retentionMs * SLACK_PART, SLACK_MS_MIN)
    if (Math.max(run.firstStoredMs, found.limitMs) < limitMs - slackMs) this.#ask(queue, limitMs)
    return Math.max(runs[index - 1]?.end ?? 0, found.offset)
  }

  #ask(queue: ConsumeQueue, limitMs: number): void {
    const waiting = this.#waiting
    if (waiting.has(queue) || waiting.size >= WAITING_MAX) return
    if (waiting.set(queue, limitMs).size === 1) void this.#searchAll()
  }

  async #searchAll(): Promise<void> {
    const store = this.#store
    for (const [queue, limitMs] of this.#waiting) {
      // a missing object must not keep the other queues from their turn
      this.#found.set(queue, { limitMs, offset: 0 })
      try {
        const first = await store.search.offsetByTime(queue, limitMs, 'LOWER')
        this.#found.set(queue, { limitMs, offset: await beforeGap(store, queue, first) })
        this.#waiting.delete(queue)
      } catch (error) {
        this.#waiting.clear()
        this.#onError(error)
      }
    }
  }
}

/** Moves an offset back over the gap that segments have before it, at most to `offsetMin`. */
export async function beforeGap(
  { segments }: MessageStore,
  queue: ConsumeQueue,
  offset: number,
  offsetMin = 0,
): Promise<number> {
  const isGap = async (from: number): Promise<boolean> =>
    (await segments.reads.block(queue, from, offset)).records.length === 0
  if (offset <= offsetMin || offset > queue.sealedEnd || !(await isGap(offset - 1))) return offset
  return firstIndexAsync(Math.max(queue.localStart, offsetMin), offset, isGap)
}
