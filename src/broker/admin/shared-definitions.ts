import type { Pin } from '../../protocol/catalogue/pins.ts'
import type { PartitionRun, Share } from '../../protocol/catalogue/topics.ts'
import type { ChangeScope } from '../../protocol/model/change-scope.ts'
import type { Layout } from '../../protocol/model/layout.ts'
import type { SubscriptionGroupConfig } from '../../protocol/model/subscription-group-config.ts'
import type { TopicConfig } from '../../protocol/model/topic-config.ts'
import type { TopicState } from '../retention/topic-retention.ts'
import type { PagedTable } from '../tables/metadata/metadata-page.ts'

/** A topic after a change. See `TopicPolicies.set` for its settings. */
export interface NextTopic {
  readonly config: TopicConfig
  readonly configs: ReadonlyMap<string, string>
  readonly named?: readonly string[] | undefined
}

/** `next` has no effect, because it can run again. It throws to refuse the change. */
export interface TopicEdit {
  readonly name: string
  /** See `STATED`. */
  readonly stated?: readonly string[] | undefined
  /** In a catalogue, it replaces the numbers of queues from `next`, and pins the topic. */
  readonly layout?: Layout | undefined
  readonly next: (present: TopicState) => NextTopic
}

/** As `TopicEdit`, for a consumer group. */
export interface GroupEdit {
  readonly name: string
  readonly next: (present: SubscriptionGroupConfig | undefined) => SubscriptionGroupConfig
}

/** The broker names to which a change applies, running or not. */
export type ChangedGroups = readonly string[]

/** Tells tools how `pinningClients` see a topic. */
export interface SharedPartitions {
  readonly runs: readonly PartitionRun[]
  /** See `pinningGroups`. */
  readonly groups: readonly string[]
  readonly isPinned: boolean
}

/** The topics and consumer groups of a catalogue. Only brokers that join one load the code, from `cluster/topics`. */
export interface SharedDefinitions {
  readonly view: {
    /** Whether a topic of this name belongs into the catalogue. */
    covers(name: string): boolean
    /** With this group's queues, or else those of the first one. Undefined without an entry that applies here. */
    stateOf(name: string): TopicState | undefined
    sharesOf(name: string): readonly Share[] | undefined
    partitionsOf(name: string): SharedPartitions | undefined
    /** Whether a client has created the topic within this time, by using it. */
    isNew(name: string, withinMs: number): boolean
    /** This broker's topics, and those of the other groups. */
    table(): Promise<PagedTable<TopicConfig>>
    groupNames(): string[]
  }
  readonly topics: {
    put(edits: readonly TopicEdit[], scope: ChangeScope | undefined, untilMs?: number): Promise<ChangedGroups>
    /** Makes one change. */
    delete(names: readonly string[], scope: ChangeScope | undefined, untilMs?: number): Promise<ChangedGroups>
  }
  readonly pins: {
    of(name: string): Pin | undefined
    /** Records a `Pin` as soon as the keeper responds. */
    pin(name: string, hasWholeBatches: boolean): void
    /** Numbers the queues that have no number. It does not reject, and waits for the keeper without a limit. */
    number(name: string): Promise<void>
  }
  readonly groups: {
    covers(name: string): boolean
    has(name: string): boolean
    put(edits: readonly GroupEdit[]): Promise<ChangedGroups>
    /** @param config for a group without an entry */
    setReadable(config: SubscriptionGroupConfig, topic: string, isReadable: boolean): Promise<ChangedGroups>
    delete(name: string, isOffsetsToo: boolean, scope: ChangeScope | undefined): Promise<ChangedGroups>
  }
}
