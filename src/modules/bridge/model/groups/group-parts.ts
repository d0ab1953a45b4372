import type { DefinedMap } from '../../../../broker/queues/defined-map.ts'
import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import type { PeerCall } from '../../../../protocol/peer/peer-call.ts'
import type { TopicFeeds } from '../feeds/topic-feeds.ts'
import type { TopicAccess } from '../topics/topic-access.ts'
import type { BridgeParts } from '../types/bridge-parts.ts'
import type { Receipt, RemotePosition } from '../types/other-groups.ts'

/** A topic of the catalogue. */
export interface SharedTopic {
  readonly name: string
  readonly id: string
  /** The id that the topic has at each of its groups. */
  readonly ids: ReadonlyMap<string, string>
  /** The other groups that have queues. */
  readonly others: readonly string[]
  /** The queues that take new messages, also those of this group. */
  readonly writable: readonly { readonly group: string; readonly count: number }[]
  /** Such as `max.message.bytes`. */
  readonly configs: ReadonlyMap<string, string>
}

/** Where the records of an outbox go. Unlike `id`, the `localId` at that group outlasts a change of the catalogue. */
export type OutboxTarget = Readonly<Record<'topic' | 'id' | 'group' | 'localId', string>>

/** What this broker's copy of the catalogue says. */
export interface Directory {
  readonly isJoined: boolean
  /** See `OtherGroups`. */
  readonly haveAudiences: boolean
  names(): Iterable<string>
  /** Returns the same object until the topic changes. */
  find(name: string): SharedTopic | undefined
  /** The queues of this group, once they belong to the topic with this id. */
  local(name: string, id: string): Topic | undefined
  /** Whether the catalogue records the deletion of the topic. */
  isDeleted(target: OutboxTarget): boolean
}

/** The parts of a `TopicBridge`. */
export interface LocalBridge {
  readonly access: TopicAccess
  readonly topicFeeds: TopicFeeds
  readonly remotePositions: DefinedMap<RemotePosition>
  readonly receipts: DefinedMap<Receipt>
}

export interface GroupAccess {
  readonly directory: Directory
  /** Calls the leader of a group. */
  call<Call, Result>(
    group: string,
    kind: PeerCall<Call, Result>,
    call: Call,
    timeoutMs: number,
  ): Promise<Result>
}

export interface GroupParts extends BridgeParts, LocalBridge, GroupAccess {}
