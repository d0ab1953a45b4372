import { nameOfLoginKey } from '../../../auth/identity.ts'
import type { MessageLookup } from '../../../broker/queues/journal/message-lookup.ts'
import type { DeliveryParts } from './delivery/delivery-parts.ts'
import { type FeedParts, RetainedFeed } from './delivery/retained-feed.ts'
import { SharedSubscription } from './delivery/shared-subscription.ts'
import type { Route, Session, Share, Subscriber, Subscription } from './state/session.ts'
import { SUBSCRIPTION_BYTES } from './state/subscription-index.ts'
import type { SubscribeResult } from './types/client.ts'
import { hasMoreLevels, isShared, isValidFilter, withoutSharePrefix } from './types/names.ts'
import { type FilterOptions, packSubscriptionOptions } from './types/options.ts'
import type { SessionPermit } from './types/permit.ts'

/** This many trie steps usually suffice to show that a filter matches no retained message. */
const PROBE_STEPS = 32

/** Adds and removes subscriptions at the serving broker, with their retained feeds and shared subscriptions. */
export class Subscriptions {
  readonly #parts: FeedParts
  readonly #sharedSubscriptions: Map<Share, SharedSubscription>
  readonly #feeds = new Map<Subscriber, RetainedFeed>()
  #reader: MessageLookup | undefined

  constructor(parts: DeliveryParts, subscriptions: Map<Share, SharedSubscription>) {
    const reader = (): MessageLookup => {
      this.#reader ??= parts.engine.reader()
      return this.#reader
    }
    this.#parts = { ...parts, reader, finished: (session) => this.#feeds.delete(session) }
    this.#sharedSubscriptions = subscriptions
  }

  add(session: Session, filter: string, options: FilterOptions, permit: SessionPermit): SubscribeResult {
    const { retained, setup, table } = this.#parts
    const isNew = !session.subscription(filter)
    if (!isValidFilter(filter) || (options.isNoLocal && isShared(filter))) return 'invalid'
    if (isNew && !this.#hasRoom(session, filter)) return 'overLimit'
    if (!permit.maySubscribe(withoutSharePrefix(filter))) return 'denied'
    if (setup.bridge?.admitFilter(withoutSharePrefix(filter), permit) === false) return 'denied'
    const subscription = table.filters.findOrAdd(session, filter)
    subscription.grant = packSubscriptionOptions(options)
    if (isShared(filter)) this.#joinShare(subscription)
    else if (options.retainHandling <= Number(isNew) && this.#mayHaveRetained(filter)) {
      if (subscription.overtaken) table.endRetainedScan(subscription)
      subscription.retainedEnd = retained.idEnd
      void this.#addToFeed(subscription).run()
    }
    table.saveSubscription(subscription)
    return 'granted'
  }

  remove(subscription: Subscription): void {
    this.#beforeRemoval(subscription)
    this.#parts.table.unsubscribe(subscription)
  }

  /** Called before an offline session is deleted. */
  sessionEnding(session: Session): void {
    const hasFeed = this.#feeds.has(session)
    if (!hasFeed && this.#parts.table.filters.shares.size === 0) return
    for (const subscription of session.subscriptions())
      if (hasFeed || isShared(subscription.name)) this.#beforeRemoval(subscription)
  }

  /** Called before a subscription is deleted. */
  #beforeRemoval(subscription: Subscription): void {
    const { backlogs, table } = this.#parts
    const share = table.filters.shares.get(subscription.name)
    this.#feeds.get(subscription.owner)?.remove(subscription)
    this.#leaveShare(subscription)
    // Wake the retained feed or shared subscription that may be waiting for this client.
    subscription.owner.outlet?.notifyCapacityFreed()
    if (share?.members.size === 1) backlogs.delete(backlogs.find(share))
  }

  /** Restarts the retained feeds that an earlier leader has not finished. */
  #restoreFeeds(session: Session): void {
    if (this.#feeds.has(session)) return
    for (const subscription of session.subscriptions())
      if (subscription.retainedEnd >= 0) this.#addToFeed(subscription)
  }

  connected(session: Session, permit: SessionPermit): void {
    for (const subscription of session.subscriptions()) {
      if (permit.maySubscribe(withoutSharePrefix(subscription.name))) this.#joinShare(subscription)
      else this.remove(subscription)
    }
    this.#restoreFeeds(session)
    void this.#feeds.get(session)?.run()
  }

  disconnected(session: Session): void {
    if (this.#sharedSubscriptions.size === 0) return
    for (const subscription of session.subscriptions())
      if (isShared(subscription.name)) this.#leaveShare(subscription)
  }

  /** Lets new subscriptions get a topic's retained message before a newer message overtakes it. May use the store. */
  beforeMessage(name: string): void {
    const { retained, table } = this.#parts
    if (this.#feeds.size === 0 || !retained.tree.get(name)) return
    for (const first of table.filters.match(name, false))
      for (let route: Route | undefined = first; route; route = route.next)
        if (route.retainedEnd >= 0) this.#feeds.get(route.owner)?.sendBatchNow()
  }

  clear(): void {
    this.#feeds.clear()
    this.#sharedSubscriptions.clear()
    this.#reader = undefined
  }

  #hasRoom({ isStored, name, subscriptionCount, user }: Session, filter: string): boolean {
    const { levelsMax, subscriptionsMax } = this.#parts.setup.limits
    const hasRoom =
      subscriptionCount < subscriptionsMax &&
      this.#parts.hasMemory('subscriptions', SUBSCRIPTION_BYTES + filter.length, {
        user: nameOfLoginKey(user),
        isTransient: !isStored,
      })
    if (hasRoom && !hasMoreLevels(withoutSharePrefix(filter), levelsMax)) return true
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

  #addToFeed(subscription: Subscription): RetainedFeed {
    const { owner } = subscription
    const feed = this.#feeds.get(owner) ?? new RetainedFeed(this.#parts, owner)
    this.#feeds.set(owner, feed)
    feed.add(subscription)
    return feed
  }

  #joinShare(member: Subscription): void {
    const share = this.#parts.table.filters.shares.get(member.name)
    if (!share) return
    const shared = this.#sharedSubscriptions.get(share) ?? new SharedSubscription(this.#parts, share)
    this.#sharedSubscriptions.set(share, shared)
    shared.join(member)
  }

  #leaveShare(member: Subscription): void {
    const share = this.#parts.table.filters.shares.get(member.name)
    const shared = share && this.#sharedSubscriptions.get(share)
    shared?.leave(member)
    if (share && shared?.connected.size === 0) this.#sharedSubscriptions.delete(share)
  }
}
