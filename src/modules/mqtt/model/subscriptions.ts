import type { MessageLookup } from '../../../broker/queues/journal/message-lookup.ts'
import { Dealer } from './delivery/dealer.ts'
import type { DeliveryParts } from './delivery/delivery-parts.ts'
import { type FeedParts, RetainedFeed } from './delivery/retained-feed.ts'
import { SUBSCRIPTION_BYTES } from './state/filters.ts'
import type { Route, Session, Share, Subscriber, Subscription } from './state/session.ts'
import type { SubscribeResult } from './types/client.ts'
import { hasMoreLevels, isShared, isValidFilter, withoutShare } from './types/names.ts'
import { type FilterOptions, grantOf } from './types/options.ts'
import type { SessionPermit } from './types/permit.ts'

/** So many steps usually show that a filter matches no retained message. */
const PROBE_STEPS = 32

/** Changes subscriptions at the serving broker, together with their feeds and dealers. */
export class Subscriptions {
  readonly #parts: FeedParts
  readonly #dealers: Map<Share, Dealer>
  readonly #feeds = new Map<Subscriber, RetainedFeed>()
  #reader: MessageLookup | undefined

  constructor(parts: DeliveryParts, dealers: Map<Share, Dealer>) {
    const reader = (): MessageLookup => {
      this.#reader ??= parts.engine.reader()
      return this.#reader
    }
    this.#parts = { ...parts, reader, finished: (session) => this.#feeds.delete(session) }
    this.#dealers = dealers
  }

  add(session: Session, filter: string, options: FilterOptions, permit: SessionPermit): SubscribeResult {
    const { retained, setup, table } = this.#parts
    const isNew = !session.subscription(filter)
    if (!isValidFilter(filter) || (options.isNoLocal && isShared(filter))) return 'invalid'
    if (isNew && !this.#hasRoom(session, filter)) return 'overLimit'
    if (!permit.maySubscribe(withoutShare(filter))) return 'denied'
    if (setup.crossing?.admitFilter(withoutShare(filter), permit) === false) return 'denied'
    const subscription = table.filters.ensure(session, filter)
    subscription.grant = grantOf(options)
    if (isShared(filter)) this.#join(subscription)
    else if (options.retainHandling <= Number(isNew) && this.#mayHaveRetained(filter)) {
      if (subscription.overtaken) table.endWalk(subscription)
      subscription.retainedEnd = retained.idEnd
      void this.#feed(subscription).run()
    }
    table.saveSubscription(subscription)
    return 'granted'
  }

  remove(subscription: Subscription): void {
    this.#ending(subscription)
    this.#parts.table.unsubscribe(subscription)
  }

  /** Called before an offline session leaves the table. */
  sessionEnding(session: Session): void {
    const hasFeed = this.#feeds.has(session)
    if (!hasFeed && this.#parts.table.filters.shares.size === 0) return
    for (const subscription of session.subscriptions())
      if (hasFeed || isShared(subscription.name)) this.#ending(subscription)
  }

  /** Called before a subscription leaves the table. */
  #ending(subscription: Subscription): void {
    const { backlogs, table } = this.#parts
    const share = table.filters.shares.get(subscription.name)
    this.#feeds.get(subscription.owner)?.remove(subscription)
    this.#leave(subscription)
    // its feed or dealer may be waiting
    subscription.owner.outlet?.freed()
    if (share?.members.size === 1) backlogs.delete(backlogs.find(share))
  }

  /** Begins the feeds again that an earlier leader has not finished. */
  #restore(session: Session): void {
    if (this.#feeds.has(session)) return
    for (const subscription of session.subscriptions())
      if (subscription.retainedEnd >= 0) this.#feed(subscription)
  }

  connected(session: Session, permit: SessionPermit): void {
    for (const subscription of session.subscriptions()) {
      if (permit.maySubscribe(withoutShare(subscription.name))) this.#join(subscription)
      else this.remove(subscription)
    }
    this.#restore(session)
    void this.#feeds.get(session)?.run()
  }

  disconnected(session: Session): void {
    if (this.#dealers.size === 0) return
    for (const subscription of session.subscriptions())
      if (isShared(subscription.name)) this.#leave(subscription)
  }

  /** Lets new feeds send the retained message of a topic before a newer one overtakes it. It can use the store. */
  beforeMessage(name: string): void {
    const { retained, table } = this.#parts
    if (this.#feeds.size === 0 || !retained.tree.get(name)) return
    for (const first of table.filters.match(name, false))
      for (let route: Route | undefined = first; route; route = route.next)
        if (route.retainedEnd >= 0) this.#feeds.get(route.owner)?.hurry()
  }

  clear(): void {
    this.#feeds.clear()
    this.#dealers.clear()
    this.#reader = undefined
  }

  #hasRoom({ isStored, name, subscriptionCount, user }: Session, filter: string): boolean {
    const { levelsMax, subscriptionsMax } = this.#parts.setup.limits
    const hasRoom =
      subscriptionCount < subscriptionsMax &&
      this.#parts.hasMemory('subscriptions', SUBSCRIPTION_BYTES + filter.length, {
        user,
        isTransient: !isStored,
      })
    if (hasRoom && !hasMoreLevels(withoutShare(filter), levelsMax)) return true
    this.#parts.log.warn(
      { clientId: name },
      'refused a subscription that exceeds mqttLevelsMax, mqttSubscriptionsMax, mqttStateBytesMax or memoryBytesMax',
    )
    return false
  }

  #mayHaveRetained(filter: string): boolean {
    let steps = 0
    for (const entry of this.#parts.retained.tree.matching(filter))
      if (entry || ++steps === PROBE_STEPS) return true
    return false
  }

  #feed(subscription: Subscription): RetainedFeed {
    const { owner } = subscription
    const feed = this.#feeds.get(owner) ?? new RetainedFeed(this.#parts, owner)
    this.#feeds.set(owner, feed)
    feed.add(subscription)
    return feed
  }

  #join(member: Subscription): void {
    const share = this.#parts.table.filters.shares.get(member.name)
    if (!share) return
    const dealer = this.#dealers.get(share) ?? new Dealer(this.#parts, share)
    this.#dealers.set(share, dealer)
    dealer.join(member)
  }

  #leave(member: Subscription): void {
    const share = this.#parts.table.filters.shares.get(member.name)
    const dealer = share && this.#dealers.get(share)
    dealer?.leave(member)
    if (share && dealer?.connected.size === 0) this.#dealers.delete(share)
  }
}
