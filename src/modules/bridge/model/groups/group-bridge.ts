import type { OtherGroups, RemoteTopic } from '../types/other-groups.ts'
import { FeedSource } from './feed-source.ts'
import type { GroupAccess, GroupParts, LocalBridge } from './group-parts.ts'
import { Inbox } from './inbox.ts'
import { Outboxes } from './outboxes.ts'
import { RemoteFeeds, START_MARGIN_MS } from './remote-feeds.ts'

/** Copies messages between one group's bindings or MQTT sessions and another's topics (src/modules/bridge/README.md). */
export class GroupBridge implements OtherGroups {
  readonly feeds: RemoteFeeds
  readonly source: FeedSource
  readonly outboxes: Outboxes
  readonly inbox: Inbox
  readonly #parts: GroupParts
  /** The topics that have changed in this turn. */
  readonly #changedTopics = new Set<string>()
  #hasAllChanged = false

  constructor({ access, receipts, remotePositions, topicFeeds }: LocalBridge, groups: GroupAccess) {
    const parts = { ...access.parts, ...groups, access, receipts, remotePositions, topicFeeds }
    const { engine } = parts
    this.#parts = parts
    this.feeds = new RemoteFeeds(parts)
    this.source = new FeedSource(parts)
    this.outboxes = new Outboxes(parts)
    this.inbox = new Inbox(parts)
    access.others = this
    const reset = (): void => {
      this.feeds.reset()
      this.outboxes.reset()
    }
    engine.listen({ serving: () => this.#onTakeover(), reset })
    if (engine.isServing) this.#onTakeover()
  }

  get mayHaveSubscribers(): boolean {
    return this.#parts.directory.mayHaveSubscribers
  }

  groupsOf(topic: string): readonly string[] {
    return this.#parts.directory.find(topic)?.others ?? []
  }

  remoteTopic(topic: string): RemoteTopic | undefined {
    return this.outboxes.remoteTopic(topic)
  }

  beforeBinding(topic: string): Promise<void> | undefined {
    const { scope, topicFeeds } = this.#parts
    return topicFeeds.isWanted(topic) || this.groupsOf(topic).length === 0
      ? undefined
      : scope.sleep(2 * START_MARGIN_MS)
  }

  prepare(topic: string): void {
    this.feeds.prepare(topic)
  }

  update(topic: string): void {
    this.feeds.update(topic)
  }

  /** Called when topics have changed in the catalogue. @param topics default: all */
  changed(topics?: readonly string[]): void {
    if (this.#changedTopics.size === 0 && !this.#hasAllChanged)
      this.#parts.addWork(() => this.#applyChanges())
    this.#hasAllChanged ||= !topics
    for (const topic of topics ?? []) this.#changedTopics.add(topic)
  }

  #onTakeover(): void {
    this.outboxes.serving()
    this.changed()
  }

  #applyChanges(): void {
    const { directory, engine, remotePositions, scope } = this.#parts
    const topics = this.#hasAllChanged
      ? [...remotePositions.all.keys(), ...directory.names()]
      : [...this.#changedTopics]
    this.#changedTopics.clear()
    this.#hasAllChanged = false
    this.source.wakeAll()
    if (scope.isClosed || !engine.isServing) return
    for (const topic of topics) this.update(topic)
    this.feeds.isTakingOver = false
    this.outboxes.deleteOrphans()
    this.inbox.dropStaleReceipts()
  }
}
