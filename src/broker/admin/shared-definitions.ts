import type { Pin } from '../../protocol/catalogue/pins.ts'
import type { PartitionRange, Share } from '../../protocol/catalogue/topics.ts'
import type { ChangeScope } from '../../protocol/model/change-scope.ts'
import type { PartitionLayout } from '../../protocol/model/partition-layout.ts'
import type { SubscriptionGroupConfig } from '../../protocol/model/subscription-group-config.ts'
import type { TopicConfig } from '../../protocol/model/topic-config.ts'
import type { TopicState } from '../retention/topic-retention.ts'
import type { PagedTable } from '../tables/metadata/metadata-page.ts'

/** A topic's configuration and settings after a change. */
export interface NextTopic {
  readonly config: TopicConfig
  readonly configs: ReadonlyMap<string, string>
  readonly named?: readonly string[] | undefined
}

/** A topic change. Its `next` computes the new topic or throws to refuse; it can run twice, so it must be pure. */
export interface TopicEdit {
  readonly name: string
  /** The fields (`read`, `write`, `perm`) that the user has set. All broker groups get them, even if unchanged. */
  readonly stated?: readonly string[] | undefined
  /** The partition layout. In a catalogue, it overrides the queue counts from `next`, and pins the topic. */
  readonly layout?: PartitionLayout | undefined
  readonly next: (present: TopicState) => NextTopic
}

/** A change of a consumer group. Its `next` can run twice, so it must have no side effects. */
export interface GroupEdit {
  readonly name: string
  readonly next: (present: SubscriptionGroupConfig | undefined) => SubscriptionGroupConfig
}

/** The broker names to which a change applies, running or not. */
export type ChangedGroups = readonly string[]

/** How clients with fixed partition numbers (`Definitions.pinningClients`) see a topic. For tools. */
export interface SharedPartitions {
  readonly runs: readonly PartitionRange[]
  /** The broker groups that clients with fixed partition numbers, such as Kafka's, see as one cluster. */
  readonly groups: readonly string[]
  readonly isPinned: boolean
}

/** The topics and consumer groups of a catalogue. Only brokers that join one load the code, from `cluster/topics`. */
export interface SharedDefinitions {
  readonly view: {
    /** Whether a topic of this name belongs into the catalogue. */
    covers(name: string): boolean
    /** Returns a topic with its queues at this broker group, or else at the first. Undefined if no entry applies. */
    stateOf(name: string): TopicState | undefined
    sharesOf(name: string): readonly Share[] | undefined
    partitionsOf(name: string): SharedPartitions | undefined
    /** Whether a client has auto-created the topic within the last `withinMs`. */
    isNew(name: string, withinMs: number): boolean
    /** Returns the topics of this broker and of the other broker groups. */
    table(): Promise<PagedTable<TopicConfig>>
    groupNames(): string[]
  }
  readonly topics: {
    put(edits: readonly TopicEdit[], scope: ChangeScope | undefined, untilMs?: number): Promise<ChangedGroups>
    /** Deletes the topics in a single catalogue change. */
    delete(names: readonly string[], scope: ChangeScope | undefined, untilMs?: number): Promise<ChangedGroups>
  }
  readonly pins: {
    of(name: string): Pin | undefined
    /** Pins a topic in the background, as soon as the catalogue can be changed. */
    pin(name: string, hasWholeBatches: boolean): void
    /** Gives partition numbers to the queues that lack one. Never rejects; waits for the catalogue without limit. */
    assignPartitionNumbers(name: string): Promise<void>
  }
  readonly groups: {
    covers(name: string): boolean
    has(name: string): boolean
    put(edits: readonly GroupEdit[]): Promise<ChangedGroups>
    /** @param config used if the consumer group has no catalogue entry yet */
    setReadable(config: SubscriptionGroupConfig, topic: string, isReadable: boolean): Promise<ChangedGroups>
    delete(name: string, isOffsetsToo: boolean, scope: ChangeScope | undefined): Promise<ChangedGroups>
  }
}
