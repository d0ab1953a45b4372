import { setNewest } from '../../../base/newest.ts'
import type { BridgeParts, TopicSpread } from '../model/bridge-parts.ts'

const REFUSED_MAX = 100

/** Refuses and reports the subscribers of topics that have queues which no feed can read. */
export class PartlyReadTopics {
  /** Undefined without NameServers. */
  spread: TopicSpread | undefined
  readonly #parts: Pick<BridgeParts, 'log' | 'sessions'>
  readonly #refused = new Map<string, true>()
  /** Those with subscribers from before they got such queues. */
  #subscribed: ReadonlySet<string> = new Set()

  constructor(parts: Pick<BridgeParts, 'log' | 'sessions'>) {
    this.#parts = parts
  }

  /** The topics that have or had subscribers, and still have such queues. */
  get names(): string[] {
    return [...new Set([...this.#subscribed, ...this.#refused.keys()])].filter((name) => this.has(name))
  }

  has(name: string): boolean {
    return (this.spread?.outsidersOf(name).length ?? 0) > 0
  }

  /** Logs that a subscriber is refused. @returns the reason */
  refuse(topic: string): string {
    const reason = this.#problemOf(topic)
    setNewest(this.#refused, topic, true, REFUSED_MAX)
    this.#parts.log.warn({ topic, reason }, 'refused a subscriber that would miss messages')
    return reason
  }

  /** Subscriptions stay, because their sessions and queues can have messages. @param wanted topics with subscribers */
  update(wanted: readonly string[]): void {
    const before = this.#subscribed
    this.#subscribed = new Set(wanted.filter((name) => this.has(name)))
    const added = new Set([...this.#subscribed].filter((name) => !before.has(name)))
    if (added.size === 0) return
    const reasons = [...added].slice(0, 5).map((topic) => this.#problemOf(topic))
    this.#parts.log.warn(
      { topics: [...added].join(' '), reasons },
      'subscribers miss messages of these topics',
    )
    this.#parts.sessions.disconnectSubscribers(added)
  }

  #problemOf(topic: string): string {
    const others = this.spread?.outsidersOf(topic).join(', ')
    return `topic ${topic} has queues on ${others}, whose messages this broker cannot read without a common catalogue. Run ternmq cluster upgrade`
  }
}
