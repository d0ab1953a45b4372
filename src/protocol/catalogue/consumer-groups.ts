import { writeFastJson } from '../json/fastjson-writer.ts'
import { JsonFields } from '../json/json-fields.ts'
import {
  readSubscriptionGroupConfig,
  type SubscriptionGroupConfig,
  subscriptionGroupConfigJson,
} from '../model/subscription-group-config.ts'
import type { EntryKind } from './entry.ts'
import { recordOf } from './topics.ts'

/** A consumer group in the catalogue. It also has the other fields of a group in subscriptionGroup.json. */
export type ConsumerGroupEntry = {
  readonly groupName: string
  /** The topics that the group must not read, sorted. */
  readonly unreadable: readonly string[]
}

/** The consumer groups that an admin has created or changed, by name. Deleting an entry leaves its offsets. */
export const CONSUMER_GROUPS: EntryKind<ConsumerGroupEntry> = {
  name: 'consumer-group',
  read: (fields) => consumerGroupEntry(readSubscriptionGroupConfig(fields), fields.texts('unreadable')),
}

/** A deleted consumer group whose offsets a broker group still has. `deletedMs` tells repeated deletions apart. */
type LeftoverOffsets = { readonly consumerGroup: string; readonly group: string; readonly deletedMs: number }

/** Offsets of deleted consumer groups at a broker group that was down. That group deletes them, then the entry. */
export const LEFTOVER_OFFSETS: EntryKind<LeftoverOffsets> = {
  name: 'left-offsets',
  read: (fields) => ({
    consumerGroup: fields.text('consumerGroup'),
    group: fields.text('group'),
    deletedMs: fields.integer('deletedMs'),
  }),
}

export function consumerGroupEntry(
  config: SubscriptionGroupConfig,
  unreadable: Iterable<string>,
): ConsumerGroupEntry {
  return {
    ...JSON.parse(writeFastJson(subscriptionGroupConfigJson(config))),
    attributes: recordOf(config.attributes),
    unreadable: [...unreadable].sort(),
  }
}

export function consumerConfigOf(entry: ConsumerGroupEntry): SubscriptionGroupConfig {
  return readSubscriptionGroupConfig(new JsonFields(entry, `consumer group ${entry.groupName}`))
}
