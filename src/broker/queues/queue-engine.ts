import { MqError } from '../../base/errors.ts'
import { QUEUE_RULES } from '../../base/release.ts'
import { WorkSlices } from '../../base/work-slices.ts'
import { QUEUES_TOPIC } from '../../protocol/model/names.ts'
import { isWritable } from '../../protocol/model/permission.ts'
import type { AppendWaiter } from '../../store/append/pending-appends.ts'
import { QueueCursor } from './delivery/queue-cursor.ts'
import { type BrowsedMessage, type BrowseRequest, browse, statusOf } from './delivery/queue-reports.ts'
import { EngineLifecycle } from './engine-lifecycle.ts'
import { MessageLookup } from './journal/message-lookup.ts'
import { MESSAGES_QUEUE_ID } from './journal/queue-topic.ts'
import type { Queue, QueueShape } from './model/queue.ts'
import type { QueueStatus } from './model/queue-counts.ts'
import type { QueueMessage } from './model/queue-message.ts'
import type { DeathReason } from './model/queue-rules.ts'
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

  /** Whether publishers wait, for the disk or for memory. */
  get isBlocked(): boolean {
    return this.refusal !== undefined || this.term?.publisher.isBacklogFull === true
  }

  /** A call of `whenStored` covers all changes that are made while this stays the same. */
  get entryNumber(): number {
    return this.term?.journal.entryNumber ?? -1
  }

  /** Messages below this id can be read. */
  get readableEnd(): number {
    return this.term?.journal.readableEnd ?? this.state.coveredEnd
  }

  /** Whether the feature level allows the rules that treat stored messages differently than 0.12.0 does. */
  get allowsNewRules(): boolean {
    return this.parts.store.features.allows(QUEUE_RULES)
  }

  find(space: string, name: string): Queue | undefined {
    return this.state.find(space, name)
  }

  spaces(): Iterable<string> {
    return [...this.state.spaces()].filter((space) => !this.privateOwners.has(space))
  }

  queuesOf(space: string): Iterable<Queue> {
    return this.state.queuesOf(space)
  }

  countOf(space: string): number {
    return this.state.countOf(space)
  }

  *all(): Iterable<Queue> {
    for (const space of this.spaces()) yield* this.queuesOf(space)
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

  /**
   * Lets the present messages of a space keep the time to live of their queues. Call this before a change of the rules.
   * It is not sliced, because that change must be in the same entry.
   */
  keepTtls(space: string): void {
    if (this.allowsNewRules) this.requireTerm().keepTtls(space)
  }

  /** Stores a change of `Definitions`. @param isUrgent whether it is written in this turn */
  define(kind: number, text: string, isUrgent = true): void {
    this.requireTerm().journal.open(isUrgent).definition(kind, text)
  }

  /**
   * Ends the entry, so that it precedes later records in the log. No operation may be half done.
   * @throws MqError busy, notWritable if the log has not taken it
   */
  seal(): void {
    const { journal } = this.requireTerm()
    journal.seal()
    if (journal.obstacle) throw journal.obstacle
    if (!journal.isExact) throw new MqError('notWritable', 'a change of the queues could not be written')
  }

  /**
   * @param queues each at most once
   * @param notes 32 bits for each queue, which its readers get with the message
   * @returns false if a full queue has refused the message
   * @throws MqError busy, notWritable, messageIllegal. Nothing has changed then
   */
  publish(message: QueueMessage, queues: readonly Queue[], notes?: readonly number[]): boolean {
    return this.#publisher.publish(message, queues, notes)
  }

  /** For messages that leave another queue. Like dead letters, they may use the spare space of a full disk. */
  moving<Result>(append: () => Result): Result {
    return this.#publisher.moving(append)
  }

  /** For a message that dies before it is in the queue. @returns false if the queue must hold it */
  deadLetter(queue: Queue, message: QueueMessage, reason: DeathReason): boolean {
    return this.#publisher.deadLetter(queue, message, { reason })
  }

  /** Call this before the first of several appends that belong together. @throws as `publish` */
  checkPublish(bytes: number): void {
    this.#publisher.check(bytes)
  }

  /**
   * Notes that the body is the end of that of the message at a log position, as `publish` does for its own record.
   * Publishes that follow at once refer to it. After a `checkPublish`, they are not `busy`.
   */
  shareBody(message: QueueMessage, position: number): void {
    message.storedAt = position
  }

  /**
   * Like `checkPublish`, for several messages: none that `append` publishes is `busy`.
   * @param bytesMax of the largest record
   */
  together<Result>(bytesMax: number, append: () => Result): Result {
    return this.#publisher.together(bytesMax, append)
  }

  /** Only for a queue that has this message, and neither readers, priorities, limits nor expiry. */
  remove(queue: Queue, id: number, bodyBytes: number): void {
    this.requireTerm().remove(queue, id, bodyBytes)
  }

  /** Valid until the next `reset`. */
  reader(): MessageLookup {
    const { store } = this.parts
    return new MessageLookup(store, store.queues.queue(store.topic(QUEUES_TOPIC), MESSAGES_QUEUE_ID))
  }

  /** Like `publish`. If it throws, no queue has any of the messages. */
  publishAll(all: readonly Publication[]): boolean {
    return this.#publisher.publishAll(all)
  }

  /** No full queue refuses what `append` publishes, so that a transaction stays whole. */
  beyondLimits<Result>(append: () => Result): Result {
    return this.#publisher.beyondLimits(append)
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

  /** Shows the unacknowledged messages to a browser, and then new ones. The outcomes of its deliveries do nothing. */
  watch(queue: Queue, receiver: Receiver): Subscription {
    return this.requireTerm().dispatchers.watch(queue, receiver)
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
    const reader = this.reader()
    const dispatcher = this.term?.dispatchers.find(queue)
    const cursors = queue
      .lists()
      .map(
        (list) =>
          dispatcher?.cursorOf(list) ?? new QueueCursor(list, this.state.doubtedEnd, this.rulesOf(queue)),
      )
    return browse(cursors, request, {
      rules: this.rulesOf(queue),
      read: (id) => reader.copyOf(id, queue.id),
      slices: new WorkSlices(this.parts.clock),
    })
  }

  get #publisher(): Publisher {
    if (!isWritable(this.parts.settings.brokerPermission)) throw new MqError('notWritable', READ_ONLY)
    return this.requireTerm().publisher
  }
}
