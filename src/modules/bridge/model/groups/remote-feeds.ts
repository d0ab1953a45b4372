import type { WantedTopic } from '../../../../protocol/peer/copy-calls.ts'
import { FeedLink } from './feed-link.ts'
import type { CatalogueTopic, GroupParts } from './group-parts.ts'

/** A feed starts this much before its subscription, because a record's timestamp can precede its send. */
export const START_MARGIN_MS = 50

/** The key of the start position for any topic without its own, as when a binding is older than its topic. */
const ANY_TOPIC = ''

/** Decides which topics this broker copies from which other broker groups, and from what time on. */
export class RemoteFeeds {
  /** True until each topic was updated once after a takeover. */
  isTakingOver = true
  readonly #parts: GroupParts
  /** The link to each source group, by group name. */
  readonly #links = new Map<string, FeedLink>()

  constructor(parts: GroupParts) {
    this.#parts = parts
  }

  wantedFrom(group: string): WantedTopic[] {
    return this.#links.get(group)?.wantedTopics ?? []
  }

  /** Sets the start time of a topic's feed. Call right before the topic gets its first subscriber. */
  prepare(name: string): void {
    if (this.#parts.directory.find(name)) this.#startFromNow(name)
  }

  /** Starts, adjusts or stops the copying of a topic. Call it only while the queue engine is active. */
  update(name: string): void {
    const { directory, engine, remotePositions, topicFeeds } = this.#parts
    if (name === ANY_TOPIC) return
    const isWanted = topicFeeds.isWanted(name)
    // Do not create a journal just for this, because that would upgrade the storage format of a group without one.
    const hasJournal = isWanted || engine.entryNumber >= 0
    if (hasJournal && directory.isJoined && !remotePositions.all.has(ANY_TOPIC)) this.#startFromNow(ANY_TOPIC)
    const topic = isWanted ? directory.find(name) : undefined
    if (topic && topicFeeds.startsAtEnd(name, this.isTakingOver) && !remotePositions.all.has(name))
      this.#startFromNow(name)
    if (topic) this.#linkToSources(topic)
    else if (remotePositions.all.has(name)) this.#keepLinks(name, [])
    if (!isWanted) remotePositions.delete(name)
  }

  reset(): void {
    this.isTakingOver = true
    for (const link of this.#links.values()) link.end()
    this.#links.clear()
  }

  #startFromNow(name: string): void {
    this.#parts.remotePositions.set(name, {
      sinceMs: this.#parts.engine.nowMs - START_MARGIN_MS,
      sources: [],
    })
  }

  #linkToSources({ ids, name, others }: CatalogueTopic): void {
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
