import { messageOf } from '../../../base/errors.ts'
import type { Logger } from '../../../base/host.ts'
import type { Scope } from '../../../base/scope.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import { MessageLookup } from '../journal/message-lookup.ts'
import type { Queue } from '../model/queue.ts'
import type { QueueMessage } from '../model/queue-message.ts'
import type { QueueCursor } from './queue-cursor.ts'
import type { ReadyQueues } from './ready-queues.ts'

/** Limit of parallel loads. More would evict each other from the caches. */
const LOADS_MAX = 8

const RETRY_MS = 500

interface MessageSourceParts {
  readonly store: MessageStore
  readonly log: Logger
  readonly readyQueues: ReadyQueues
  readonly scope: Scope
  nowMs(): number
}

/** The queues that wait for one kind of storage: the disk, or the bucket. */
class LoadLane {
  readonly loading = new Set<Queue>()
  /** The queues that wait for their load to start, because `LOADS_MAX` loads are running. */
  readonly parked = new Set<Queue>()

  wakeParked(readyQueues: ReadyQueues): void {
    if (this.parked.size === 0 || this.loading.size === LOADS_MAX) return
    const [queue] = this.parked
    if (queue && this.parked.delete(queue)) readyQueues.wake(queue)
  }
}

/** Reads messages for queues. If a message is not in memory, it is loaded and the queue is woken afterwards. */
export class MessageSource {
  readonly #parts: MessageSourceParts
  readonly #lookup: MessageLookup
  readonly #messages: ConsumeQueue
  readonly #local = new LoadLane()
  readonly #remote = new LoadLane()
  /** The next message id and the time at which the queue engine began to serve. */
  readonly #runStart: { readonly id: number; readonly atMs: number }

  constructor(parts: MessageSourceParts, messages: ConsumeQueue) {
    this.#parts = parts
    this.#messages = messages
    this.#lookup = new MessageLookup(parts.store, messages)
    this.#runStart = { id: messages.nextOffset, atMs: parts.nowMs() }
  }

  /** Size of the last message that was read. */
  get lastBytes(): number {
    return this.#lookup.message.bodyBytes
  }

  /** Discards the buffered records. Call it when other code may have used the store. */
  forget(): void {
    this.#lookup.forget()
  }

  /**
   * Reads a message, which is valid until the next call.
   * @param cursor the cursor that has the message ready. If given, up to `wanted` of its messages are read ahead
   */
  read(queue: Queue, id: number, cursor?: QueueCursor, wanted = 1): QueueMessage | 'lost' | 'later' {
    const window = this.#lookup
    try {
      const result = window.read(
        id,
        cursor && !window.covers(id) ? cursor.readSpanOf(id, wanted) : 1,
        queue.id,
      )
      if (result !== 'cold') return result === 'lost' ? result : this.#withCappedStoreTime(result)
      const lane = this.#parts.store.sealed.remoteRun(this.#messages, id) ? this.#remote : this.#local
      if (lane.loading.size === LOADS_MAX) lane.parked.add(queue)
      else if (!lane.loading.has(queue)) void this.#load(queue, lane)
    } catch (error) {
      this.#failed(queue, error)
    }
    return 'later'
  }

  /** Wakes queues that wait for their load to start. Called after each time slice of a queue. */
  wakeParked(): void {
    this.#local.wakeParked(this.#parts.readyQueues)
    this.#remote.wakeParked(this.#parts.readyQueues)
  }

  /** Caps a store time from before the takeover. That clock may have been ahead, which would block expiry. */
  #withCappedStoreTime(message: QueueMessage): QueueMessage {
    if (message.id < this.#runStart.id) message.storedMs = Math.min(message.storedMs, this.#runStart.atMs)
    return message
  }

  async #load(queue: Queue, lane: LoadLane): Promise<void> {
    lane.loading.add(queue)
    try {
      await this.#lookup.load()
      this.#parts.readyQueues.wake(queue)
    } catch (error) {
      // Keep the queue in `loading` for a while, or each publish would wake it and cause another bucket request.
      if (lane === this.#remote) await this.#parts.scope.sleep(RETRY_MS)
      this.#failed(queue, error)
    }
    lane.loading.delete(queue)
    this.wakeParked()
    this.#parts.readyQueues.run()
  }

  #failed(queue: Queue, error: unknown): void {
    const { readyQueues, log, store } = this.#parts
    if (store.isOpen)
      log.warn(
        { queue: queue.name, error: messageOf(error) },
        'could not read a message of a queue; retrying',
      )
    readyQueues.wakeWithin(queue, RETRY_MS)
  }
}
