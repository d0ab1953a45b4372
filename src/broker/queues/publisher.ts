import { MqError } from '../../base/errors.ts'
import { type Charge, type HeapBudget, lackOfMemory } from '../../base/heap-budget.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { DeliveryParts } from './delivery/delivery-parts.ts'
import type { Dispatchers } from './delivery/dispatchers.ts'
import { statusOf } from './delivery/queue-reports.ts'
import { packMessage } from './journal/message-record.ts'
import { BodyPlaces } from './journal/shared-bodies.ts'
import { Targets } from './journal/targets.ts'
import { Packer } from './model/packing.ts'
import type { Queue } from './model/queue.ts'
import type { QueueMessage } from './model/queue-message.ts'
import type { DeathFacts } from './model/queue-rules.ts'

/** How many full queues may pass a refused message on as a dead letter, one to the next. */
const DEPTH_MAX = 16

export interface Publication {
  readonly message: QueueMessage
  /** Each at most once. */
  readonly queues: readonly Queue[]
  readonly notes?: readonly number[] | undefined
}

interface Size {
  readonly count: number
  readonly bytes: number
}

const EMPTY: Size = { count: 0, bytes: 0 }

interface Parts extends Omit<DeliveryParts, 'agenda' | 'source' | 'scope'> {
  readonly store: MessageStore
  readonly dispatchers: Dispatchers
  readonly memory: HeapBudget
  /** The memory of all lists of messages. */
  readonly backlog: Charge
}

/** Stores messages, and adds them to their queues. */
export class Publisher {
  readonly #places: BodyPlaces
  readonly #parts: Parts
  readonly #body = new Packer()
  readonly #targets = new Targets()
  /** Messages of the entry `#expiredEntry` that have expired on arrival. They are still ready, but take no room. */
  readonly #expired = new Map<Queue, Size>()
  #expiredEntry = -1
  /** The number of `moving` calls under way. */
  #depth = 0
  /** The entry of the last `check`. */
  #checkedEntry = -1
  #isTogether = false
  #hasLimits = true

  /** @param parts its `deadLetter` is that of the owner */
  constructor(parts: Parts) {
    this.#parts = parts
    this.#places = new BodyPlaces(parts.store)
  }

  /** See `QueueEngine.checkPublish`. */
  check(bytes: number): void {
    const { journal, store } = this.#parts
    if (this.#isTogether) return
    if (journal.obstacle) throw journal.obstacle
    this.#checkMemory()
    journal.open()
    store.reserve(bytes)
    this.#checkedEntry = journal.entryNumber
  }

  /** See `QueueEngine.together`. */
  together<Result>(bytesMax: number, append: () => Result): Result {
    if (this.#isTogether) return append()
    this.check(bytesMax)
    this.#isTogether = true
    try {
      return append()
    } finally {
      this.#isTogether = false
    }
  }

  /** See `QueueEngine.beyondLimits`. */
  beyondLimits<Result>(append: () => Result): Result {
    this.#hasLimits = false
    try {
      return append()
    } finally {
      this.#hasLimits = true
    }
  }

  publish(message: QueueMessage, queues: readonly Queue[], notes?: readonly number[]): boolean {
    const refusers = this.#list(this.#append(message, queues, notes), message, queues)
    if (refusers) this.#refuse(message, refusers)
    return !refusers
  }

  publishAll(all: readonly Publication[]): boolean {
    const { log } = this.#parts.store
    const { end } = log
    // no entry lists the records before one that fails
    const ids = all.map(({ message, notes, queues }) => this.#append(message, queues, notes, log.end > end))
    // lists need ascending ids, so dead letters come last
    const refusers = all.map(({ message, queues }, index) =>
      this.#list(ids[index] as number, message, queues),
    )
    for (const [index, { message }] of all.entries()) this.#refuse(message, refusers[index] ?? [])
    return !refusers.some(Boolean)
  }

  /** See `QueueEngine.moving`. */
  moving<Result>(append: () => Result): Result {
    this.#depth++
    try {
      return append()
    } finally {
      this.#depth--
    }
  }

  deadLetter(queue: Queue, message: QueueMessage, death: DeathFacts): boolean {
    try {
      return this.#depth < DEPTH_MAX && this.moving(() => this.#parts.deadLetter(queue, message, death))
    } catch (error) {
      if (!(error instanceof MqError)) throw error
      this.#parts.log.warn({ queue: queue.name, error: error.message }, 'could not publish a dead letter')
      return false
    }
  }

  /**
   * @param isAccepted whether the store has taken a part of its transaction. If the rest could be `busy`, each attempt
   *   would fill the store with that part again
   * @returns the id; -1 if no queue takes the message
   */
  #append(
    message: QueueMessage,
    queues: readonly Queue[],
    notes: Publication['notes'],
    isAccepted = false,
  ): number {
    const { journal, nowMs, store } = this.#parts
    const targets = this.#targetsOf(message, queues, notes)
    if (targets.count === 0) return -1
    if (journal.obstacle) throw journal.obstacle
    journal.open()
    message.storedMs = nowMs()
    const place = message.storedAt
    const isShared =
      place >= 0 && this.#places.take(message, packMessage(this.#body, message, targets, place).end)
    const { buffer, end } = isShared ? this.#body : packMessage(this.#body, message, targets)
    const draft = journal.messages.of(buffer, end)
    let position: number
    // without moves, consumers could not drain a full disk
    if (this.#depth > 0) {
      store.requireSpaceToCopy(draft.bodyEnd - draft.bodyAt)
      position = store.append(draft, journal, 0, 'consuming')
    } else if (isAccepted || this.#isTogether || (place >= 0 && this.#checkedEntry === journal.entryNumber))
      position = store.appendAccepted(draft, journal)
    else {
      this.#checkMemory(queues)
      position = store.append(draft, journal, 0)
    }
    if (!isShared) message.storedAt = position
    return draft.queueOffset
  }

  /** Whether some publishers wait for memory. */
  get isBacklogFull(): boolean {
    const { backlog, memory } = this.#parts
    return backlog.bytes >= memory.cacheBytesMax && !memory.hasRoom('backlog', backlog.bytes)
  }

  /** Publishers wait as for a full disk, those of the longest queues first. */
  #checkMemory(queues: readonly Queue[] = []): void {
    // a short backlog is never full, because waiting would not free what others have
    if (!this.isBacklogFull) return
    let ownBytes = 0
    for (const queue of queues) for (const list of queue.lists()) ownBytes += list.chargedBytes
    if (!this.#parts.memory.hasRoom('backlog', ownBytes))
      throw new MqError('notWritable', lackOfMemory('backlog'))
  }

  #targetsOf(message: QueueMessage, queues: readonly Queue[], notes: Publication['notes']): Targets {
    const targets = this.#targets
    targets.clear()
    for (let index = 0; index < queues.length; index++) {
      const queue = queues[index] as Queue
      if (!queue.isDeleted && !this.isFull(queue, message))
        targets.add(
          queue.id,
          this.#parts.rulesOf(queue).levelOf(message.priority, message.lacksPriority),
          notes?.[index] ?? 0,
        )
    }
    return targets
  }

  /** @returns the queues that are full, if any */
  #list(id: number, message: QueueMessage, queues: readonly Queue[]): Queue[] | undefined {
    const { dispatchers, edits, rulesOf, totals } = this.#parts
    let refusers: Queue[] | undefined
    message.id = id
    for (const queue of queues) {
      if (queue.isDeleted) continue
      if (id < 0 || this.isFull(queue, message)) {
        refusers ??= []
        refusers.push(queue)
        continue
      }
      const list = queue.listAt(rulesOf(queue).levelOf(message.priority, message.lacksPriority))
      this.#noteExpired(queue, message)
      dispatchers.arrived(queue, list, message)
      edits.add(queue, list, id, message)
      queue.published++
      totals.published++
    }
    return refusers
  }

  #refuse(message: QueueMessage, queues: readonly Queue[]): void {
    const { rulesOf, totals } = this.#parts
    totals.refused += queues.length
    for (const queue of queues) {
      const { hasDeadLetters, overflow } = rulesOf(queue)
      if (hasDeadLetters && overflow === 'refuseAsDeadLetter')
        this.deadLetter(queue, message.copy(), { reason: 'overflow' })
    }
  }

  isFull(queue: Queue, message: QueueMessage): boolean {
    const { bytesMax, countMax, mayOvershoot, overflow } = this.#parts.rulesOf(queue)
    if (overflow === 'dropOldest' || !this.#hasLimits) return false
    const waiting = this.#waitingIn(queue)
    const held = this.#parts.dispatchers.find(queue)?.heldDeadLetters ?? EMPTY
    const [count, bytes] = [Math.max(waiting.count, 0) + held.count, waiting.bytes + held.bytes]
    if (mayOvershoot) return count > countMax || bytes > bytesMax
    return count >= countMax || bytes + message.bodyBytes > bytesMax
  }

  /** Messages that only wait for their commit do not fill the queue. The count is negative if consumers want more. */
  #waitingIn(queue: Queue): Size {
    const dispatcher = this.#parts.dispatchers.find(queue)
    const { ready, readyBytes } = statusOf(queue, dispatcher)
    const expired = this.#expiredIn(queue)
    const count = ready - expired.count - (dispatcher?.consumers.credit ?? 0)
    return { count, bytes: count <= 0 ? 0 : ((readyBytes - expired.bytes) * count) / (ready - expired.count) }
  }

  #noteExpired(queue: Queue, { bodyBytes, ttlMs }: QueueMessage): void {
    const rules = this.#parts.rulesOf(queue)
    if (rules.overflow === 'dropOldest' || rules.expires === false || (ttlMs !== 0 && rules.ttlMs !== 0))
      return
    // only the head of a queue expires
    if (this.#waitingIn(queue).count !== 0) return
    const { bytes, count } = this.#expiredIn(queue)
    this.#expired.set(queue, { count: count + 1, bytes: bytes + bodyBytes })
  }

  #expiredIn(queue: Queue): Size {
    const { entryNumber } = this.#parts.journal
    if (this.#expiredEntry !== entryNumber && this.#expired.size > 0) this.#expired.clear()
    this.#expiredEntry = entryNumber
    return this.#expired.get(queue) ?? EMPTY
  }
}
