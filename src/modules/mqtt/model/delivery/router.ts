import { clearList } from '../../../../base/clear-list.ts'
import type { Queue } from '../../../../broker/queues/model/queue.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { type Route, type Session, Share, type Subscriber, type Subscription } from '../state/session.ts'
import { applySubscriptionOptions, NO_LOCAL, qosOf } from '../types/options.ts'
import type { DropReason } from '../types/reports.ts'
import type { DeliveryParts } from './delivery-parts.ts'
import { MessageCopies } from './message-copies.ts'
import type { SharedSubscription } from './shared-subscription.ts'

/** Messages up to this size can always bypass the log. Larger ones only up to `DIRECT_BYTES_MAX` for all copies. */
const SMALL_BYTES = 16 * 1024
const DIRECT_BYTES_MAX = 1024 * 1024

/** The value that replaces a message copy's delivery flags if its session cannot take it. */
const DROPPED = -1

export interface Routing {
  /** The client id of the publisher. */
  readonly from: string | undefined
  /** The queue of retained messages, if it gets the message too. `message.id` is then the id in that queue. */
  readonly shelf: Queue | undefined
  /** Whether to skip the filters that begin with a wildcard. */
  readonly isLiteral: boolean
  /** Whether the message has already passed the queue engine's publish checks. */
  readonly isChecked: boolean
}

/** Delivers a message to its MQTT subscribers. It plans first, so nothing is sent or counted if the store refuses. */
export class Router {
  /** The shared subscriptions that have connected members. */
  readonly sharedSubscriptions = new Map<Share, SharedSubscription>()
  readonly #parts: DeliveryParts
  readonly #copies = new MessageCopies()
  readonly #shares: Share[] = []
  /** The queues that all get the message from one shared log record. `#deliveryFlags` has their flags. */
  readonly #queues: Queue[] = []
  readonly #deliveryFlags: number[] = []
  /** The indexes of the message copies that need their own log record, because their session gets several. */
  readonly #extraRecordCopies: number[] = []
  readonly #directCopies: number[] = []
  readonly #dropped: Subscriber[] = []
  readonly #dropReasons: DropReason[] = []
  /** The matching subscriptions that still await retained messages. */
  readonly #awaitingRetained: [Subscription, copyIndex: number][] = []

  constructor(parts: DeliveryParts) {
    this.#parts = parts
  }

  /** Adds a subscriber for the next message. Call `finish` after the last one. */
  add({ grant, name, owner, retainedEnd }: Route, note: number, from: string | undefined): void {
    if (owner instanceof Share) this.#shares.push(owner)
    else if (owner.isSubscribed && ((grant & NO_LOCAL) === 0 || owner.name !== from)) {
      this.#copies.merge(
        owner,
        applySubscriptionOptions(note, grant),
        this.#parts.setup.limits.mergesOverlaps,
      )
      const subscription = retainedEnd >= 0 && owner.subscription(name)
      if (subscription) this.#awaitingRetained.push([subscription, owner.slot])
    }
  }

  /**
   * Stores and sends the copies.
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
      if (shelf) this.#addTargetQueue(shelf, note)
      if (this.#extraRecordCopies.length > 0 && !isChecked) engine.checkPublish(message.bodyBytes)
      this.#store(message)
      if (this.#awaitingRetained.length > 0 && !shelf) this.#supersedeRetained(message)
      for (const index of this.#directCopies) sessions[index]?.outlet?.send(message, notes[index] as number)
      for (let owner = this.#dropped.pop(); owner; owner = this.#dropped.pop())
        backlogs.countDrop(owner, this.#dropReasons.pop() as DropReason)
      return sessions.length + this.#shares.length
    } finally {
      this.#clear()
    }
  }

  #planShare(share: Share, message: QueueMessage, note: number): void {
    const shared = this.sharedSubscriptions.get(share)
    const member = shared?.choose(message, note)
    if (member && !this.#copies.isFull(member.owner))
      this.#copies.add(member.owner, applySubscriptionOptions(note, member.grant))
    else if (this.#admits(share, note, shared !== undefined)) {
      const queue = this.#parts.backlogs.ensureQueue(share)
      shared?.consume(queue)
      this.#addTargetQueue(queue, note)
    }
  }

  #planCopy(index: number, bytes: number): void {
    const session = this.#copies.sessions[index] as Session
    const note = this.#copies.notes[index] as number
    const rank = this.#copies.ranks[index] as number
    const fits = bytes <= SMALL_BYTES || bytes * this.#directCopies.length < DIRECT_BYTES_MAX
    if (fits && session.outlet?.canSendNow(note, rank)) this.#directCopies.push(index)
    else if (!this.#admits(session, note, session.outlet !== undefined)) this.#copies.notes[index] = DROPPED
    else if (rank > 0) this.#extraRecordCopies.push(index)
    else this.#addTargetQueue(this.#parts.backlogs.ensureQueue(session), note)
  }

  #admits(owner: Subscriber, note: number, isConnected: boolean): boolean {
    const reason = isConnected || qosOf(note) > 0 ? this.#parts.backlogs.refusal(owner, note) : 'offline'
    if (!reason) return true
    this.#dropped.push(owner)
    this.#dropReasons.push(reason)
    return false
  }

  #addTargetQueue(queue: Queue, note: number): void {
    this.#queues.push(queue)
    this.#deliveryFlags.push(note)
  }

  #store(message: QueueMessage): void {
    const { backlogs, engine } = this.#parts
    const { notes, sessions } = this.#copies
    if (message.ttlMs >= 0) message.storedMs = engine.nowMs
    if (this.#queues.length > 0) engine.publish(message, this.#queues, this.#deliveryFlags)
    const { id } = message
    for (const index of this.#extraRecordCopies)
      engine.publish(message, [backlogs.ensureQueue(sessions[index] as Session)], [notes[index] as number])
    message.id = id
  }

  /** Makes new subscriptions skip the topic's retained message, which must not arrive after this newer message. */
  #supersedeRetained(message: QueueMessage): void {
    const { retained, setup, table } = this.#parts
    const id = retained.tree.get(message.key)?.id ?? -1
    if (id < 0) return
    for (const [subscription, index] of this.#awaitingRetained) {
      if (this.#copies.notes[index] === DROPPED || !subscription.awaitsRetained(id)) continue
      if (subscription.owner.permit(setup.permitOf).mayReceive(message.key, message))
        table.skipRetained(subscription, id)
    }
  }

  #clear(): void {
    clearList(this.#awaitingRetained)
    this.#copies.clear()
    clearList(this.#shares)
    clearList(this.#queues)
    clearList(this.#deliveryFlags)
    clearList(this.#extraRecordCopies)
    clearList(this.#directCopies)
    clearList(this.#dropped)
    clearList(this.#dropReasons)
  }
}
