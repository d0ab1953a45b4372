import { messageOf } from '../../../base/errors.ts'
import type { Logger } from '../../../base/host.ts'
import type { Scope } from '../../../base/scope.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../../store/message-store.ts'

/** More blocks at a time could displace each other from the cache. */
const LOADS_MAX = 32

const RETRY_MS = 1000

interface Parts {
  readonly store: MessageStore
  readonly scope: Scope
  readonly log: Logger
  readonly arrivals: { arrived(queue: ConsumeQueue): void }
}

/**
 * Loads remote records for requests that can wait for messages. The end of a load counts as an arrival in its queue,
 * also after a failure. So such a request serves its other queues meanwhile, and outlasts an outage.
 */
export class RemoteLoads {
  readonly #parts: Parts
  readonly #loading = new Set<string>()
  /** These wait until fewer are loading. */
  readonly #parked = new Map<string, ConsumeQueue>()

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Whether the arrival that `begin` has promised is still to come. */
  has(queue: ConsumeQueue, offset: number): boolean {
    if (this.#loading.size === 0) return false
    const key = keyOf(queue, offset)
    return this.#loading.has(key) || this.#parked.has(key)
  }

  /** @returns false if the block of a remote offset is in memory. Otherwise an arrival follows */
  begin(queue: ConsumeQueue, offset: number): boolean {
    if (this.has(queue, offset)) return true
    if (this.#parts.store.sealed.reads.blockInMemory(queue, offset, queue.sealedEnd)) return false
    if (this.#loading.size < LOADS_MAX) void this.#load(queue, offset)
    else this.#parked.set(keyOf(queue, offset), queue)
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
    const woken = new Set(this.#parked.values()).add(queue)
    this.#parked.clear()
    for (const each of woken) arrivals.arrived(each)
  }
}

function keyOf({ queueId, topic }: ConsumeQueue, offset: number): string {
  return `${offset} ${queueId} ${topic}`
}
