import { SetTable } from '../../../../../base/set-table.ts'
import { forEachInSteps, type Steps } from '../../../../../base/steps.ts'
import { parseLightName } from '../../../../../protocol/model/lite-names.ts'
import type { LightQueue } from '../index/light-queue.ts'
import { DefinitionKind, type LiteParts } from '../index/lite-parts.ts'

/** The default of RocketMQ's `liteSubscriptionCheckTimeoutMills`. Clients repeat their subscriptions every 30 s. */
const SILENT_MS_MAX = 180_000
const CHECK_MS = 60_000

/** The clients of a wildcard group share a subscriber with this id. Its only topic is the parent. */
export const ALL_CLIENTS = '*'

/** The journal has these as JSON. */
type Change = [group: string, clientId: string, topic: string, isSubscribed: boolean]

/** A client of a group, with the whole names of its lite topics. */
export interface Subscriber {
  readonly group: string
  readonly clientId: string
  readonly topics: Set<string>
  /** Those that may have messages for it. */
  readonly ready: Set<string>
  /** For `ALL_CLIENTS`: the lite topics that no pop has looked at. Undefined: all. */
  unseen?: Iterator<LightQueue> | undefined
  /** Monotonic time of its last request. */
  seenMs: number
  /** Tells the client that another one has taken a lite topic. */
  onEvicted?: ((liteTopic: string) => void) | undefined
}

type Client = Pick<Subscriber, 'clientId' | 'group'>

export function subscriberKeyOf({ clientId, group }: Client): string {
  return `${group} ${clientId}`
}

/** Who subscribes to which lite topics. The journal keeps that, so a new leader need not wait for the clients to repeat it. */
export class Subscribers {
  /** Number of subscriptions. */
  count = 0
  readonly #byKey = new Map<string, Subscriber>()
  readonly all: ReadonlyMap<string, Subscriber> = this.#byKey
  readonly #parts: LiteParts
  readonly #wake: (key: string) => void
  #byTopic = new SetTable<string, Subscriber>()
  #isWatching = false

  constructor(parts: LiteParts, wake: (key: string) => void) {
    this.#parts = parts
    this.#wake = wake
    parts.engine.addDefinitions({
      kind: DefinitionKind.SUBSCRIPTION,
      apply: (text) => this.#apply(JSON.parse(text)),
      clear: () => {
        this.#byKey.clear()
        this.#byTopic = new SetTable()
        this.count = 0
      },
      restate: () => this.#restate(),
    })
    parts.engine.listen({
      serving: () => {
        for (const subscriber of this.#byKey.values()) subscriber.seenMs = parts.clock.monoMs()
        this.#watch()
      },
    })
  }

  /** Undefined if the client has no subscription. */
  find(client: Client): Subscriber | undefined {
    return this.#byKey.get(subscriberKeyOf(client))
  }

  /** Those of a lite topic, with the wildcard groups. */
  of(topic: string): Subscriber[] {
    return [...this.#byTopic.of(topic), ...this.#byTopic.of(parseLightName(topic)?.parent ?? '')]
  }

  /** @returns whether this has changed anything */
  set(client: Client, topic: string, isSubscribed: boolean): boolean {
    if ((this.find(client)?.topics.has(topic) ?? false) === isSubscribed) return false
    const change: Change = [client.group, client.clientId, topic, isSubscribed]
    this.#parts.engine.define(DefinitionKind.SUBSCRIPTION, JSON.stringify(change), false)
    this.#apply(change)
    this.#wake(subscriberKeyOf(client))
    this.#watch()
    return true
  }

  /** Called when a lite topic may have messages. @param group default: for all */
  offer(topic: string, group?: string): void {
    if (this.count === 0) return
    for (const subscriber of this.of(topic)) {
      if ((group ?? subscriber.group) !== subscriber.group) continue
      subscriber.ready.add(topic)
      this.#wake(subscriberKeyOf(subscriber))
    }
  }

  /** Lets the next pop of a subscriber look at all its lite topics. */
  offerAll(subscriber: Subscriber): void {
    subscriber.unseen = undefined
    for (const topic of subscriber.topics) subscriber.ready.add(topic)
    this.#wake(subscriberKeyOf(subscriber))
  }

  /** The others of a shared lite topic get the next offer first. */
  served(client: Client, topic: string): void {
    const subscriber = this.#byTopic.countOf(topic) > 1 ? this.find(client) : undefined
    if (!subscriber?.topics.has(topic)) return
    this.#byTopic.delete(topic, subscriber)
    this.#byTopic.add(topic, subscriber)
  }

  #apply([group, clientId, topic, isSubscribed]: Change): void {
    const key = subscriberKeyOf({ group, clientId })
    const seenMs = this.#parts.clock.monoMs()
    const subscriber: Subscriber = this.#byKey.get(key) ?? {
      group,
      clientId,
      topics: new Set(),
      ready: new Set(),
      seenMs,
    }
    if (subscriber.topics.has(topic) === isSubscribed) return
    const action = isSubscribed ? 'add' : 'delete'
    subscriber.topics[action](topic)
    subscriber.ready[action](topic)
    subscriber.unseen = undefined
    this.#byTopic[action](topic, subscriber)
    this.count += isSubscribed ? 1 : -1
    if (subscriber.topics.size > 0) this.#byKey.set(key, subscriber)
    else this.#byKey.delete(key)
  }

  *#restate(): Generator<string> {
    for (const { clientId, group, topics } of this.#byKey.values())
      for (const topic of topics) yield JSON.stringify([group, clientId, topic, true] satisfies Change)
  }

  #watch(): void {
    const { log, scope } = this.#parts
    if (this.#isWatching || this.count === 0) return
    this.#isWatching = true
    const runner = scope.runner()
    scope.every(CHECK_MS, () =>
      runner.begin(this.#expiring(), (error) =>
        log.warn({ err: error }, 'could not end the lite subscriptions of silent clients; retrying'),
      ),
    )
  }

  *#expiring(): Steps {
    const { clock, engine } = this.#parts
    for (const subscriber of this.#byKey.values()) {
      yield* forEachInSteps(subscriber.topics, (topic) => {
        if (engine.isServing && clock.monoMs() - subscriber.seenMs > SILENT_MS_MAX)
          this.set(subscriber, topic, false)
      })
      yield
    }
  }
}
