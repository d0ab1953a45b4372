import { idsOf } from '../model/id-ranges.ts'
import type { MessageList, Queue } from '../model/queue.ts'
import type { QueueMessage } from '../model/queue-message.ts'
import type { DeadLetterReason, QueueRules } from '../model/queue-rules.ts'
import type { GetRequest, Receiver } from '../model/receiver.ts'
import type { Browser } from './browser.ts'
import { Consumers } from './consumers.ts'
import type { DeliveryParts } from './delivery-parts.ts'
import { expiryOf, mayExpire } from './expiry.ts'
import { Lease, type Outcome } from './lease.ts'
import type { MessageGroup } from './message-groups.ts'
import { OverflowArrivals } from './overflow-arrivals.ts'
import { ignoresPriorityFor, QueueCursor } from './queue-cursor.ts'
import { Removals } from './removals.ts'
import { Selection } from './selection.ts'

/** Passes the messages of one queue to its consumers, and applies its rules. It exists only while the queue has work. */
export class Dispatcher {
  readonly queue: Queue
  readonly consumers: Consumers
  readonly getRequests: GetRequest[] = []
  /** One cursor per priority level, highest first. */
  readonly cursors: QueueCursor[] = []
  /** Engine time of the last use by a client. */
  lastUsedMs = Number.NEGATIVE_INFINITY
  /** Number of active `Dispatchers.pause` calls. Nothing is delivered while it is above 0. */
  pauseCount = 0
  browsers: Map<Receiver, Browser> | undefined
  readonly #parts: DeliveryParts
  readonly #removals: Removals
  #selection: Selection | undefined
  /** Stands for the first single-message request in `#selection`, if that request has a selector. */
  #getReceiver: Receiver | undefined
  #arrivals: OverflowArrivals | undefined
  /** The pending `whenDrained` callbacks, each with the next message id at the time of its registration. */
  #drainCallbacks: Map<Receiver, { readonly callback: () => void; readonly end: number }> | undefined
  #deliveredCount = 0
  #higherPriorityStreak = 0
  #requeueCount = 0
  /** Whether consumers were idle when the ready messages arrived. If so, the first delivery ignores their TTL. */
  #wereConsumersWaiting = false

  constructor(parts: DeliveryParts, queue: Queue) {
    this.#parts = parts
    this.queue = queue
    this.consumers = new Consumers(parts.rulesOf(queue).singleConsumer)
    this.#removals = new Removals(parts, queue)
    for (const list of queue.lists()) this.cursorOf(list)
  }

  get readyCount(): number {
    let count = 0
    for (const { readyCount } of this.cursors) count += readyCount
    return count
  }

  get readyBytes(): number {
    let bytes = 0
    for (const { readyBytes } of this.cursors) bytes += readyBytes
    return bytes
  }

  get unackedCount(): number {
    return this.#deliveredCount + this.#removals.count
  }

  get heldDeadLetters(): Readonly<Removals['refusedTotals']> {
    return this.#removals.refusedTotals
  }

  /** Whether consumers have unacknowledged messages. */
  get hasUnackedDeliveries(): boolean {
    return this.#deliveredCount > 0
  }

  /** Whether the dispatcher can be dropped, because all its state is also in the queue's message lists. */
  get mayClose(): boolean {
    const isInRatio =
      this.#higherPriorityStreak > 0 && Number.isFinite(this.#parts.rulesOf(this.queue).overtakesMax)
    return this.unackedCount === 0 && !isInRatio && !this.cursors.some(({ hasRequeued }) => hasRequeued)
  }

  get hasReaders(): boolean {
    return this.consumers.count + this.getRequests.length > 0
  }

  cursorOf(list: MessageList): QueueCursor {
    for (const cursor of this.cursors) if (cursor.list === list) return cursor
    const cursor = new QueueCursor(
      list,
      this.#parts.state.doubtedEnd,
      this.#parts.rulesOf(this.queue),
      this.cursors,
    )
    this.cursors.push(cursor)
    this.cursors.sort((one, other) => other.list.level - one.list.level)
    return cursor
  }

  /** Called before a list gets a new message. */
  arrived(list: MessageList, message: QueueMessage): void {
    this.cursorOf(list).added(message.bodyBytes)
    if (this.cursors.length === 1 || !this.#isOverLimit(this.#parts.rulesOf(this.queue))) return
    this.#arrivals ??= new OverflowArrivals()
    this.#arrivals.add(message)
  }

  add(consumer: Receiver): void {
    this.consumers.add(consumer)
    this.#selection?.consumerChanged(consumer)
  }

  /** @returns whether the receiver was a consumer or browser of this queue */
  remove(receiver: Receiver): boolean {
    this.#drainCallbacks?.delete(receiver)
    if (!this.consumers.remove(receiver)) return this.browsers?.delete(receiver) === true
    this.#selection?.consumerChanged(receiver)
    return true
  }

  rescan(consumer: Receiver): void {
    if (!this.#selection || !this.consumers.has(consumer)) return
    this.#selection.consumerChanged(consumer)
    this.consumers.wake()
    this.#parts.readyQueues.wake(this.queue)
  }

  /** Calls back once when the queue has no message left for the receiver. */
  whenDrained(receiver: Receiver, callback: () => void): void {
    if (!this.consumers.has(receiver) && !this.browsers?.has(receiver)) return
    this.#drainCallbacks ??= new Map()
    this.#drainCallbacks.set(receiver, { callback, end: this.#parts.journal.messages.queue.nextOffset })
    this.#parts.readyQueues.wake(this.queue)
  }

  notifyDrained(): void {
    const calls = this.#drainCallbacks
    if (!calls?.size) return
    for (const [receiver, call] of [...calls]) {
      if (this.queue.isDeleted || calls.get(receiver) !== call) continue
      if (!this.#isDrainedFor(receiver, Math.max(call.end, this.#parts.journal.readableEnd))) continue
      calls.delete(receiver)
      call.callback()
    }
  }

  /** Delivers, skips or removes one message. @returns false if there is no work now */
  step(nowMs: number): boolean {
    if (this.#removals.hasPendingDeadLetters) return this.#removals.publishNext()
    const rules = this.#parts.rulesOf(this.queue)
    if (this.consumers.hasSuspended && this.#hasUnseenMessage()) this.consumers.wake()
    const consumer = this.consumers.next(this.#deliveredCount === 0)
    const cursor = this.#nextCursor(rules, consumer)
    if (!cursor && consumer && this.#selection && this.#nextCursor(rules, undefined)) {
      this.consumers.suspend(consumer)
      return true
    }
    if (!cursor || !consumer) this.#wereConsumersWaiting = consumer !== undefined
    if (!cursor) {
      while (this.getRequests.length > 0) this.#takeGet()?.empty()
      return false
    }
    if (consumer) return this.#offer(cursor, consumer, nowMs)
    const mayKill = !this.#removals.hasTooManyRefused
    if (mayKill && this.#isOverLimit(rules)) return this.#dropOverflow(rules, cursor, nowMs)
    this.#arrivals = undefined
    if (this.getRequests.length > 0) return this.#offerToGet(cursor, rules, nowMs)
    return mayKill && this.#expire(rules, nowMs)
  }

  settle(lease: Lease, outcome: Outcome): void {
    const { readyQueues, scope, totals } = this.#parts
    if (this.queue.isDeleted || scope.isClosed) return
    lease.unacked?.settled()
    if (--this.#deliveredCount === 0) readyQueues.wake(this.queue)
    if (outcome === 'acked') {
      this.queue.acked++
      totals.acked++
      this.#removals.remove(lease)
    } else if (outcome === 'rejected') this.#removals.deadLetterOrDrop(lease, 'rejected')
    else this.#release(lease, outcome)
    if (lease.group) this.#selection?.groups.settled(lease.group)
  }

  removeReady({ bodyBytes, id }: Pick<QueueMessage, 'bodyBytes' | 'id'>): void {
    const { edits } = this.#parts
    const cursor = this.cursors.find((each) => each.isReady(id))
    if (!cursor) return
    edits.remove(this.queue, cursor.list, id, bodyBytes)
    if (cursor.extract(id, bodyBytes)) edits.write(cursor.list)
  }

  /** Removes the ready messages. @returns their number */
  purge(): number {
    const { edits } = this.#parts
    const { queue, readyCount } = this
    for (const cursor of this.cursors) {
      edits.cut(queue, cursor.list, cursor.position, cursor.readyBytes)
      edits.removeRanges(queue, cursor.list, cursor.readyRangesBelowPosition())
      cursor.purged()
    }
    this.#selection?.purged()
    return readyCount
  }

  /** Saves the delivery state into the message lists, so that the dispatcher can be dropped. */
  close(): void {
    const { edits } = this.#parts
    for (const cursor of this.cursors) {
      const { finalMark, list, position } = cursor
      if (this.unackedCount > 0) this.#flagUnackedAsRedelivered(cursor)
      if (list.mark > finalMark) {
        list.mark = finalMark
        edits.markChanged(this.queue, list, false)
      }
      if (position > 0) edits.write(list)
    }
  }

  #flagUnackedAsRedelivered(cursor: QueueCursor): void {
    const { edits } = this.#parts
    const { list } = cursor
    edits.write(list)
    for (const id of idsOf(cursor.unflaggedInFlightRanges()))
      if (!list.returns?.has(id)) edits.setReturns(this.queue, list, id, 0)
  }

  #release(lease: Lease, outcome: Outcome): void {
    const isCounted = outcome === 'returned' || outcome === 'requeued'
    const { readyQueues, edits, journal, rulesOf } = this.#parts
    const { bytes, cursor, jmsDefaults, id, returnCount } = lease
    const rules = rulesOf(this.queue)
    const { returnsMax } = rules.hasOwnReturnsMax ? rules : (jmsDefaults ?? rules)
    if (isCounted && (rules.countsReturns || jmsDefaults))
      edits.setReturns(this.queue, cursor.list, id, returnCount + 1)
    else if (outcome === 'flagged' && rules.flagsOnlyReturns && !cursor.list.returns?.has(id))
      edits.setReturns(this.queue, cursor.list, id, 0)
    if (isCounted && returnCount >= returnsMax) this.#removals.deadLetterOrDrop(lease, 'returned')
    else {
      // With selectors or message groups, requeue in place, because they rely on id order.
      const isAtBack = outcome === 'requeued' && rules.requeuesAtBack && !this.#selection
      const end = journal.messages.queue.nextOffset
      cursor.release(id, bytes, isAtBack ? { id, end, serial: this.#requeueCount++ } : undefined)
      this.#selection?.released(cursor, id)
    }
    readyQueues.wake(this.queue)
  }

  #isDrainedFor(receiver: Receiver, end: number): boolean {
    const browser = this.browsers?.get(receiver)
    if (!browser && !this.consumers.isActive(receiver)) return true
    if (browser) return this.cursors.every((cursor) => browser.headOf(cursor) >= end)
    return this.cursors.every((cursor) => cursor.head >= end || this.#headOf(cursor, receiver) >= end)
  }

  /** Whether there is a readable message that no consumer has examined yet. */
  #hasUnseenMessage(): boolean {
    for (const cursor of this.cursors)
      if (cursor.nextFrom(cursor.position) < this.#parts.journal.readableEnd) return true
    return false
  }

  #headOf(cursor: QueueCursor, consumer: Receiver | undefined): number {
    return this.#selection && consumer ? this.#selection.headOf(cursor, consumer) : cursor.head
  }

  /** Returns the cursor with the oldest readable message for a consumer, ignoring priorities. */
  #oldestFor(consumer: Receiver | undefined): QueueCursor | undefined {
    let oldest: QueueCursor | undefined
    let end = this.#parts.journal.readableEnd
    for (const cursor of this.cursors) {
      const head = this.#headOf(cursor, consumer)
      if (head >= end) continue
      oldest = cursor
      end = head
    }
    return oldest
  }

  #nextCursor(rules: QueueRules, consumer: Receiver | undefined): QueueCursor | undefined {
    const { overtakesMax, servesOnArrival } = rules
    if (ignoresPriorityFor(rules, consumer)) return this.#oldestFor(consumer)
    if (
      servesOnArrival &&
      consumer &&
      this.#wereConsumersWaiting &&
      !this.#selection &&
      this.cursors.length > 1
    ) {
      const oldest = this.#oldestFor(consumer)
      if (oldest && oldest.head >= oldest.position) return oldest
    }
    let highest: QueueCursor | undefined
    for (const cursor of this.cursors) {
      if (this.#headOf(cursor, consumer) >= this.#parts.journal.readableEnd) continue
      if (highest) return this.#higherPriorityStreak < overtakesMax ? highest : cursor
      highest = cursor
    }
    this.#higherPriorityStreak = 0
    return highest
  }

  #isOverLimit({ bytesMax, countMax, overflow }: QueueRules): boolean {
    return overflow === 'dropOldest' && (this.readyCount > countMax || this.readyBytes > bytesMax)
  }

  #offerToGet(first: QueueCursor, rules: QueueRules, nowMs: number): boolean {
    const accepts = this.getRequests[0]?.accepts
    if (!accepts) return this.#offer(first, undefined, nowMs)
    this.#selection ??= new Selection(this.consumers)
    this.#getReceiver ??= {
      priority: 0,
      credit: 1,
      accepts,
      deliver: (message, delivery) => this.#takeGet()?.deliver(message, delivery),
      cancelled: () => undefined,
    }
    const cursor = this.#nextCursor(rules, this.#getReceiver)
    if (cursor) return this.#offer(cursor, this.#getReceiver, nowMs)
    this.#takeGet()?.empty()
    return true
  }

  #takeGet(): GetRequest | undefined {
    if (this.#getReceiver) this.#selection?.consumerChanged(this.#getReceiver)
    this.#getReceiver = undefined
    return this.getRequests.shift()
  }

  /** Offers the cursor's next message. @param consumer undefined: the first waiting single-message request */
  #offer(cursor: QueueCursor, consumer: Receiver | undefined, nowMs: number): boolean {
    const { edits, rulesOf } = this.#parts
    const id = this.#headOf(cursor, consumer)
    if (this.#selection && consumer && !cursor.isReady(id)) {
      this.#selection.advancePast(cursor, consumer, id)
      return true
    }
    if (id >= cursor.storedMark) return this.#awaitDeliveryMark(cursor, id)
    const message = this.#read(cursor, id, this.#selection?.readAheadCountAt(id) ?? consumer?.credit ?? 1)
    if (typeof message === 'boolean') return message
    if (cursor.isMarkDue) edits.markChanged(this.queue, cursor.list, true)
    if (
      expiryOf(rulesOf(this.queue), cursor, message) <= nowMs &&
      (id < cursor.deliveredEnd || !this.#wereConsumersWaiting)
    )
      this.#removals.deadLetterOrDrop(new Lease(this, cursor, id, message.bodyBytes), 'expired', message)
    else if (consumer) this.#select(cursor, consumer, message, nowMs)
    else this.#deliver(cursor, undefined, message, nowMs)
    return true
  }

  #select(cursor: QueueCursor, next: Receiver, message: QueueMessage, nowMs: number): void {
    const group = this.consumers.groupingConsumer?.groupOf?.(message) ?? 0
    if (!this.#selection && (group !== 0 || next.accepts)) {
      // Start over in the next step: with selectors or message groups, requeued messages return to their old place.
      this.#selection = new Selection(this.consumers)
      return
    }
    const owner = this.#selection?.ownerOf(cursor, group, message)
    // Deliver straight to the message group's owner if it is waiting, so that the others need not examine it.
    const consumer = owner && this.#isNextFor(owner, cursor, message.id) ? owner : next
    const selection = this.#selection
    const isAdmitted = selection?.admits(cursor, consumer, message, group, owner) ?? true
    const assigned = isAdmitted && group !== 0 ? selection?.assign(group, consumer) : undefined
    selection?.advancePast(cursor, consumer, message.id)
    if (isAdmitted) this.#deliver(cursor, consumer, message, nowMs, assigned)
  }

  /** Whether the consumer is waiting, and this message is the next one that it would be offered. */
  #isNextFor(consumer: Receiver, cursor: QueueCursor, id: number): boolean {
    return (
      this.consumers.isWaiting(consumer) &&
      this.#headOf(cursor, consumer) === id &&
      this.#nextCursor(this.#parts.rulesOf(this.queue), consumer) === cursor
    )
  }

  #deliver(
    cursor: QueueCursor,
    consumer: Receiver | undefined,
    message: QueueMessage,
    nowMs: number,
    group?: MessageGroup,
  ): void {
    const { totals } = this.#parts
    const lease = new Lease(this, cursor, message.id, message.bodyBytes)
    lease.jmsDefaults = consumer?.jmsDefaults
    lease.group = group
    lease.unacked = consumer && this.consumers.unackedOf(consumer)
    lease.unacked?.delivered(nowMs)
    this.#deliveredCount++
    this.#updatePriorityStreak(cursor)
    this.queue.delivered++
    totals.delivered++
    if (this.queue.isInVhost) totals.deliveredInVhosts++
    if (lease.isRedelivered) totals.redelivered++
    if (consumer) this.consumers.rotate(consumer)
    const reader = consumer ?? this.getRequests.shift()
    reader?.deliver(message, lease)
  }

  #updatePriorityStreak(cursor: QueueCursor): void {
    this.#higherPriorityStreak = cursor === this.cursors[0] ? this.#higherPriorityStreak + 1 : 0
  }

  #awaitDeliveryMark(cursor: QueueCursor, id: number): false {
    if (this.consumers.count > 0) cursor.widenMarkLead()
    if (id >= cursor.list.mark) this.#parts.edits.markChanged(this.queue, cursor.list, true)
    return false
  }

  #expire(rules: QueueRules, nowMs: number): boolean {
    return this.cursors
      .filter((cursor) => mayExpire(rules, cursor.list) && cursor.head < this.#parts.journal.readableEnd)
      .sort((one, other) => one.head - other.head)
      .some((cursor) => this.#discardHead(cursor, 'expired', nowMs))
  }

  #dropOverflow(rules: QueueRules, next: QueueCursor, nowMs: number): boolean {
    if (this.#expire(rules, nowMs)) return true
    const end =
      this.#arrivals?.overflowEnd(rules, this.readyCount, this.readyBytes) ?? Number.POSITIVE_INFINITY
    const earlier =
      next.head < end
        ? next
        : this.cursors.find(({ head }) => head < Math.min(end, this.#parts.journal.readableEnd))
    const cursor = earlier ?? next
    const isDropped = this.#discardHead(cursor, 'overflow', nowMs)
    if (isDropped) this.#updatePriorityStreak(cursor)
    return isDropped
  }

  /** Dead-letters or drops the cursor's first message. For the reason `expired`, only if its TTL has passed. */
  #discardHead(cursor: QueueCursor, reason: DeadLetterReason, nowMs: number): boolean {
    const message = this.#read(cursor, cursor.head, 1)
    if (typeof message === 'boolean') return message
    const leftMs = expiryOf(this.#parts.rulesOf(this.queue), cursor, message) - nowMs
    if (leftMs > 0 && reason === 'expired') {
      this.#parts.readyQueues.wakeWithin(this.queue, leftMs)
      return false
    }
    this.#removals.deadLetterOrDrop(
      new Lease(this, cursor, message.id, message.bodyBytes),
      leftMs > 0 ? reason : 'expired',
      message,
    )
    return true
  }

  /** Reads a message, or returns whether progress was made without one: false if it is loading, true if it is lost. */
  #read(cursor: QueueCursor, id: number, wanted: number): QueueMessage | boolean {
    const message = this.#parts.source.read(this.queue, id, cursor, wanted)
    if (message === 'later') return false
    if (message !== 'lost') return message
    this.#removals.removeLost(new Lease(this, cursor, id, Math.floor(cursor.readyBytes / cursor.readyCount)))
    return true
  }
}
