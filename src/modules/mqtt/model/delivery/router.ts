import { empty } from '../../../../base/empty.ts'
import type { Queue } from '../../../../broker/queues/model/queue.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { type Route, type Session, Share, type Subscriber, type Subscription } from '../state/session.ts'
import { granted, NO_LOCAL, qosOf } from '../types/options.ts'
import type { DropReason } from '../types/reports.ts'
import { Copies } from './copies.ts'
import type { Dealer } from './dealer.ts'
import type { DeliveryParts } from './delivery-parts.ts'

/** A socket takes this much at once. Larger copies stay in memory, so only some bypass the queues, which pace the rest. */
const SMALL_BYTES = 16 * 1024
const DIRECT_BYTES_MAX = 1024 * 1024

/** Replaces the note of a copy that its session does not take. */
const DROPPED = -1

export interface Routing {
  /** The client id of the publisher. */
  readonly from: string | undefined
  /** Gets the message too. `message.id` is then its id there. */
  readonly shelf: Queue | undefined
  /** Leaves out the filters that begin with a wildcard. */
  readonly isLiteral: boolean
  /** Whether `QueueEngine.checkPublish` has passed for the message. */
  readonly isChecked: boolean
}

/** Gives a message to its subscribers. It plans first, so that nothing is sent or counted if the store refuses. */
export class Router {
  /** For the shared subscriptions with connected members. */
  readonly dealers = new Map<Share, Dealer>()
  readonly #parts: DeliveryParts
  readonly #copies = new Copies()
  readonly #shares: Share[] = []
  /** The targets of the first record. */
  readonly #queues: Queue[] = []
  readonly #notes: number[] = []
  /** Indexes of the copies that need a record of their own, and of those that bypass the log. */
  readonly #further: number[] = []
  readonly #direct: number[] = []
  readonly #dropped: Subscriber[] = []
  readonly #reasons: DropReason[] = []
  /** The subscriptions that still await retained messages. */
  readonly #walking: [Subscription, copyIndex: number][] = []

  constructor(parts: DeliveryParts) {
    this.#parts = parts
  }

  /** Adds a subscriber of the next message. `finish` must follow. */
  add({ grant, name, owner, retainedEnd }: Route, note: number, from: string | undefined): void {
    if (owner instanceof Share) this.#shares.push(owner)
    else if (owner.isSubscribed && ((grant & NO_LOCAL) === 0 || owner.name !== from)) {
      this.#copies.merge(owner, granted(note, grant), this.#parts.setup.limits.mergesOverlaps)
      const subscription = retainedEnd >= 0 && owner.subscription(name)
      if (subscription) this.#walking.push([subscription, owner.slot])
    }
  }

  /**
   * @returns the number of subscribers
   * @throws as `QueueEngine.publish`
   */
  finish(message: QueueMessage, note: number, { isChecked, shelf }: Routing): number {
    const { backlogs, engine } = this.#parts
    const { notes, sessions } = this.#copies
    try {
      for (const share of this.#shares) this.#planShare(share, message, note)
      const bytes = message.bodyBytes + message.headEnd - message.headAt
      for (let index = 0; index < sessions.length; index++) this.#planCopy(index, bytes)
      if (shelf) this.#target(shelf, note)
      if (this.#further.length > 0 && !isChecked) engine.checkPublish(message.bodyBytes)
      this.#store(message)
      if (this.#walking.length > 0 && !shelf) this.#overtake(message)
      for (const index of this.#direct) sessions[index]?.outlet?.send(message, notes[index] as number)
      for (let owner = this.#dropped.pop(); owner; owner = this.#dropped.pop())
        backlogs.drop(owner, this.#reasons.pop() as DropReason)
      return sessions.length + this.#shares.length
    } finally {
      this.#clear()
    }
  }

  #planShare(share: Share, message: QueueMessage, note: number): void {
    const dealer = this.dealers.get(share)
    const member = dealer?.choose(message, note)
    if (member && !this.#copies.isFull(member.owner))
      this.#copies.add(member.owner, granted(note, member.grant))
    else if (this.#admits(share, note, dealer !== undefined)) {
      const queue = this.#parts.backlogs.open(share)
      dealer?.consume(queue)
      this.#target(queue, note)
    }
  }

  #planCopy(index: number, bytes: number): void {
    const session = this.#copies.sessions[index] as Session
    const note = this.#copies.notes[index] as number
    const rank = this.#copies.ranks[index] as number
    const fits = bytes <= SMALL_BYTES || bytes * this.#direct.length < DIRECT_BYTES_MAX
    if (fits && session.outlet?.takesNow(note, rank)) this.#direct.push(index)
    else if (!this.#admits(session, note, session.outlet !== undefined)) this.#copies.notes[index] = DROPPED
    else if (rank > 0) this.#further.push(index)
    else this.#target(this.#parts.backlogs.open(session), note)
  }

  #admits(owner: Subscriber, note: number, isConnected: boolean): boolean {
    const reason = isConnected || qosOf(note) > 0 ? this.#parts.backlogs.refusal(owner, note) : 'offline'
    if (!reason) return true
    this.#dropped.push(owner)
    this.#reasons.push(reason)
    return false
  }

  #target(queue: Queue, note: number): void {
    this.#queues.push(queue)
    this.#notes.push(note)
  }

  #store(message: QueueMessage): void {
    const { backlogs, engine } = this.#parts
    const { notes, sessions } = this.#copies
    if (message.ttlMs >= 0) message.storedMs = engine.nowMs
    if (this.#queues.length > 0) engine.publish(message, this.#queues, this.#notes)
    const { id } = message
    for (const index of this.#further)
      engine.publish(message, [backlogs.open(sessions[index] as Session)], [notes[index] as number])
    message.id = id
  }

  /** Keeps the retained message of the topic from following this one. The broker's own values are always the newest. */
  #overtake(message: QueueMessage): void {
    const { retained, setup, table } = this.#parts
    const id = retained.tree.get(message.key)?.id ?? -1
    if (id < 0) return
    for (const [subscription, index] of this.#walking) {
      if (this.#copies.notes[index] === DROPPED || !subscription.awaitsRetained(id)) continue
      if (subscription.owner.permit(setup.permitOf).mayReceive(message.key, message))
        table.overtake(subscription, id)
    }
  }

  #clear(): void {
    empty(this.#walking)
    this.#copies.clear()
    empty(this.#shares)
    empty(this.#queues)
    empty(this.#notes)
    empty(this.#further)
    empty(this.#direct)
    empty(this.#dropped)
    empty(this.#reasons)
  }
}
