import { type JsonFields, readText } from '../json/json-fields.ts'
import type { Kind } from './entry.ts'

/** The queues that one group has of a topic. */
export type Share = {
  readonly group: string
  readonly read: number
  readonly write: number
  readonly perm: number
  /** The topic's id at this group, if the group was adopted or added later. See `idOfShare`. */
  readonly id?: string | undefined
}

/** Consecutive partitions in consecutive queues of one group. */
export type PartitionRun = { readonly group: string; readonly firstQueue: number; readonly count: number }

/** What is equal at all groups. Defaults are left out, and tables are sorted by name. */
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
  /** At least one, in the order in which the groups got the topic. */
  readonly shares: readonly Share[]
  /** From partition 0 on. Without it, the partitions are the queues of the first share. See `setTopic`. */
  readonly partitions?: readonly PartitionRun[] | undefined
  /** When a client created the topic by using it. */
  readonly autoCreatedMs?: number | undefined
}

/** By stored name. Neither an entry nor its tombstone removes messages: see `DELETED_SHARES`. */
export const TOPICS: Kind<TopicEntry> = {
  name: 'topic',
  read: (fields) => ({
    id: fields.text('id'),
    shares: fields.objects('shares', readShare),
    attributes: recordOf(fields.table('attributes', readText)),
    configs: recordOf(fields.table('configs', readText)),
    isOrdered: fields.flag('isOrdered', false) || undefined,
    isMultiTag: fields.flag('isMultiTag', false) || undefined,
    sysFlag: fields.optionalInteger('sysFlag'),
    partitions: fields.has('partitions') ? fields.objects('partitions', readRun) : undefined,
    autoCreatedMs: fields.optionalInteger('autoCreatedMs'),
  }),
}

/** The topics of streams and dead letters, which groups create by themselves. Each writes its share, and none applies it. */
export const ANNOUNCED_TOPICS: Kind<TopicEntry> = { name: 'announced-topic', read: TOPICS.read }

/**
 * Has only tombstones, by `shareKey`. Each lets one group delete the messages of one id. A new topic of that name has
 * another key, so a group that was down still finds the deletion.
 */
export const DELETED_SHARES: Kind<object> = { name: 'share', read: () => ({}) }

export function shareKey(topic: string, id: string, group: string): string {
  return `${topic} ${id} ${group}`
}

export function shareOf(entry: TopicEntry | undefined, group: string): Share | undefined {
  return entry?.shares.find((share) => share.group === group)
}

/** The id in a group's topic table. It never changes. */
export function idOfShare(entry: TopicEntry, share: Share): string {
  return share.id ?? entry.id
}

/** Undefined for an empty table. */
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

export function readRun(fields: JsonFields): PartitionRun {
  return { group: fields.text('group'), firstQueue: fields.int32('firstQueue'), count: fields.int32('count') }
}
