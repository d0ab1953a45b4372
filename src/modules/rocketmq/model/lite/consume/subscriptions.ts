import { MqError } from '../../../../../base/errors.ts'
import { WorkSlices } from '../../../../../base/work-slices.ts'
import type { LiteRules } from '../../../../../protocol/model/lite-attributes.ts'
import { checkLiteTopic, LiteError, lightNameOf } from '../../../../../protocol/model/lite-names.ts'
import { type LiteSubscription, StartPolicy } from '../lite-subscription.ts'
import { boundRulesOf, type ConsumeParts } from './consume-parts.ts'
import { ALL_CLIENTS, type Subscriber } from './subscribers.ts'

const CLIENT_ID_LENGTH_MAX = 255

/** Applies clients' changes to their lite topic subscriptions, by the rules of their groups. */
export class LiteSubscriptions {
  readonly #parts: ConsumeParts
  readonly #slices: WorkSlices

  constructor(parts: ConsumeParts) {
    this.#parts = parts
    this.#slices = new WorkSlices(parts.clock, 4096)
  }

  /**
   * Resolves when the change is stored.
   * @throws LiteError; MqError invalidParameter, groupNotExist, topicNotExist, noPermission, busy, notWritable
   */
  async change(change: LiteSubscription, onEvicted?: Subscriber['onEvicted']): Promise<void> {
    const { clock, engine, flights, index, subscribers } = this.#parts
    const { action, group, names, topic } = change
    const rules = boundRulesOf(this.#parts, group, topic)
    const adds = action === 'PARTIAL_ADD' || action === 'COMPLETE_ADD'
    this.#check(change, rules, adds)
    if (rules.isWildcard) return
    const given = new Set(names.map((name) => lightNameOf(topic, name)))
    await this.#remove(change, rules, given)
    for (const name of adds ? names : []) {
      const offset = await this.#offsetOf(change, name)
      if (!this.#add(change, rules, name)) onEvicted?.(name)
      if (offset !== undefined) flights.reset(group, index.locate(lightNameOf(topic, name)), offset)
      if (this.#slices.isDue()) await this.#slices.pause()
    }
    Object.assign(subscribers.find(change) ?? {}, { onEvicted, seenMs: clock.monoMs() })
    await engine.stored()
  }

  /** Removes all subscriptions of a client that shuts down. */
  end(group: string, clientId: string): void {
    const { engine, subscribers } = this.#parts
    const subscriber = engine.isServing ? subscribers.find({ group, clientId }) : undefined
    if (subscriber) for (const topic of subscriber.topics) subscribers.set(subscriber, topic, false)
  }

  /** Makes a group's clients examine all their lite topics again. @param clientId default: all clients */
  dispatch(group: string, clientId?: string): void {
    const { subscribers } = this.#parts
    boundRulesOf(this.#parts, group)
    for (const each of subscribers.all.values())
      if (each.group === group && (!clientId || [clientId, ALL_CLIENTS].includes(each.clientId)))
        subscribers.markAllReady(each)
  }

  #check(change: LiteSubscription, { isWildcard }: LiteRules, adds: boolean): void {
    const { action, clientId, group, names, topic } = change
    this.#parts.index.familyOf(topic)
    if (clientId === '' || clientId === ALL_CLIENTS || clientId.length > CLIENT_ID_LENGTH_MAX)
      throw new MqError(
        'invalidParameter',
        `the client id must have 1 to ${CLIENT_ID_LENGTH_MAX} characters, and not be ${ALL_CLIENTS}`,
      )
    if (!adds) return
    if (isWildcard && action === 'PARTIAL_ADD')
      throw new MqError(
        'invalidParameter',
        `group ${group} gets all lite topics (lite.sub.wildcard), so its clients cannot subscribe`,
      )
    this.#parts.reader.admit(change)
    for (const name of names) checkLiteTopic(name)
  }

  async #remove(change: LiteSubscription, rules: LiteRules, given: ReadonlySet<string>): Promise<void> {
    const { flights, index, subscribers } = this.#parts
    const { action, group } = change
    if (action === 'PARTIAL_ADD') return
    const isPartial = action === 'PARTIAL_REMOVE'
    for (const topic of isPartial ? given : [...(subscribers.find(change)?.topics ?? [])]) {
      if (action === 'COMPLETE_ADD' && given.has(topic)) continue
      if (subscribers.set(change, topic, false) && isPartial && rules.resetsAtUnsubscribe)
        flights.reset(group, index.locate(topic), 0)
      if (this.#slices.isDue()) await this.#slices.pause()
    }
  }

  /** @returns false if the client resubscribes to an exclusive lite topic that another client has taken */
  #add(change: LiteSubscription, rules: LiteRules, name: string): boolean {
    const { flights, index, settings, subscribers } = this.#parts
    const { action, group } = change
    const topic = lightNameOf(change.topic, name)
    const own = subscribers.find(change)?.topics
    if (own?.has(topic)) return true
    const holders = rules.isExclusive
      ? subscribers.of(topic).filter((each) => each.group === group && each.topics.has(topic))
      : []
    if (holders.length > 0 && action === 'COMPLETE_ADD') return false
    if ((own?.size ?? 0) >= rules.quota)
      throw new LiteError(
        'quota',
        `a client of group ${group} may subscribe to ${rules.quota} lite topics (lite.sub.client.quota)`,
      )
    if (subscribers.count - holders.length >= settings.maxLiteSubscriptionCount)
      throw new LiteError(
        'quota',
        `the broker has ${subscribers.count} subscriptions to lite topics (maxLiteSubscriptionCount)`,
      )
    for (const holder of holders) {
      subscribers.set(holder, topic, false)
      holder.onEvicted?.(name)
      if (rules.resetsAtTakeover) flights.reset(group, index.locate(topic), 0)
    }
    return subscribers.set(change, topic, true)
  }

  /** Returns the start offset that a subscription requests. Undefined: the group keeps its offset. */
  async #offsetOf(
    { action, group, start, topic }: LiteSubscription,
    name: string,
  ): Promise<number | undefined> {
    const { index, reader } = this.#parts
    if (action !== 'PARTIAL_ADD' || !start) return undefined
    const { family, queue } = index.locate(lightNameOf(topic, name))
    const { type, value } = start
    if (type === 'OFFSET') return value
    if (type === 'TIMESTAMP') return reader.offsetAt(queue, value)
    if (type === 'TAIL_N') return (family.offsetOf(group, name) ?? queue.end) - value
    if (value === StartPolicy.MAX) return queue.end
    return value === StartPolicy.MIN ? 0 : undefined
  }
}
