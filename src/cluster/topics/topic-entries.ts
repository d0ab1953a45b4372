import type { Host } from '../../base/host.ts'
import type { NextTopic } from '../../broker/admin/shared-definitions.ts'
import type { CatalogueDraft } from '../../broker/tables/catalogue/section.ts'
import { idFrom } from '../../broker/tables/metadata/topic-ids.ts'
import { hasQueue, queueCountOf } from '../../protocol/catalogue/partition-map.ts'
import { hasFixedNumbersAt, PINS } from '../../protocol/catalogue/pins.ts'
import {
  DELETED_SHARES,
  idOfShare,
  recordOf,
  type Share,
  shareKey,
  shareOf,
  TOPICS,
  type TopicEntry,
  type TopicSettings,
} from '../../protocol/catalogue/topics.ts'
import { type TopicConfig, topicConfig } from '../../protocol/model/topic-config.ts'
import { partitionLocationsOf, setTopic, withPartitionNumbers } from './numbering.ts'

export function newTopicId({ clock, random }: Pick<Host, 'clock' | 'random'>, name: string): string {
  return idFrom(`${name} ${clock.nowMs()} ${random.bytes(16).toString('hex')}`)
}

/** Returns a topic's settings with every key present, so that they replace all settings of an entry. */
export function settingsOf({ config, configs }: NextTopic): TopicSettings {
  return {
    attributes: recordOf(config.attributes),
    configs: recordOf(configs),
    isOrdered: config.order || undefined,
    isMultiTag: config.topicFilterType === 'MULTI_TAG' || undefined,
    sysFlag: config.topicSysFlag || undefined,
  }
}

export function shareFor(group: string, config: TopicConfig): Share {
  return { group, read: config.readQueueNums, write: config.writeQueueNums, perm: config.perm }
}

/** Returns a topic's config at one broker group. A group without queues gets the queue counts of the first group. */
export function topicAt(group: string, name: string, entry: TopicEntry): NextTopic {
  const share = shareOf(entry, group) ?? (entry.shares[0] as Share)
  const config = topicConfig(name, {
    readQueueNums: share.read,
    writeQueueNums: share.write,
    perm: share.perm,
    order: entry.isOrdered ?? false,
    topicFilterType: entry.isMultiTag ? 'MULTI_TAG' : 'SINGLE_TAG',
    topicSysFlag: entry.sysFlag ?? 0,
    ...(entry.attributes && { attributes: new Map(Object.entries(entry.attributes)) }),
  })
  return { config, configs: new Map(Object.entries(entry.configs ?? {})) }
}

/** Returns a topic's id at one broker group. Undefined if the group has no queues. */
export function idAt(group: string, entry: TopicEntry | undefined): string | undefined {
  const share = shareOf(entry, group)
  return entry && share && idOfShare(entry, share)
}

/** Sets one group's queues of a topic. An added group needs a new topic id, as it may have had the topic before. */
export function withShare(entry: TopicEntry, given: Share): TopicEntry {
  const share = given.id === entry.id ? { ...given, id: undefined } : given
  const index = entry.shares.findIndex(({ group }) => group === share.group)
  return { ...entry, shares: index < 0 ? [...entry.shares, share] : entry.shares.with(index, share) }
}

/** Adds a group's own topic to an entry, with its queues and its id. */
export function withLocalTopic(recorded: TopicEntry | undefined, local: TopicEntry): TopicEntry {
  return recorded ? withShare(recorded, { ...(local.shares[0] as Share), id: local.id }) : local
}

/** Deletes a topic and its messages at some groups. The catalogue entry is deleted when no group is left. */
export function removeShares(draft: CatalogueDraft, name: string, groups: readonly string[]): void {
  const entry = draft.get(TOPICS, name)
  if (!entry) return
  const shares: Share[] = []
  for (const share of entry.shares) {
    if (groups.includes(share.group))
      draft.delete(DELETED_SHARES, shareKey(name, idOfShare(entry, share), share.group))
    else shares.push(share)
  }
  if (shares.length === 0) {
    draft.delete(TOPICS, name)
    if (draft.get(PINS, name)) draft.delete(PINS, name)
  } else if (shares.length < entry.shares.length) setTopic(draft, name, { ...entry, shares })
}

/**
 * Takes a removed group out of a topic. If the topic is pinned, its partitions restart empty at the other groups.
 * @param heir gets the topic if no other group has it
 */
export function replaceShare(
  draft: CatalogueDraft,
  name: string,
  group: string,
  heir: Pick<Share, 'group' | 'id'>,
): void {
  const entry = draft.get(TOPICS, name)
  const own = shareOf(entry, group)
  if (!entry || !own) return
  const others = entry.shares.filter((share) => share !== own)
  const rest = { ...entry, shares: others.length > 0 ? others : [{ ...own, ...heir }] }
  const isFixed = hasFixedNumbersAt(draft, name, entry)
  const places = partitionLocationsOf(withPartitionNumbers(entry, rest, isFixed))
  const lostCount = places.filter((place) => !hasQueue(rest, place)).length
  const growing = rest.shares.filter((share) => isFixed(share.group))
  const shares = rest.shares.map((share) => {
    const index = growing.indexOf(share)
    return index < 0 ? share : withMoreQueues(share, Math.ceil((lostCount - index) / growing.length))
  })
  setTopic(draft, name, { ...entry, shares })
}

export function withMoreQueues(share: Share, addedCount: number): Share {
  const count = queueCountOf(share) + addedCount
  return addedCount > 0 ? { ...share, read: count, write: count } : share
}
