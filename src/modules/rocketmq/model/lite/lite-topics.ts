import type { HeapEstimators } from '../../../../base/heap-budget.ts'
import type { BrokerFeature } from '../../../../broker/tables/lifecycle/broker-feature.ts'
import { isLiteParent, liteRulesOf } from '../../../../protocol/model/lite-attributes.ts'
import type { ConsumeParts } from './consume/consume-parts.ts'
import { InFlightBatches } from './consume/in-flight-batches.ts'
import { LightPops } from './consume/light-pops.ts'
import { LightPulls } from './consume/light-pulls.ts'
import { LightReader } from './consume/light-reader.ts'
import { LongPolls } from './consume/long-polls.ts'
import { Subscribers } from './consume/subscribers.ts'
import { LiteSubscriptions } from './consume/subscriptions.ts'
import { LightIndex } from './index/light-index.ts'
import type { LiteParts } from './index/lite-parts.ts'
import { LiteReports } from './lite-reports.ts'

/** Lite topics and LMQs, together called light queues (docs/decisions/0054-lite-topics-are-an-index-of-their-parent.md). */
export class LiteTopics implements BrokerFeature {
  readonly estimates: HeapEstimators = { topics: () => this.index.families.bytes }
  readonly index: LightIndex
  readonly flights: InFlightBatches
  readonly subscriptions: LiteSubscriptions
  readonly pops: LightPops
  readonly pulls: LightPulls
  readonly reports: LiteReports
  readonly #parts: ConsumeParts
  /** Groups deleted while the journal was loading, each with whether its offsets are deleted too. */
  readonly #deletedGroups = new Map<string, boolean>()

  constructor(given: LiteParts) {
    const polls = new LongPolls(given)
    const reader = new LightReader(given)
    const subscribers = new Subscribers(given, (key) => polls.wake(key))
    const offer = (topic: string, group?: string): void => {
      polls.wake(topic)
      subscribers.markReady(topic, group)
    }
    this.index = new LightIndex(given, offer)
    this.flights = new InFlightBatches({ ...given, reader, freed: (group, topic) => offer(topic, group) })
    this.#parts = { ...given, polls, reader, subscribers, index: this.index, flights: this.flights }
    this.subscriptions = new LiteSubscriptions(this.#parts)
    this.pops = new LightPops(this.#parts)
    this.pulls = new LightPulls(this.#parts)
    this.reports = new LiteReports(this.#parts)
    given.engine.listen({ serving: () => this.#forgetDeleted(), reset: () => this.flights.clear() })
  }

  /** Whether a group consumes a topic's lite topics, instead of its ordinary queues. */
  isBound(group: string, topic: string): boolean {
    const { groups, topics } = this.#parts
    return isLiteParent(topics.get(topic)?.config) && liteRulesOf(groups.get(group)).parent === topic
  }

  groupDeleted(group: string, isOffsetsToo: boolean): void {
    if (!this.#deletedGroups.get(group)) this.#deletedGroups.set(group, isOffsetsToo)
    if (this.#parts.engine.isServing) this.#forgetDeleted()
  }

  connectionClosed(connectionId: number): void {
    this.#parts.polls.connectionClosed(connectionId)
  }

  drain(): void {
    this.#parts.polls.drain()
  }

  stop(): void {
    this.index.stop()
    this.flights.clear()
  }

  #forgetDeleted(): void {
    for (const [group, isOffsetsToo] of this.#deletedGroups) {
      this.#deletedGroups.delete(group)
      this.flights.clear(group)
      for (const each of this.#parts.subscribers.all.values())
        if (each.group === group) this.subscriptions.end(group, each.clientId)
      for (const family of this.index.families.all.values())
        if (isOffsetsToo && family.offsets.has(group)) family.change(['o', group])
    }
  }
}
