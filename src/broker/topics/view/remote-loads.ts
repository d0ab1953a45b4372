import { messageOf } from '../../../base/errors.ts'
import type { Logger } from '../../../base/host.ts'
import type { Scope } from '../../../base/scope.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../../store/message-store.ts'

/** Maximum number of concurrent loads. More blocks could evict each other from the cache. */
const LOADS_MAX = 32

const RETRY_MS = 1000

interface RemoteLoadsParts {
  readonly store: MessageStore
  readonly scope: Scope
  readonly log: Logger
  readonly arrivals: { arrived(queue: ConsumeQueue): void }
}

/**
 * Loads records from object storage for long-polling requests. The end of a load, even a failed one, is signalled as a
 * message arrival in its queue. So a request serves its other queues meanwhile, and outlasts an outage.
 */
export class RemoteLoads {
  readonly #parts: RemoteLoadsParts
  readonly #loading = new Set<string>()
  /** Loads that are deferred until fewer than `LOADS_MAX` are running. */
  readonly #deferred = new Map<string, ConsumeQueue>()

  constructor(parts: RemoteLoadsParts) {
    this.#parts = parts
  }

  /** Whether a load for this offset is running or deferred, so that the queue's waiters will be woken. */
  has(queue: ConsumeQueue, offset: number): boolean {
    if (this.#loading.size === 0) return false
    const key = keyOf(queue, offset)
    return this.#loading.has(key) || this.#deferred.has(key)
  }

  /** Requests the block of a remote offset. @returns false if it is in memory; otherwise waiters are woken later */
  begin(queue: ConsumeQueue, offset: number): boolean {
    if (this.has(queue, offset)) return true
    if (this.#parts.store.sealed.reads.blockInMemory(queue, offset, queue.sealedEnd)) return false
    if (this.#loading.size < LOADS_MAX) void this.#load(queue, offset)
    else this.#deferred.set(keyOf(queue, offset), queue)
    return true
  }

  async #load(queue: ConsumeQueue, offset: number): Promise<void> {
    const { arrivals, log, scope, store } = this.#parts
    const { queueId, topic } = queue
    this.#loading.add(keyOf(queue, offset))
    try {
      await store.sealed.reads.block(queue, offset)
    } catch (error) {
      if (scope.isClosed) return
      log.warn(
        { topic, queueId, error: messageOf(error) },
        'could not read from the bucket; its consumers wait',
      )
      await scope.sleep(RETRY_MS)
    }
    if (scope.isClosed) return
    this.#loading.delete(keyOf(queue, offset))
    const woken = new Set(this.#deferred.values()).add(queue)
    this.#deferred.clear()
    for (const each of woken) arrivals.arrived(each)
  }
}

function keyOf({ queueId, topic }: ConsumeQueue, offset: number): string {
  return `${offset} ${queueId} ${topic}`
}
