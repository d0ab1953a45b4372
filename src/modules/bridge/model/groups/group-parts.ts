import type { JournaledMap } from '../../../../broker/queues/journaled-map.ts'
import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import type { PeerCall } from '../../../../protocol/peer/peer-call.ts'
import type { TopicFeeds } from '../feeds/topic-feeds.ts'
import type { TopicAccess } from '../topics/topic-access.ts'
import type { BridgeParts } from '../types/bridge-parts.ts'
import type { OutboxReceipt, RemotePosition } from '../types/other-groups.ts'

/** A topic as the catalogue lists it. Its queues can be on several broker groups. */
export interface CatalogueTopic {
  readonly name: string
  readonly id: string
  /** The topic's id at each of its broker groups, by group name. */
  readonly ids: ReadonlyMap<string, string>
  /** The other broker groups that have queues of this topic. */
  readonly others: readonly string[]
  /** The number of writable queues at each broker group, including this one. */
  readonly writable: readonly { readonly group: string; readonly count: number }[]
  /** The topic's Kafka-style settings, such as `max.message.bytes`. */
  readonly configs: ReadonlyMap<string, string>
}

/** The topic and group to which an outbox sends. `id` is the catalogue's topic id, and `localId` is that group's. */
export type OutboxTarget = Readonly<Record<'topic' | 'id' | 'group' | 'localId', string>>

/** Looks up topics in this broker's copy of the catalogue. */
export interface TopicDirectory {
  readonly isJoined: boolean
  /** Whether other broker groups may have bindings or MQTT sessions too. */
  readonly mayHaveSubscribers: boolean
  names(): Iterable<string>
  /** Finds a topic. The result is the same object until the topic changes. */
  find(name: string): CatalogueTopic | undefined
  /** Returns this group's local topic, or undefined until its queues belong to the catalogue's topic with this id. */
  local(name: string, id: string): Topic | undefined
  /** Whether the catalogue records that an outbox's target topic was deleted. */
  isDeleted(target: OutboxTarget): boolean
}

/** The members of `TopicBridge` that the copying between groups uses. */
export interface LocalBridge {
  readonly access: TopicAccess
  readonly topicFeeds: TopicFeeds
  readonly remotePositions: JournaledMap<RemotePosition>
  readonly receipts: JournaledMap<OutboxReceipt>
}

export interface GroupAccess {
  readonly directory: TopicDirectory
  /** Sends a request to the leader of a broker group. */
  call<Call, Result>(
    group: string,
    kind: PeerCall<Call, Result>,
    call: Call,
    timeoutMs: number,
  ): Promise<Result>
}

export interface GroupParts extends BridgeParts, LocalBridge, GroupAccess {}
