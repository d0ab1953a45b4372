import type { Timed } from '../../../../base/timing-wheel.ts'
import type { Queue } from '../../../../broker/queues/model/queue.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { Delivery } from '../../../../broker/queues/model/receiver.ts'
import { NO_EXPIRY_SECONDS } from '../types/client.ts'
import type { ClientIdentity, SessionPermit } from '../types/permit.ts'

/** The channel through which a session sends messages to its connected client. */
export interface ClientChannel {
  readonly permit: SessionPermit
  /** How many messages the client accepts now, at any QoS. */
  readonly credit: number
  /** Whether a message can be sent at once, bypassing the log. @param planned copies that will be sent before it */
  canSendNow(note: number, planned: number): boolean
  /** Sends a message. Requires `canSendNow` or credit. @param delivery is settled on the client's ack or disconnect */
  send(message: QueueMessage, note: number, delivery?: Delivery): void
  /** Starts consuming the session's queue. Called before that queue gets a message. */
  consume(queue: Queue): void
  /** Calls back once, when the credit may have risen or the backlog shrunk. The callback must not send. */
  whenCapacityFreed(callback: () => void): void
  notifyCapacityFreed(): void
}

export class Subscription<Owner = Session> {
  /** The topic filter. */
  name: string
  readonly owner: Owner
  /** The subscription's options, packed by `packSubscriptionOptions`. */
  grant = 0
  /** Retained messages below this id are still to be sent; -1 if none are. */
  retainedEnd = -1
  /** The ids of retained messages to skip, because the subscription has got a newer message on their topic. */
  overtaken: Set<number> | undefined
  /** Subscriptions with the same filter form a doubly linked list. */
  previous: Route | undefined
  next: Route | undefined

  constructor(name: string, owner: Owner) {
    this.name = name
    this.owner = owner
  }

  awaitsRetained(id: number): boolean {
    return id < this.retainedEnd && !this.overtaken?.has(id)
  }

  skipRetained(id: number): void {
    this.overtaken = (this.overtaken ?? new Set<number>()).add(id)
  }

  endRetainedScan(): void {
    this.retainedEnd = -1
    // Clear the ids, because a running checkpoint may be iterating over them.
    this.overtaken?.clear()
    this.overtaken = undefined
  }
}

export type Subscriber = Session | Share

export type Route = Subscription<Subscriber>

/** The members and backlog of an MQTT shared subscription (`$share/GROUP/FILTER`). */
export class Share {
  /** The full filter, including `$share/GROUP/`. */
  readonly name: string
  readonly route: Route
  readonly members = new Set<Subscription>()
  /** The shared backlog queue, cached by `Backlogs`. */
  queue: Queue | undefined
  dropped = 0

  constructor(name: string, filter: string) {
    this.name = name
    this.route = new Subscription(filter, this)
  }
}

/** An MQTT session, which is all that an offline client has in memory. Keep it small: there can be millions. */
export class Session implements Timed {
  /** The client id. */
  readonly name: string
  /** Whether the session is persistent, and so is stored in the journal. */
  readonly isStored: boolean
  user = ''
  expirySeconds = NO_EXPIRY_SECONDS
  /** Whether the journal lists the client as connected. That can still be true after a crash. */
  isOnline = false
  /** The time (`QueueEngine.nowMs`) at which `isOnline` was last set. */
  sinceMs = 0
  outlet: ClientChannel | undefined
  /** The session's backlog queue, cached by `Backlogs`. */
  queue: Queue | undefined
  /** Open QoS 2 packet ids. A positive key awaits the client's PUBREL; a negated one its PUBCOMP, in value order. */
  packetIds: Map<number, number> | undefined
  dropped = 0
  /** Scratch space for `MessageCopies`: the index of this session's last copy. */
  slot = 0
  dueTick = 0
  readonly #expire: (session: Session) => void
  #subscriptions: Subscription | Map<string, Subscription> | undefined

  constructor(name: string, isStored: boolean, expire: (session: Session) => void) {
    this.name = name
    this.isStored = isStored
    this.#expire = expire
  }

  get subscriptionCount(): number {
    return this.#subscriptions instanceof Subscription ? 1 : (this.#subscriptions?.size ?? 0)
  }

  /** Whether the session has subscriptions. If not, its remaining entries in `SubscriptionIndex` are stale. */
  get isSubscribed(): boolean {
    return this.#subscriptions !== undefined
  }

  subscriptions(): Iterable<Subscription> {
    const all = this.#subscriptions
    return all instanceof Subscription ? [all] : (all?.values() ?? [])
  }

  subscription(filter: string): Subscription | undefined {
    const all = this.#subscriptions
    if (all instanceof Map) return all.get(filter)
    return all?.name === filter ? all : undefined
  }

  add(subscription: Subscription): void {
    const before = this.#subscriptions
    const all = before instanceof Subscription ? new Map([[before.name, before]]) : before
    this.#subscriptions = all?.set(subscription.name, subscription) ?? subscription
  }

  remove({ name }: Subscription): void {
    if (this.#subscriptions instanceof Map) this.#subscriptions.delete(name)
    else this.#subscriptions = undefined
  }

  removeAll(): Iterable<Subscription> {
    const all = this.subscriptions()
    this.#subscriptions = undefined
    return all
  }

  /** Returns the permit of the session's connection, or else one for its user. */
  permit(permitOf: (identity: ClientIdentity) => SessionPermit): SessionPermit {
    const { name: clientId, outlet, user } = this
    return outlet?.permit.isValid ? outlet.permit : permitOf({ clientId, user, address: '' })
  }

  onDeadline(): void {
    this.#expire(this)
  }
}
