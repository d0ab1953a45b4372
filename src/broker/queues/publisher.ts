import { MqError } from '../../base/errors.ts'
import { type ConnectionCharge, type HeapBudget, outOfMemoryText } from '../../base/heap-budget.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { DeliveryParts } from './delivery/delivery-parts.ts'
import type { Dispatchers } from './delivery/dispatchers.ts'
import { statusOf } from './delivery/queue-reports.ts'
import { packMessage } from './journal/message-record.ts'
import { BodySharing } from './journal/shared-bodies.ts'
import { Targets } from './journal/targets.ts'
import { Packer } from './model/packing.ts'
import type { Queue } from './model/queue.ts'
import type { QueueMessage } from './model/queue-message.ts'
import type { DeadLetterInfo } from './model/queue-rules.ts'

/** Longest chain of full queues that may pass a refused message on to each other as a dead letter. */
const DEAD_LETTER_DEPTH_MAX = 16

export interface Publication {
  readonly message: QueueMessage
  /** The target queues, each at most once. */
  readonly queues: readonly Queue[]
  readonly notes?: readonly number[] | undefined
}

interface Size {
  readonly count: number
  readonly bytes: number
}

const EMPTY: Size = { count: 0, bytes: 0 }

interface PublisherParts extends Omit<DeliveryParts, 'readyQueues' | 'source' | 'scope'> {
  readonly store: MessageStore
  readonly dispatchers: Dispatchers
  readonly memory: HeapBudget
  /** The share of the heap budget that all message lists use. */
  readonly backlog: ConnectionCharge
}

/** Stores messages, and adds them to their queues. */
export class Publisher {
  readonly #bodySharing: BodySharing
  readonly #parts: PublisherParts
  readonly #body = new Packer()
  readonly #targets = new Targets()
  /** By queue: the messages of one journal entry that expired on arrival. They do not count against length limits. */
  readonly #expired = new Map<Queue, Size>()
  #expiredEntry = -1
  /** Nesting depth of publishes that move messages between queues, and so may use a full disk's spare space. */
  #moveDepth = 0
  /** The journal entry number at the last check whether the store accepts a record. */
  #checkedEntry = -1
  #isPrechecked = false
  #enforcesLimits = true

  /** @param parts its `deadLetter` must pass the message to the protocol layer that owns the queue */
  constructor(parts: PublisherParts) {
    this.#parts = parts
    this.#bodySharing = new BodySharing(parts.store)
  }

  /** Throws unless the store accepts a record of this size now. */
  check(bytes: number): void {
    const { journal, store } = this.#parts
    if (this.#isPrechecked) return
    if (journal.obstacle) throw journal.obstacle
    this.#checkMemory()
    journal.open()
    store.reserve(bytes)
    this.#checkedEntry = journal.entryNumber
  }

  /** Checks only once that the store accepts records, so that no publish inside `append` fails as `busy`. */
  withSingleCheck<Result>(bytesMax: number, append: () => Result): Result {
    if (this.#isPrechecked) return append()
    this.check(bytesMax)
    this.#isPrechecked = true
    try {
      return append()
    } finally {
      this.#isPrechecked = false
    }
  }

  /** Runs `append` without the queues' length limits, so that a transaction stays whole. */
  ignoringLimits<Result>(append: () => Result): Result {
    this.#enforcesLimits = false
    try {
      return append()
    } finally {
      this.#enforcesLimits = true
    }
  }

  publish(message: QueueMessage, queues: readonly Queue[], notes?: readonly number[]): boolean {
    const refusers = this.#addToQueues(this.#append(message, queues, notes), message, queues)
    if (refusers) this.#refuse(message, refusers)
    return !refusers
  }

  publishAll(all: readonly Publication[]): boolean {
    const { log } = this.#parts.store
    const { end } = log
    // Append all records first. If one fails, no journal entry lists the earlier ones, so no queue has them.
    const ids = all.map(({ message, notes, queues }) => this.#append(message, queues, notes, log.end > end))
    // Publish dead letters only after this step, because message lists need ascending ids.
    const refusers = all.map(({ message, queues }, index) =>
      this.#addToQueues(ids[index] as number, message, queues),
    )
    for (const [index, { message }] of all.entries()) this.#refuse(message, refusers[index] ?? [])
    return !refusers.some(Boolean)
  }

  /** Runs publishes that move messages between queues. They may use the spare space of a full disk. */
  asMove<Result>(append: () => Result): Result {
    this.#moveDepth++
    try {
      return append()
    } finally {
      this.#moveDepth--
    }
  }

  deadLetter(queue: Queue, message: QueueMessage, death: DeadLetterInfo): boolean {
    try {
      return (
        this.#moveDepth < DEAD_LETTER_DEPTH_MAX &&
        this.asMove(() => this.#parts.deadLetter(queue, message, death))
      )
    } catch (error) {
      if (!(error instanceof MqError)) throw error
      this.#parts.log.warn({ queue: queue.name, error: error.message }, 'could not publish a dead letter')
      return false
    }
  }

  /**
   * @param isAccepted whether the store has accepted a part of this transaction. The rest must not fail as `busy`, or
   * each retry would store that part again
   * @returns the message id; -1 if no queue accepts the message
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
      place >= 0 && this.#bodySharing.tryShare(message, packMessage(this.#body, message, targets, place).end)
    const { buffer, end } = isShared ? this.#body : packMessage(this.#body, message, targets)
    const draft = journal.messages.of(buffer, end)
    let position: number
    // Moves and dead letters may use the spare space, or consumers could not drain a full disk.
    if (this.#moveDepth > 0) {
      store.requireSpaceToCopy(draft.bodyEnd - draft.bodyAt)
      position = store.append(draft, journal, 0, 'consuming')
    } else if (isAccepted || this.#isPrechecked || (place >= 0 && this.#checkedEntry === journal.entryNumber))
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

  /** Refuses a publish, as a full disk does, when the backlog lacks memory. The longest queues are refused first. */
  #checkMemory(queues: readonly Queue[] = []): void {
    // A small backlog never counts as full, because waiting would not free the memory that other data uses.
    if (!this.isBacklogFull) return
    let ownBytes = 0
    for (const queue of queues) for (const list of queue.lists()) ownBytes += list.chargedBytes
    if (!this.#parts.memory.hasRoom('backlog', ownBytes))
      throw new MqError('notWritable', outOfMemoryText('backlog'))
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

  /** Adds a stored message to the lists of its queues. @returns the queues that are full, if any */
  #addToQueues(id: number, message: QueueMessage, queues: readonly Queue[]): Queue[] | undefined {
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
      this.#trackExpiredOnArrival(queue, message)
      dispatchers.arrived(queue, list, message)
      edits.add(queue, list, id, message)
      queue.published++
      totals.published++
      if (queue.isInVhost) totals.publishedInVhosts++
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
    if (overflow === 'dropOldest' || !this.#enforcesLimits) return false
    const waiting = this.#backlogOf(queue)
    const held = this.#parts.dispatchers.find(queue)?.heldDeadLetters ?? EMPTY
    const [count, bytes] = [Math.max(waiting.count, 0) + held.count, waiting.bytes + held.bytes]
    if (mayOvershoot) return count > countMax || bytes > bytesMax
    return count >= countMax || bytes + message.bodyBytes > bytesMax
  }

  /**
   * The ready messages beyond the consumers' credit, which count against the queue's limits. Negative: spare credit.
   */
  #backlogOf(queue: Queue): Size {
    const dispatcher = this.#parts.dispatchers.find(queue)
    const { ready, readyBytes } = statusOf(queue, dispatcher)
    const expired = this.#expiredIn(queue)
    const count = ready - expired.count - (dispatcher?.consumers.credit ?? 0)
    return { count, bytes: count <= 0 ? 0 : ((readyBytes - expired.bytes) * count) / (ready - expired.count) }
  }

  #trackExpiredOnArrival(queue: Queue, { bodyBytes, ttlMs }: QueueMessage): void {
    const rules = this.#parts.rulesOf(queue)
    if (rules.overflow === 'dropOldest' || rules.expires === false || (ttlMs !== 0 && rules.ttlMs !== 0))
      return
    // Only the head of a queue expires, so a message behind others still takes up room.
    if (this.#backlogOf(queue).count !== 0) return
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
