import { MqError } from '../../base/errors.ts'
import { WorkSlices } from '../../base/work-slices.ts'
import { QUEUES_TOPIC } from '../../protocol/model/names.ts'
import { isWritable } from '../../protocol/model/permission.ts'
import type { AppendWaiter } from '../../store/append/pending-appends.ts'
import { Cursor } from './delivery/cursor.ts'
import { type BrowsedMessage, type BrowseRequest, browse, statusOf } from './delivery/queue-reports.ts'
import { EngineLifecycle } from './engine-lifecycle.ts'
import { MESSAGES_QUEUE_ID } from './journal/queue-topic.ts'
import { RecordWindow } from './journal/record-window.ts'
import type { Queue, QueueShape } from './model/queue.ts'
import type { QueueStatus } from './model/queue-counts.ts'
import type { QueueMessage } from './model/queue-message.ts'
import type { Receiver, Subscription, Taker } from './model/receiver.ts'
import type { SyncNeed } from './model/sync-need.ts'
import type { Publication, Publisher } from './publisher.ts'

const READ_ONLY = 'the broker is not writable (setting brokerPermission)'

/**
 * Queues whose messages are acknowledged one by one (docs/internals/queues.md). A change is visible at once, and all
 * changes of a synchronous stretch of code are stored atomically. Each throws as `requireTerm`.
 */
export class QueueEngine extends EngineLifecycle {
  /** Why messages are refused now; undefined if they are accepted. */
  get refusal(): string | undefined {
    return isWritable(this.parts.settings.brokerPermission) ? this.parts.store.refusal : READ_ONLY
  }

  /** A call of `whenStored` covers all changes that are made while this stays the same. */
  get entryNumber(): number {
    return this.term?.journal.entryNumber ?? -1
  }

  find(space: string, name: string): Queue | undefined {
    return this.state.find(space, name)
  }

  spaces(): Iterable<string> {
    return this.state.spaces()
  }

  queuesOf(space: string): Iterable<Queue> {
    return this.state.queuesOf(space)
  }

  countOf(space: string): number {
    return this.state.countOf(space)
  }

  all(): Iterable<Queue> {
    return this.state.all()
  }

  statusOf(queue: Queue): QueueStatus {
    return statusOf(queue, this.term?.dispatchers.find(queue))
  }

  /** Returns the queue of this name if there is one. */
  create(name: string, shape: QueueShape): Queue {
    return this.find(shape.space, name) ?? this.requireTerm().create(name, shape)
  }

  delete(queue: Queue): void {
    this.requireTerm().delete(queue)
  }

  /** Removes the ready messages. @returns their number */
  purge(queue: Queue): number {
    return queue.isDeleted ? 0 : this.requireTerm().dispatchers.purge(queue)
  }

  /** Counts as a use. See `QueueRules.unusedMsMax`. */
  touch(queue: Queue): void {
    this.term?.dispatchers.touch(queue)
  }

  /** Stores a change of `Definitions`. @param isUrgent whether it is written in this turn */
  define(kind: number, text: string, isUrgent = true): void {
    this.requireTerm().journal.open(isUrgent).definition(kind, text)
  }

  /**
   * @param queues each at most once
   * @returns false if a full queue has refused the message
   * @throws MqError busy, notWritable, messageIllegal. Nothing has changed then
   */
  publish(message: QueueMessage, queues: readonly Queue[]): boolean {
    return this.#publisher.publish(message, queues)
  }

  /** Like `publish`. If it throws, no queue has any of the messages. */
  publishAll(all: readonly Publication[]): boolean {
    return this.#publisher.publishAll(all)
  }

  /** Whether the queue is full, so that `publish` would refuse the message now. */
  refuses(queue: Queue, message: QueueMessage): boolean {
    return this.#publisher.isFull(queue, message)
  }

  /** Lets `whenStored` cover a record of another topic. Call this before its append, and pass the result there. */
  track(): AppendWaiter {
    const { journal } = this.requireTerm()
    journal.open()
    return journal
  }

  /**
   * Asks for copies or a local sync of the tracked records.
   * @returns a bit for `whenStored`. Only demands for as many copies share it
   */
  demand(copies: number, needsSync: boolean): number {
    return this.requireTerm().journal.demand(copies, needsSync)
  }

  /**
   * Calls back when all changes so far are as durable as a message with SEND_OK, which can be at once. Calls with the
   * same `needsSync` get their results in order, unless they wait for a `demand`.
   * @param needsSync whether they must also be synced or on a replica, whatever the flush mode is
   */
  whenStored(callback: (isStored: boolean) => void, needsSync: SyncNeed = false): void {
    if (this.term) this.term.journal.whenStored(callback, needsSync)
    else callback(this.isLoaded)
  }

  /** `whenStored` as a promise, for a single request. @throws MqError notWritable */
  async stored(needsSync: SyncNeed = false): Promise<void> {
    if (!(await new Promise<boolean>((resolve) => this.whenStored(resolve, needsSync))))
      throw new MqError(
        'notWritable',
        'the change was not confirmed by the disk or the replicas, and may be lost',
      )
  }

  subscribe(queue: Queue, receiver: Receiver): Subscription {
    return this.requireTerm().dispatchers.subscribe(queue, receiver)
  }

  /** Asks for the first message, which can be one that was just published. */
  take(queue: Queue, taker: Taker): void {
    this.requireTerm().dispatchers.take(queue, taker)
  }

  /**
   * Reads ready messages, and consumes none.
   * @throws AwaitsRepair; the disk's error
   */
  async browse(queue: Queue, request: BrowseRequest): Promise<BrowsedMessage[]> {
    const { clock, store } = this.parts
    const messages = store.queues.existing(QUEUES_TOPIC, MESSAGES_QUEUE_ID)
    if (!messages) return []
    const dispatcher = this.term?.dispatchers.find(queue)
    const cursors = queue
      .lists()
      .map((list) => dispatcher?.cursorOf(list) ?? new Cursor(list, this.state.doubtedEnd))
    return browse(cursors, request, {
      window: new RecordWindow(store, messages),
      slices: new WorkSlices(clock),
    })
  }

  get #publisher(): Publisher {
    if (!isWritable(this.parts.settings.brokerPermission)) throw new MqError('notWritable', READ_ONLY)
    return this.requireTerm().publisher
  }
}
