import { messageOf } from '../../../base/errors.ts'
import type { Logger } from '../../../base/host.ts'
import type { Scope } from '../../../base/scope.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import { MessageLookup } from '../journal/message-lookup.ts'
import type { Queue } from '../model/queue.ts'
import type { QueueMessage } from '../model/queue-message.ts'
import type { Agenda } from './agenda.ts'
import type { QueueCursor } from './queue-cursor.ts'

/** More loads at a time would displace each other from the caches. */
const LOADS_MAX = 8

const RETRY_MS = 500

interface Parts {
  readonly store: MessageStore
  readonly log: Logger
  readonly agenda: Agenda
  readonly scope: Scope
  nowMs(): number
}

/** The queues that wait for the disk, or those that wait for the bucket. */
class Lane {
  readonly loading = new Set<Queue>()
  /** These wait until fewer are loading. */
  readonly parked = new Set<Queue>()

  wakeParked(agenda: Agenda): void {
    if (this.parked.size === 0 || this.loading.size === LOADS_MAX) return
    const [queue] = this.parked
    if (queue && this.parked.delete(queue)) agenda.wake(queue)
  }
}

/** Reads messages for queues. If one is not in memory, it wakes the queue later. */
export class MessageSource {
  readonly #parts: Parts
  readonly #window: MessageLookup
  readonly #messages: ConsumeQueue
  readonly #local = new Lane()
  readonly #remote = new Lane()
  /** The first id and the time of this term. */
  readonly #began: { readonly id: number; readonly atMs: number }

  constructor(parts: Parts, messages: ConsumeQueue) {
    this.#parts = parts
    this.#messages = messages
    this.#window = new MessageLookup(parts.store, messages)
    this.#began = { id: messages.nextOffset, atMs: parts.nowMs() }
  }

  /** Size of the last message that was read. */
  get lastBytes(): number {
    return this.#window.message.bodyBytes
  }

  /** See `RecordWindow`. */
  forget(): void {
    this.#window.forget()
  }

  /**
   * The message is valid until the next call.
   * @param cursor has the message ready, if `wanted` messages are likely to be read from there
   */
  read(queue: Queue, id: number, cursor?: QueueCursor, wanted = 1): QueueMessage | 'lost' | 'later' {
    const window = this.#window
    try {
      const result = window.read(id, cursor && !window.covers(id) ? cursor.spanOf(id, wanted) : 1, queue.id)
      if (result !== 'cold') return result === 'lost' ? result : this.#inTime(result)
      const lane = this.#parts.store.sealed.remoteRun(this.#messages, id) ? this.#remote : this.#local
      if (lane.loading.size === LOADS_MAX) lane.parked.add(queue)
      else if (!lane.loading.has(queue)) void this.#load(queue, lane)
    } catch (error) {
      this.#failed(queue, error)
    }
    return 'later'
  }

  /** Called after each visit of a queue. */
  wakeParked(): void {
    this.#local.wakeParked(this.#parts.agenda)
    this.#remote.wakeParked(this.#parts.agenda)
  }

  /** The clock of an earlier term may have been ahead, and a head that does not expire holds up its whole list. */
  #inTime(message: QueueMessage): QueueMessage {
    if (message.id < this.#began.id) message.storedMs = Math.min(message.storedMs, this.#began.atMs)
    return message
  }

  async #load(queue: Queue, lane: Lane): Promise<void> {
    lane.loading.add(queue)
    try {
      await this.#window.load()
      this.#parts.agenda.wake(queue)
    } catch (error) {
      // each publish wakes the queue, and would cause another request
      if (lane === this.#remote) await this.#parts.scope.sleep(RETRY_MS)
      this.#failed(queue, error)
    }
    lane.loading.delete(queue)
    this.wakeParked()
    this.#parts.agenda.run()
  }

  #failed(queue: Queue, error: unknown): void {
    const { agenda, log, store } = this.#parts
    if (store.isOpen)
      log.warn(
        { queue: queue.name, error: messageOf(error) },
        'could not read a message of a queue; retrying',
      )
    agenda.wakeWithin(queue, RETRY_MS)
  }
}
