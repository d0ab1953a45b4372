import type { WantedTopic } from '../../../../protocol/peer/copy-calls.ts'
import { FeedLink } from './feed-link.ts'
import type { GroupParts, SharedTopic } from './group-parts.ts'

/** A record has the time at which its turn began, which can precede its send. So feeds begin this much earlier. */
export const EARLY_MS = 50

/** Its position has the start for bindings that are older than their topic, or than the catalogue. */
const ANY_TOPIC = ''

/** Decides which topics are copied from which groups, and from when. */
export class RemoteFeeds {
  readonly #parts: GroupParts
  /** By group. */
  readonly #links = new Map<string, FeedLink>()

  constructor(parts: GroupParts) {
    this.#parts = parts
  }

  wantedFrom(group: string): WantedTopic[] {
    return this.#links.get(group)?.wanted ?? []
  }

  /** See `TopicFeeds.prepare`. */
  prepare(name: string): void {
    if (this.#parts.directory.find(name)) this.#begin(name)
  }

  /** Only while the engine serves. */
  update(name: string): void {
    const { directory, engine, remotePositions, topicFeeds } = this.#parts
    if (name === ANY_TOPIC) return
    const isWanted = topicFeeds.isWanted(name)
    // a group without queues, or outside a catalogue, must keep its format
    const hasJournal = isWanted || engine.entryNumber >= 0
    if (hasJournal && directory.isJoined && !remotePositions.all.has(ANY_TOPIC)) this.#begin(ANY_TOPIC)
    const topic = isWanted ? directory.find(name) : undefined
    if (topic) this.#follow(topic)
    else if (remotePositions.all.has(name)) this.#keepLinks(name, [])
    if (!isWanted) remotePositions.delete(name)
  }

  reset(): void {
    for (const link of this.#links.values()) link.end()
    this.#links.clear()
  }

  #begin(name: string): void {
    this.#parts.remotePositions.set(name, { sinceMs: this.#parts.engine.nowMs - EARLY_MS, sources: [] })
  }

  #follow({ ids, name, others }: SharedTopic): void {
    const { remotePositions } = this.#parts
    const known = remotePositions.all.get(name)
    const { sinceMs = 0, sources = [] } = known ?? remotePositions.all.get(ANY_TOPIC) ?? {}
    const kept = sources.filter(({ group, id }) => ids.get(group) === id)
    const keptGroups = kept.map(({ group }) => group)
    const added = [...ids].flatMap(([group, id]) =>
      others.includes(group) && !keptGroups.includes(group) ? { group, id, offsets: [] } : [],
    )
    if (!known || added.length > 0 || kept.length < sources.length)
      remotePositions.set(name, { sinceMs, sources: [...kept, ...added] })
    this.#keepLinks(name, keptGroups)
    for (const group of others) {
      const link = this.#links.get(group)
      if (link) link.add(name)
      else this.#links.set(group, new FeedLink(this.#parts, group, name))
    }
  }

  #keepLinks(name: string, groups: readonly string[]): void {
    for (const [group, link] of this.#links) {
      if (!groups.includes(group)) link.delete(name)
      if (link.isEnded) this.#links.delete(group)
    }
  }
}
