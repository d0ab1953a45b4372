import type { MessageList, Queue } from '../model/queue.ts'
import type { QueueMessage } from '../model/queue-message.ts'
import type { DeathReason, QueueRules } from '../model/queue-rules.ts'
import type { Receiver, Taker } from '../model/receiver.ts'
import { idsOf } from '../model/runs.ts'
import { Arrivals } from './arrivals.ts'
import type { Browser } from './browser.ts'
import { Consumers } from './consumers.ts'
import type { DeliveryParts } from './delivery-parts.ts'
import { expiryOf, mayExpire } from './expiry.ts'
import type { Group } from './groups.ts'
import { Lease, type Outcome } from './lease.ts'
import { ignoresPriorityFor, QueueCursor } from './queue-cursor.ts'
import { Removals } from './removals.ts'
import { Selection } from './selection.ts'

/** Passes the messages of one queue to its consumers, and applies its rules. It exists only while the queue has work. */
export class Dispatcher {
  readonly queue: Queue
  readonly consumers: Consumers
  readonly takers: Taker[] = []
  /** The highest level first. */
  readonly cursors: QueueCursor[] = []
  /** Engine time of the last use by a client. */
  usedMs = Number.NEGATIVE_INFINITY
  /** See `Dispatchers.pause`. */
  pauseCount = 0
  browsers: Map<Receiver, Browser> | undefined
  readonly #parts: DeliveryParts
  readonly #removals: Removals
  #selection: Selection | undefined
  #arrivals: Arrivals | undefined
  /** The calls of `whenDry`, each with the next message id at its time. */
  #dryCalls: Map<Receiver, { readonly callback: () => void; readonly end: number }> | undefined
  #deliveredCount = 0
  #overtakes = 0
  #requeueCount = 0
  /** Whether consumers were waiting when the ready messages arrived. These do not expire during their own commit. */
  #isFlowing = false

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

  get heldDeadLetters(): Readonly<Removals['held']> {
    return this.#removals.held
  }

  /** Whether consumers have unacknowledged messages. */
  get hasDelivered(): boolean {
    return this.#deliveredCount > 0
  }

  /** Whether the lists have all that must be remembered. */
  get mayClose(): boolean {
    const isInRatio = this.#overtakes > 0 && Number.isFinite(this.#parts.rulesOf(this.queue).overtakesMax)
    return this.unackedCount === 0 && !isInRatio && !this.cursors.some(({ hasRequeued }) => hasRequeued)
  }

  get hasReaders(): boolean {
    return this.consumers.count + this.takers.length > 0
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
    this.#arrivals ??= new Arrivals()
    this.#arrivals.add(message)
  }

  add(consumer: Receiver): void {
    this.consumers.add(consumer)
    this.#selection?.changed(consumer)
  }

  /** @returns whether it was a consumer or browser */
  remove(receiver: Receiver): boolean {
    this.#dryCalls?.delete(receiver)
    if (!this.consumers.remove(receiver)) return this.browsers?.delete(receiver) === true
    this.#selection?.changed(receiver)
    return true
  }

  /** See `Subscription.whenDry`. */
  whenDry(receiver: Receiver, callback: () => void): void {
    if (!this.consumers.has(receiver) && !this.browsers?.has(receiver)) return
    this.#dryCalls ??= new Map()
    this.#dryCalls.set(receiver, { callback, end: this.#parts.journal.messages.queue.nextOffset })
    this.#parts.agenda.wake(this.queue)
  }

  reportDry(): void {
    const calls = this.#dryCalls
    if (!calls?.size) return
    for (const [receiver, call] of [...calls]) {
      if (this.queue.isDeleted || calls.get(receiver) !== call) continue
      if (!this.#isDry(receiver, Math.max(call.end, this.#parts.journal.readableEnd))) continue
      calls.delete(receiver)
      call.callback()
    }
  }

  /** Delivers, skips or removes one message. @returns false if there is no work now */
  step(nowMs: number): boolean {
    if (this.#removals.isDue) return this.#removals.continue()
    const rules = this.#parts.rulesOf(this.queue)
    if (this.consumers.hasResting && this.#hasFresh()) this.consumers.wake()
    const consumer = this.consumers.next(this.#deliveredCount === 0)
    const cursor = this.#nextCursor(rules, consumer)
    if (!cursor && consumer && this.#selection && this.#nextCursor(rules, undefined)) {
      this.consumers.rest(consumer)
      return true
    }
    if (!cursor || !consumer) this.#isFlowing = consumer !== undefined
    if (!cursor) {
      while (this.takers.length > 0) this.takers.shift()?.empty()
      return false
    }
    if (consumer) return this.#offer(cursor, consumer, nowMs)
    const mayKill = !this.#removals.isCongested
    if (mayKill && this.#isOverLimit(rules)) return this.#drop(rules, cursor, nowMs)
    this.#arrivals = undefined
    if (this.takers.length > 0) return this.#offer(cursor, undefined, nowMs)
    return mayKill && this.#expire(rules, nowMs)
  }

  settle(lease: Lease, outcome: Outcome): void {
    const { agenda, scope, totals } = this.#parts
    if (this.queue.isDeleted || scope.isClosed) return
    if (--this.#deliveredCount === 0) agenda.wake(this.queue)
    if (outcome === 'acked') {
      this.queue.acked++
      totals.acked++
      this.#removals.remove(lease)
    } else if (outcome === 'rejected') this.#removals.kill(lease, 'rejected')
    else this.#release(lease, outcome)
    if (lease.group) this.#selection?.groups.settled(lease.group)
  }

  /** Removes the ready messages. @returns their number */
  purge(): number {
    const { edits } = this.#parts
    const { queue, readyCount } = this
    for (const cursor of this.cursors) {
      edits.cut(queue, cursor.list, cursor.position, cursor.readyBytes)
      edits.removeRuns(queue, cursor.list, cursor.passedRuns())
      cursor.purged()
    }
    this.#selection?.purged()
    return readyCount
  }

  /** Leaves all that must be remembered in the lists. */
  close(): void {
    const { edits } = this.#parts
    for (const cursor of this.cursors) {
      const { lastMark, list, position } = cursor
      if (this.unackedCount > 0) this.#flagHeld(cursor)
      if (list.mark > lastMark) {
        list.mark = lastMark
        edits.touch(this.queue, list, false)
      }
      if (position > 0) edits.write(list)
    }
  }

  #flagHeld(cursor: QueueCursor): void {
    const { edits } = this.#parts
    const { list } = cursor
    edits.write(list)
    for (const id of idsOf(cursor.unmarkedRuns()))
      if (!list.returns?.has(id)) edits.setReturns(this.queue, list, id, 0)
  }

  #release(lease: Lease, outcome: Outcome): void {
    const isCounted = outcome === 'returned' || outcome === 'requeued'
    const { agenda, edits, journal, rulesOf } = this.#parts
    const { bytes, cursor, jmsDefaults, id, returnCount } = lease
    const rules = rulesOf(this.queue)
    const { returnsMax } = rules.hasOwnReturnsMax ? rules : (jmsDefaults ?? rules)
    if (isCounted && (rules.countsReturns || jmsDefaults))
      edits.setReturns(this.queue, cursor.list, id, returnCount + 1)
    else if (outcome === 'flagged' && rules.flagsOnlyReturns && !cursor.list.returns?.has(id))
      edits.setReturns(this.queue, cursor.list, id, 0)
    if (isCounted && returnCount >= returnsMax) this.#removals.kill(lease, 'returned')
    else {
      // selectors and groups rely on the order of the ids
      const isAtBack = outcome === 'requeued' && rules.requeuesAtBack && !this.#selection
      const end = journal.messages.queue.nextOffset
      cursor.release(id, bytes, isAtBack ? { id, end, serial: this.#requeueCount++ } : undefined)
      this.#selection?.released(cursor, id)
    }
    agenda.wake(this.queue)
  }

  #isDry(receiver: Receiver, end: number): boolean {
    const browser = this.browsers?.get(receiver)
    if (!browser && !this.consumers.isActive(receiver)) return true
    if (browser) return this.cursors.every((cursor) => browser.headOf(cursor) >= end)
    return this.cursors.every((cursor) => cursor.head >= end || this.#headOf(cursor, receiver) >= end)
  }

  /** Whether a message can be read that no consumer has looked at. */
  #hasFresh(): boolean {
    for (const cursor of this.cursors)
      if (cursor.nextFrom(cursor.position) < this.#parts.journal.readableEnd) return true
    return false
  }

  #headOf(cursor: QueueCursor, consumer: Receiver | undefined): number {
    return this.#selection && consumer ? this.#selection.headOf(cursor, consumer) : cursor.head
  }

  /** The cursor with the oldest message that can be read. */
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
    if (servesOnArrival && consumer && this.#isFlowing && !this.#selection && this.cursors.length > 1) {
      const oldest = this.#oldestFor(consumer)
      if (oldest && oldest.head >= oldest.position) return oldest
    }
    let highest: QueueCursor | undefined
    for (const cursor of this.cursors) {
      if (this.#headOf(cursor, consumer) >= this.#parts.journal.readableEnd) continue
      if (highest) return this.#overtakes < overtakesMax ? highest : cursor
      highest = cursor
    }
    this.#overtakes = 0
    return highest
  }

  #isOverLimit({ bytesMax, countMax, overflow }: QueueRules): boolean {
    return overflow === 'dropOldest' && (this.readyCount > countMax || this.readyBytes > bytesMax)
  }

  /** @param consumer undefined for the first taker */
  #offer(cursor: QueueCursor, consumer: Receiver | undefined, nowMs: number): boolean {
    const { edits, rulesOf } = this.#parts
    const id = this.#headOf(cursor, consumer)
    if (this.#selection && consumer && !cursor.isReady(id)) {
      this.#selection.pass(cursor, consumer, id)
      return true
    }
    if (id >= cursor.storedMark) return this.#awaitMark(cursor, id)
    const message = this.#read(cursor, id, this.#selection?.wantedAt(id) ?? consumer?.credit ?? 1)
    if (typeof message === 'boolean') return message
    if (cursor.isMarkDue) edits.touch(this.queue, cursor.list, true)
    if (
      expiryOf(rulesOf(this.queue), cursor, message) <= nowMs &&
      (id < cursor.deliveredEnd || !this.#isFlowing)
    )
      this.#removals.kill(new Lease(this, cursor, id, message.bodyBytes), 'expired', message)
    else if (consumer) this.#select(cursor, consumer, message)
    else this.#deliver(cursor, undefined, message)
    return true
  }

  #select(cursor: QueueCursor, next: Receiver, message: QueueMessage): void {
    const group = this.consumers.grouper?.groupOf?.(message) ?? 0
    if (!this.#selection && (group !== 0 || next.accepts)) {
      // the next step begins again, because a selection reads requeued messages at their original place
      this.#selection = new Selection(this.consumers)
      return
    }
    const owner = this.#selection?.ownerOf(cursor, group, message)
    // this saves the other consumers a look
    const consumer = owner && this.#awaits(owner, cursor, message.id) ? owner : next
    const selection = this.#selection
    const isAdmitted = selection?.admits(cursor, consumer, message, group, owner) ?? true
    const assigned = isAdmitted && group !== 0 ? selection?.assign(group, consumer) : undefined
    selection?.pass(cursor, consumer, message.id)
    if (isAdmitted) this.#deliver(cursor, consumer, message, assigned)
  }

  /** Whether this message would be the next one in the consumer's own turn. */
  #awaits(consumer: Receiver, cursor: QueueCursor, id: number): boolean {
    return (
      this.consumers.isWaiting(consumer) &&
      this.#headOf(cursor, consumer) === id &&
      this.#nextCursor(this.#parts.rulesOf(this.queue), consumer) === cursor
    )
  }

  #deliver(cursor: QueueCursor, consumer: Receiver | undefined, message: QueueMessage, group?: Group): void {
    const { totals } = this.#parts
    const lease = new Lease(this, cursor, message.id, message.bodyBytes)
    lease.jmsDefaults = consumer?.jmsDefaults
    lease.group = group
    this.#deliveredCount++
    this.#countOvertake(cursor)
    this.queue.delivered++
    totals.delivered++
    if (lease.isRedelivered) totals.redelivered++
    if (consumer) this.consumers.rotate(consumer)
    const reader = consumer ?? this.takers.shift()
    reader?.deliver(message, lease)
  }

  #countOvertake(cursor: QueueCursor): void {
    this.#overtakes = cursor === this.cursors[0] ? this.#overtakes + 1 : 0
  }

  #awaitMark(cursor: QueueCursor, id: number): false {
    if (this.consumers.count > 0) cursor.widenLead()
    if (id >= cursor.list.mark) this.#parts.edits.touch(this.queue, cursor.list, true)
    return false
  }

  #expire(rules: QueueRules, nowMs: number): boolean {
    return this.cursors
      .filter((cursor) => mayExpire(rules, cursor.list) && cursor.head < this.#parts.journal.readableEnd)
      .sort((one, other) => one.head - other.head)
      .some((cursor) => this.#killHead(cursor, 'expired', nowMs))
  }

  #drop(rules: QueueRules, next: QueueCursor, nowMs: number): boolean {
    if (this.#expire(rules, nowMs)) return true
    const end =
      this.#arrivals?.overflowEnd(rules, this.readyCount, this.readyBytes) ?? Number.POSITIVE_INFINITY
    const earlier =
      next.head < end
        ? next
        : this.cursors.find(({ head }) => head < Math.min(end, this.#parts.journal.readableEnd))
    const cursor = earlier ?? next
    const isDropped = this.#killHead(cursor, 'overflow', nowMs)
    if (isDropped) this.#countOvertake(cursor)
    return isDropped
  }

  /** For `expired`, the head must be due. */
  #killHead(cursor: QueueCursor, reason: DeathReason, nowMs: number): boolean {
    const message = this.#read(cursor, cursor.head, 1)
    if (typeof message === 'boolean') return message
    const leftMs = expiryOf(this.#parts.rulesOf(this.queue), cursor, message) - nowMs
    if (leftMs > 0 && reason === 'expired') {
      this.#parts.agenda.wakeWithin(this.queue, leftMs)
      return false
    }
    this.#removals.kill(
      new Lease(this, cursor, message.id, message.bodyBytes),
      leftMs > 0 ? reason : 'expired',
      message,
    )
    return true
  }

  /** @returns the result of the step if there is no message */
  #read(cursor: QueueCursor, id: number, wanted: number): QueueMessage | boolean {
    const message = this.#parts.source.read(this.queue, id, cursor, wanted)
    if (message === 'later') return false
    if (message !== 'lost') return message
    this.#removals.lose(new Lease(this, cursor, id, Math.floor(cursor.readyBytes / cursor.readyCount)))
    return true
  }
}
