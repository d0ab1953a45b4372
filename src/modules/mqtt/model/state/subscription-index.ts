import { clearList } from '../../../../base/clear-list.ts'
import { forEachInSteps, type Steps } from '../../../../base/steps.ts'
import { firstLevelOf, isShared, withoutSharePrefix } from '../types/names.ts'
import { NameTree } from './name-tree.ts'
import type { SessionSetup } from './parts.ts'
import { type Route, type Session, Share, Subscription } from './session.ts'

export const SUBSCRIPTION_BYTES = 160

/** The in-memory index of all MQTT subscriptions, by topic filter. */
export class SubscriptionIndex {
  count = 0
  readonly shares = new Map<string, Share>()
  readonly #setup: SessionSetup
  readonly #found: Route[] = []
  #tree = new NameTree<Route>()
  #nameBytes = 0

  constructor(setup: SessionSetup) {
    this.#setup = setup
  }

  get memoryBytes(): number {
    return (this.count + 3 * this.shares.size) * SUBSCRIPTION_BYTES + this.#nameBytes + this.#tree.bytes
  }

  /** Returns the head of each matching filter's subscription list. The result is valid until the next call. */
  match(name: string, isLiteral: boolean): readonly Route[] {
    clearList(this.#found)
    this.#tree.filtersOf(name, isLiteral, this.#found)
    return this.#found
  }

  /** Lists the sessions subscribed to a topic name, also through shared subscriptions. Valid until the next `match`. */
  *subscribers(name: string): Iterable<Session> {
    for (const first of this.match(name, false))
      for (let route: Route | undefined = first; route; route = route.next)
        if (route.owner instanceof Share) for (const { owner } of route.owner.members) yield owner
        else if (route.owner.isSubscribed) yield route.owner
  }

  hasMatch(name: string, isLiteral: boolean): boolean {
    for (const first of this.match(name, isLiteral))
      for (let route: Route | undefined = first; route; route = route.next)
        if (route.owner instanceof Share || route.owner.isSubscribed) return true
    return false
  }

  hasFirstLevel(level: string): boolean {
    return this.#tree.hasFirstLevel(level)
  }

  /** Returns a session's subscription to a filter, creating it if it is missing. */
  findOrAdd(session: Session, filter: string): Subscription {
    const known = session.subscription(filter)
    if (known) return known
    const subscription = new Subscription(filter, session)
    this.count++
    this.#nameBytes += filter.length
    if (isShared(filter)) (this.shares.get(filter) ?? this.#addShare(filter)).members.add(subscription)
    else this.#link(subscription)
    session.add(subscription)
    return subscription
  }

  remove(subscription: Subscription): void {
    const share = this.shares.get(subscription.name)
    this.count--
    this.#nameBytes -= subscription.name.length
    subscription.endRetainedScan()
    subscription.owner.remove(subscription)
    if (!share) this.#unlink(subscription)
    else if (share.members.delete(subscription) && share.members.size === 0) {
      this.shares.delete(share.name)
      this.#unlink(share.route)
    }
  }

  /** Removes a deleted session's subscriptions. They all end at the first step; later steps free their memory. */
  *removing(session: Session): Steps {
    const tree = this.#tree
    if (this.shares.size > 0)
      for (const subscription of session.subscriptions())
        if (isShared(subscription.name)) this.remove(subscription)
    yield* forEachInSteps(session.removeAll(), (subscription) => {
      if (this.#tree === tree) this.remove(subscription)
    })
  }

  clear(): void {
    this.count = 0
    this.#nameBytes = 0
    this.shares.clear()
    this.#tree = new NameTree()
  }

  #addShare(filter: string): Share {
    const share = new Share(filter, withoutSharePrefix(filter))
    this.shares.set(filter, share)
    this.#link(share.route)
    return share
  }

  #link(route: Route): void {
    const level = firstLevelOf(route.name)
    const isNewLevel = !this.hasFirstLevel(level)
    route.next = this.#tree.put(route)
    if (route.next) {
      route.next.previous = route
      // Equal filters share one string, to save memory.
      route.name = route.next.name
    } else if (isNewLevel) this.#notifyBridge(level, true)
  }

  #unlink({ name, next, previous }: Route): void {
    if (next) next.previous = previous
    if (previous) previous.next = next
    else if (next) this.#tree.put(next)
    else this.#tree.delete(name)
    const level = firstLevelOf(name)
    if (!this.hasFirstLevel(level)) this.#notifyBridge(level, false)
  }

  #notifyBridge(level: string, isUsed: boolean): void {
    if (level !== '+' && level !== '#') this.#setup.bridge?.filtersChanged(level, isUsed)
  }
}
