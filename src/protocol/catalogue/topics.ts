import { type JsonFields, readText } from '../json/json-fields.ts'
import type { EntryKind } from './entry.ts'

/** One broker group's part of a topic: the queues that the group has of it. */
export type Share = {
  readonly group: string
  readonly read: number
  readonly write: number
  readonly perm: number
  /** The topic's id at this broker group, if the group was imported or added later. Default: the entry's id. */
  readonly id?: string | undefined
}

/** Consecutive partitions in consecutive queues of one group. */
export type PartitionRange = { readonly group: string; readonly firstQueue: number; readonly count: number }

/** Topic settings that are equal at all broker groups. Defaults are left out, and tables are sorted by name. */
export type TopicSettings = {
  readonly attributes?: Readonly<Record<string, string>> | undefined
  /** `retention.ms`, `max.message.bytes` and the like. */
  readonly configs?: Readonly<Record<string, string>> | undefined
  readonly isOrdered?: true | undefined
  readonly isMultiTag?: true | undefined
  readonly sysFlag?: number | undefined
}

export type TopicEntry = TopicSettings & {
  readonly id: string
  /** The topic's queues per broker group: at least one entry, in the order in which the groups got the topic. */
  readonly shares: readonly Share[]
  /** The queue of each partition, as ranges from partition 0. Default: the queues of the first broker group. */
  readonly partitions?: readonly PartitionRange[] | undefined
  /** The time at which the topic was auto-created, if a client created it by using it. */
  readonly autoCreatedMs?: number | undefined
}

/** The topics, by stored name. Neither an entry nor its tombstone deletes messages; `DELETED_SHARES` does that. */
export const TOPICS: EntryKind<TopicEntry> = {
  name: 'topic',
  read: (fields) => ({
    id: fields.text('id'),
    shares: fields.objects('shares', readShare),
    attributes: recordOf(fields.table('attributes', readText)),
    configs: recordOf(fields.table('configs', readText)),
    isOrdered: fields.flag('isOrdered', false) || undefined,
    isMultiTag: fields.flag('isMultiTag', false) || undefined,
    sysFlag: fields.optionalInteger('sysFlag'),
    partitions: fields.has('partitions') ? fields.objects('partitions', readPartitionRange) : undefined,
    autoCreatedMs: fields.optionalInteger('autoCreatedMs'),
  }),
}

/** Stream and dead-letter topics that broker groups create locally. Each group lists only its own queues here. */
export const ANNOUNCED_TOPICS: EntryKind<TopicEntry> = { name: 'announced-topic', read: TOPICS.read }

/**
 * Tombstones, by `shareKey`, that each tell one broker group to delete the messages of one topic id. A new topic of the
 * same name has another key, so a group that was down still finds the deletion.
 */
export const DELETED_SHARES: EntryKind<object> = { name: 'share', read: () => ({}) }

export function shareKey(topic: string, id: string, group: string): string {
  return `${topic} ${id} ${group}`
}

export function shareOf(entry: TopicEntry | undefined, group: string): Share | undefined {
  return entry?.shares.find((share) => share.group === group)
}

/** Returns the topic's id in one broker group's topic table. It never changes. */
export function idOfShare(entry: TopicEntry, share: Share): string {
  return share.id ?? entry.id
}

/** Converts a map to an object with sorted keys. Undefined for an empty map. */
export function recordOf(table: ReadonlyMap<string, string>): Record<string, string> | undefined {
  if (table.size === 0) return undefined
  return Object.fromEntries([...table].sort(([one], [other]) => (one < other ? -1 : 1)))
}

function readShare(fields: JsonFields): Share {
  return {
    group: fields.text('group'),
    read: fields.int32('read'),
    write: fields.int32('write'),
    perm: fields.int32('perm'),
    id: fields.optionalText('id'),
  }
}

export function readPartitionRange(fields: JsonFields): PartitionRange {
  return { group: fields.text('group'), firstQueue: fields.int32('firstQueue'), count: fields.int32('count') }
}
