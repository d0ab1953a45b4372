import type { ConsumerGroup } from './consumer-group.ts'
import type { Filter } from './filter-history.ts'

/** Limit for the remembered subscriptions of all groups, in characters. Above it, the oldest are removed. */
const LENGTH_MAX = 2 * 1024 * 1024

/** Memory overhead of one remembered subscription besides its texts, counted in characters. */
const ENTRY_LENGTH = 128

/** The subscriptions of a group with more topics are not kept. */
const TOPICS_MAX = 256

/** The filters of groups whose last member has left, for operators. They are in memory only. */
export class LastSubscriptions {
  readonly #groups = new Map<string, { readonly filters: Map<string, Filter>; readonly length: number }>()
  #totalLength = 0

  get(group: string, topic: string): Filter | undefined {
    return this.#groups.get(group)?.filters.get(topic)
  }

  remember({ name, subscriptions }: ConsumerGroup): void {
    this.forget(name)
    if (subscriptions.size > TOPICS_MAX) return
    const filters = new Map<string, Filter>()
    let length = ENTRY_LENGTH + name.length
    for (const { topic, expressionType, subString } of subscriptions.values()) {
      filters.set(topic, { expressionType, subString })
      length += ENTRY_LENGTH + topic.length + expressionType.length + subString.length
    }
    if (length > LENGTH_MAX) return
    this.#groups.set(name, { filters, length })
    this.#totalLength += length
    for (const oldest of this.#groups.keys()) {
      if (this.#totalLength <= LENGTH_MAX) break
      this.forget(oldest)
    }
  }

  /** Forgets deleted groups. A slave needs this, as it learns of deletions only from the replicated table. */
  forgetDeleted(exists: (group: string) => boolean): void {
    for (const group of this.#groups.keys()) if (!exists(group)) this.forget(group)
  }

  forget(group: string): void {
    this.#totalLength -= this.#groups.get(group)?.length ?? 0
    this.#groups.delete(group)
  }
}
