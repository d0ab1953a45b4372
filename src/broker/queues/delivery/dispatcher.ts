import type { MessageList, Queue } from '../model/queue.ts'
import type { QueueMessage } from '../model/queue-message.ts'
import type { DeathReason, QueueRules } from '../model/queue-rules.ts'
import type { Receiver, Taker } from '../model/receiver.ts'
import { Consumers } from './consumers.ts'
import type { DeliveryParts } from './delivery-parts.ts'
import { Lease, type Outcome } from './lease.ts'
import { QueueCursor } from './queue-cursor.ts'
import { Removals } from './removals.ts'

/** Passes the messages of one queue to its consumers, and applies its rules. It exists only while the queue has work. */
export class Dispatcher {
  readonly queue: Queue
  readonly consumers: Consumers
  readonly takers: Taker[] = []
  /** The highest level first. */
  readonly cursors: QueueCursor[] = []
  /** Engine time of the last use by a client. */
  usedMs = Number.NEGATIVE_INFINITY
  readonly #parts: DeliveryParts
  readonly #removals: Removals
  #deliveredCount = 0
  #overtakes = 0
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

  get hasReaders(): boolean {
    return this.consumers.count + this.takers.length > 0
  }

  cursorOf(list: MessageList): QueueCursor {
    for (const cursor of this.cursors) if (cursor.list === list) return cursor
    const cursor = new QueueCursor(list, this.#parts.state.doubtedEnd)
    this.cursors.push(cursor)
    this.cursors.sort((one, other) => other.list.level - one.list.level)
    return cursor
  }

  /** Delivers or removes one message. @returns false if there is no work now */
  step(nowMs: number): boolean {
    if (this.#removals.isDue) return this.#removals.continue()
    const rules = this.#parts.rulesOf(this.queue)
    const consumer = this.consumers.next(this.#deliveredCount === 0)
    const cursor = this.#nextCursor(rules)
    if (!cursor || !consumer) this.#isFlowing = consumer !== undefined
    if (!cursor) {
      while (this.takers.length > 0) this.takers.shift()?.empty()
      return false
    }
    if (consumer) return this.#offer(cursor, consumer, nowMs)
    const mayKill = !this.#removals.isCongested
    if (mayKill && this.#isOverLimit(rules)) return this.#killHead(cursor, 'overflow', nowMs)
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
    else this.#release(lease, outcome === 'returned')
  }

  /** Removes the ready messages. @returns their number */
  purge(): number {
    const { edits } = this.#parts
    const { queue, readyCount } = this
    for (const cursor of this.cursors) {
      for (const id of cursor.released) edits.remove(queue, cursor.list, id, 0)
      edits.cut(queue, cursor.list, cursor.position, cursor.readyBytes)
      cursor.purged()
    }
    return readyCount
  }

  /** Leaves all that must be remembered in the lists. */
  close(): void {
    const { edits } = this.#parts
    for (const { deliveredEnd, list, position } of this.cursors) {
      if (list.mark > deliveredEnd) {
        list.mark = deliveredEnd
        edits.touch(this.queue, list, false)
      }
      if (position > 0) edits.write(list)
    }
  }

  #release(lease: Lease, isCounted: boolean): void {
    const { agenda, edits, rulesOf } = this.#parts
    const { bytes, cursor, id, returnCount } = lease
    const { countsReturns, returnsMax } = rulesOf(this.queue)
    if (isCounted && countsReturns) edits.setReturns(this.queue, cursor.list, id, returnCount + 1)
    if (isCounted && returnCount >= returnsMax) this.#removals.kill(lease, 'returned')
    else cursor.release(id, bytes)
    agenda.wake(this.queue)
  }

  #nextCursor({ overtakesMax }: QueueRules): QueueCursor | undefined {
    let highest: QueueCursor | undefined
    for (const cursor of this.cursors) {
      if (cursor.head >= this.#parts.journal.readableEnd) continue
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
    const { edits, totals } = this.#parts
    const { queue } = this
    const { head, list } = cursor
    if (head >= cursor.storedMark) return this.#awaitMark(cursor)
    const message = this.#readHead(cursor, consumer?.credit ?? 1)
    if (typeof message === 'boolean') return message
    if (cursor.isMarkDue) edits.touch(queue, list, true)
    const lease = new Lease(this, cursor, message.bodyBytes)
    if (this.#expiryOf(message, lease.isRedelivered) <= nowMs && (lease.isRedelivered || !this.#isFlowing)) {
      this.#removals.kill(lease, 'expired', message)
      return true
    }
    this.#deliveredCount++
    this.#overtakes = cursor === this.cursors[0] ? this.#overtakes + 1 : 0
    queue.delivered++
    totals.delivered++
    if (lease.isRedelivered) totals.redelivered++
    if (consumer) this.consumers.rotate()
    const reader = consumer ?? this.takers.shift()
    reader?.deliver(message, lease)
    return true
  }

  #awaitMark(cursor: QueueCursor): false {
    if (this.consumers.count > 0) cursor.widenLead()
    if (cursor.head >= cursor.list.mark) this.#parts.edits.touch(this.queue, cursor.list, true)
    return false
  }

  #expire(rules: QueueRules, nowMs: number): boolean {
    for (const cursor of this.cursors) {
      const isChecked = mayExpire(rules, cursor.list) && cursor.head < this.#parts.journal.readableEnd
      if (isChecked && this.#killHead(cursor, 'expired', nowMs)) return true
    }
    return false
  }

  /** For `expired`, the head must be due. */
  #killHead(cursor: QueueCursor, reason: DeathReason, nowMs: number): boolean {
    const message = this.#readHead(cursor, 1)
    if (typeof message === 'boolean') return message
    const leftMs = this.#expiryOf(message, cursor.head < cursor.deliveredEnd) - nowMs
    if (leftMs > 0 && reason === 'expired') {
      this.#parts.agenda.wakeWithin(this.queue, leftMs)
      return false
    }
    this.#removals.kill(new Lease(this, cursor, message.bodyBytes), leftMs > 0 ? reason : 'expired', message)
    return true
  }

  /** @returns the result of the step if there is no message */
  #readHead(cursor: QueueCursor, wanted: number): QueueMessage | boolean {
    const message = this.#parts.source.read(this.queue, cursor.head, cursor, wanted)
    if (message === 'later') return false
    if (message !== 'lost') return message
    this.#removals.lose(new Lease(this, cursor, Math.floor(cursor.readyBytes / cursor.readyCount)))
    return true
  }

  #expiryOf(message: QueueMessage, wasDelivered: boolean): number {
    const { storedMs, ttlMs } = message
    const { expires, keepsDelivered, ttlMs: queueMs } = this.#parts.rulesOf(this.queue)
    if (expires === false || (wasDelivered && keepsDelivered?.(message))) return Number.POSITIVE_INFINITY
    return storedMs + (ttlMs < 0 ? queueMs : Math.min(ttlMs, queueMs))
  }
}

/** Whether messages can leave a list without a consumer. */
export function mayDie(rules: QueueRules, list: MessageList): boolean {
  const isLimited =
    rules.overflow === 'dropOldest' && Number.isFinite(Math.min(rules.countMax, rules.bytesMax))
  return list.count > 0 && (isLimited || mayExpire(rules, list))
}

function mayExpire({ expires, ttlMs }: QueueRules, list: MessageList): boolean {
  return expires !== false && (list.mayExpire || Number.isFinite(ttlMs))
}
