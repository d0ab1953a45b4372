import type { Timed } from '../../../../base/timing-wheel.ts'
import type { Queue } from '../../../../broker/queues/model/queue.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { Delivery } from '../../../../broker/queues/model/receiver.ts'
import { NEVER_SECONDS } from '../types/client.ts'
import type { Identity, SessionPermit } from '../types/permit.ts'

/** The way to the connected client of a session. */
export interface Outlet {
  readonly permit: SessionPermit
  /** How many messages the client takes now, at any QoS. */
  readonly credit: number
  /** Whether a message can bypass the log. @param planned copies that will be sent before it */
  takesNow(note: number, planned: number): boolean
  /** Requires `takesNow` or credit. @param delivery is settled when the client has answered or left */
  send(message: QueueMessage, note: number, delivery?: Delivery): void
  /** Called before the queue of the session gets a message. */
  consume(queue: Queue): void
  /** Calls back once, when the credit may have risen or the backlog shrunk. The callback must not send. */
  whenFreed(callback: () => void): void
  freed(): void
}

export class Subscription<Owner = Session> {
  /** The filter. */
  name: string
  readonly owner: Owner
  /** See `grantOf`. */
  grant = 0
  /** Retained messages below this id are still to be sent; -1 if none are. */
  retainedEnd = -1
  /** The ids of those that are left out, because it has got a newer message of their topic. */
  overtaken: Set<number> | undefined
  /** The subscriptions with the same filter are a list. */
  previous: Route | undefined
  next: Route | undefined

  constructor(name: string, owner: Owner) {
    this.name = name
    this.owner = owner
  }

  awaitsRetained(id: number): boolean {
    return id < this.retainedEnd && !this.overtaken?.has(id)
  }

  overtake(id: number): void {
    this.overtaken = (this.overtaken ?? new Set<number>()).add(id)
  }

  endWalk(): void {
    this.retainedEnd = -1
    // a restatement may be reading them
    this.overtaken?.clear()
    this.overtaken = undefined
  }
}

export type Subscriber = Session | Share

export type Route = Subscription<Subscriber>

/** A shared subscription. */
export class Share {
  /** With `$share/GROUP/`. */
  readonly name: string
  readonly route: Route
  readonly members = new Set<Subscription>()
  /** The cache of `Backlogs`. */
  queue: Queue | undefined
  dropped = 0

  constructor(name: string, filter: string) {
    this.name = name
    this.route = new Subscription(filter, this)
  }
}

/** All that an offline session has in memory. Each field costs 8 MB for a million. */
export class Session implements Timed {
  /** The client id. */
  readonly name: string
  /** Whether the journal has it. */
  readonly isStored: boolean
  user = ''
  expirySeconds = NEVER_SECONDS
  /** As the journal has it, so also after a crash. */
  isOnline = false
  /** Engine time at which `isOnline` was set. */
  sinceMs = 0
  outlet: Outlet | undefined
  /** The cache of `Backlogs`. */
  queue: Queue | undefined
  /** Packet ids at QoS 2. Positive ones wait for the client's PUBREL, and negated ones for its PUBCOMP in the order of the values. */
  packetIds: Map<number, number> | undefined
  dropped = 0
  /** Belongs to `Copies`. */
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

  /** If not, its routes in `Filters` are only waiting to be freed. */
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

  /** That of its connection, or else that of its user. */
  permit(permitOf: (identity: Identity) => SessionPermit): SessionPermit {
    const { name: clientId, outlet, user } = this
    return outlet?.permit.isValid ? outlet.permit : permitOf({ clientId, user, address: '' })
  }

  due(): void {
    this.#expire(this)
  }
}
