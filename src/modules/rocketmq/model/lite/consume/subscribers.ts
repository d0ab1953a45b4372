import { MultiMap } from '../../../../../base/multi-map.ts'
import { forEachInSteps, type Steps } from '../../../../../base/steps.ts'
import { parseLightName } from '../../../../../protocol/model/lite-names.ts'
import type { LightQueue } from '../index/light-queue.ts'
import { DefinitionKind, type LiteParts } from '../index/lite-parts.ts'

/** Timeout of a silent client (RocketMQ's `liteSubscriptionCheckTimeoutMills`). Clients resubscribe every 30 s. */
const SILENT_MS_MAX = 180_000
const EXPIRY_CHECK_MS = 60_000

/** Client id of the one subscriber that all clients of a wildcard group share. Its only topic is the parent. */
export const ALL_CLIENTS = '*'

/** A subscription change, stored in the journal as JSON. */
type SubscriptionChange = [group: string, clientId: string, topic: string, isSubscribed: boolean]

/** A client of a consumer group, with the full names of its lite topics. */
export interface Subscriber {
  readonly group: string
  readonly clientId: string
  readonly topics: Set<string>
  /** The lite topics that may have messages for this subscriber. */
  readonly ready: Set<string>
  /** For a wildcard group: iterator over the lite topics that no pop has examined yet. Undefined: none was examined. */
  unseen?: Iterator<LightQueue> | undefined
  /** Monotonic time of its last request. */
  seenMs: number
  /** Notifies the client that another client has taken over a lite topic. */
  onEvicted?: ((liteTopic: string) => void) | undefined
}

type Client = Pick<Subscriber, 'clientId' | 'group'>

export function subscriberKeyOf({ clientId, group }: Client): string {
  return `${group} ${clientId}`
}

/**
 * Tracks which clients subscribe to which lite topics. This is stored in the journal, so a new leader need not wait for
 * the clients to subscribe again.
 */
export class Subscribers {
  /** Number of subscriptions. */
  count = 0
  readonly #byKey = new Map<string, Subscriber>()
  readonly all: ReadonlyMap<string, Subscriber> = this.#byKey
  readonly #parts: LiteParts
  readonly #wake: (key: string) => void
  #byTopic = new MultiMap<string, Subscriber>()
  #isWatching = false

  constructor(parts: LiteParts, wake: (key: string) => void) {
    this.#parts = parts
    this.#wake = wake
    parts.engine.addDefinitions({
      kind: DefinitionKind.SUBSCRIPTION,
      apply: (text) => this.#apply(JSON.parse(text)),
      clear: () => {
        this.#byKey.clear()
        this.#byTopic = new MultiMap()
        this.count = 0
      },
      checkpointItems: () => this.#checkpointEntries(),
    })
    parts.engine.listen({
      serving: () => {
        for (const subscriber of this.#byKey.values()) subscriber.seenMs = parts.clock.monoMs()
        this.#startExpiryTimer()
      },
    })
  }

  /** Undefined if the client has no subscription. */
  find(client: Client): Subscriber | undefined {
    return this.#byKey.get(subscriberKeyOf(client))
  }

  /** Returns a lite topic's subscribers, including wildcard groups. */
  of(topic: string): Subscriber[] {
    return [...this.#byTopic.of(topic), ...this.#byTopic.of(parseLightName(topic)?.parent ?? '')]
  }

  /** Adds or removes a subscription. @returns whether anything has changed */
  set(client: Client, topic: string, isSubscribed: boolean): boolean {
    if ((this.find(client)?.topics.has(topic) ?? false) === isSubscribed) return false
    const change: SubscriptionChange = [client.group, client.clientId, topic, isSubscribed]
    this.#parts.engine.define(DefinitionKind.SUBSCRIPTION, JSON.stringify(change), false)
    this.#apply(change)
    this.#wake(subscriberKeyOf(client))
    this.#startExpiryTimer()
    return true
  }

  /** Wakes the subscribers of a lite topic that may have messages. @param group default: all groups */
  markReady(topic: string, group?: string): void {
    if (this.count === 0) return
    for (const subscriber of this.of(topic)) {
      if ((group ?? subscriber.group) !== subscriber.group) continue
      subscriber.ready.add(topic)
      this.#wake(subscriberKeyOf(subscriber))
    }
  }

  /** Makes a subscriber's next pop examine all its lite topics. */
  markAllReady(subscriber: Subscriber): void {
    subscriber.unseen = undefined
    for (const topic of subscriber.topics) subscriber.ready.add(topic)
    this.#wake(subscriberKeyOf(subscriber))
  }

  /** Moves a client to the back of a shared lite topic's subscribers, so that the others are woken first. */
  served(client: Client, topic: string): void {
    const subscriber = this.#byTopic.countOf(topic) > 1 ? this.find(client) : undefined
    if (!subscriber?.topics.has(topic)) return
    this.#byTopic.delete(topic, subscriber)
    this.#byTopic.add(topic, subscriber)
  }

  #apply([group, clientId, topic, isSubscribed]: SubscriptionChange): void {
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

  *#checkpointEntries(): Generator<string> {
    for (const { clientId, group, topics } of this.#byKey.values())
      for (const topic of topics)
        yield JSON.stringify([group, clientId, topic, true] satisfies SubscriptionChange)
  }

  #startExpiryTimer(): void {
    const { log, scope } = this.#parts
    if (this.#isWatching || this.count === 0) return
    this.#isWatching = true
    const runner = scope.runner()
    scope.every(EXPIRY_CHECK_MS, () =>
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
